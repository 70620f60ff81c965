/**
 * Removes what processes that were killed have left in the folder of sockets.
 *
 * The gateway's socket and the signs of life are left to the gateway. It must see a dead sign, or
 * the leases of its owner would last for their whole time.
 */
import { basename, dirname, join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { codeOf, type System } from '../../base/system/system.js';
import { isPeerOwner } from '../../protocol/frames.js';
import { lockDirectory } from '../../storage/owner/lock.js';
import { SocketFolder, yieldName } from '../socket/socket-folder.js';
import { busyName } from './busy-signal.js';

/**
 * Only its owner can use the folder. So that of another user must go, when no process has a node
 * and none answers there. If it cannot be emptied, it is moved aside. Never rejects.
 */
export async function reclaimFolder(
  { places, system }: SocketFolder,
  isInUse: () => Promise<boolean>,
): Promise<void> {
  const { files } = system;
  for (const place of places) {
    if (!files.isOfOtherUser?.(place) || (await isInUse().catch(() => true))) continue;
    const answers = await answersIn(system, place);
    // Another process may have done the same meanwhile.
    if (isAnyAlive(answers) || !files.isOfOtherUser(place)) continue;
    if (!remove(system, place, answers)) {
      // Two that come at once use the same name, so only the first one can move a folder there.
      orNothing(() => files.rename(place, `${place}~${files.idOf(place).replace(/\D/g, '')}`));
    }
    for (const [name, answer] of answers) {
      if (!isPeerOwner(name) || answer !== 'dead') continue;
      orNothing(() => {
        files.makePrivateFolder(place);
        files.create(join(place, name));
      });
    }
  }
}

/** Call it with the locks of the nodes. Never rejects. */
export async function sweepFolder(folder: SocketFolder): Promise<void> {
  const { places, system } = folder;
  await reclaimFolder(folder, async () => false);
  for (const place of places) {
    for (const name of namesIn(system, dirname(place))) {
      if (!name.startsWith(`${basename(place)}~`)) continue;
      const aside = join(dirname(place), name);
      const answers = await answersIn(system, aside);
      if (!isAnyAlive(answers)) remove(system, aside, answers);
    }
    if (namesIn(system, place).length > 0) await sweepPlace(system, place);
  }
}

async function sweepPlace(system: System, place: string): Promise<void> {
  const folder = new SocketFolder([place], system);
  for (const name of namesIn(system, place)) {
    const [owner = '', ending] = name.split('.');
    if (ending === undefined || !isPeerOwner(owner)) continue;
    // The draft of a sign. A peer that has not listened yet makes another one.
    const isDead = (await ask(system, join(place, name))) === 'dead';
    if (isDead && (await ask(system, join(place, owner))) === 'dead') folder.remove(name);
  }
  // Taking the lock removes dead claims. If another process has it, the rest is that one's.
  using lock = await lockDirectory(place, system).catch(() => undefined);
  if (lock !== undefined) for (const name of [busyName, yieldName]) folder.removeWithDrafts(name);
}

/** `closed`: this user may not ask. Nor could the process behind it work with this one. */
type Answer = 'alive' | 'dead' | 'closed';
type Answers = ReadonlyMap<string, Answer>;

async function ask(system: System, path: string): Promise<Answer> {
  try {
    (await system.connect(path)).destroy();
    return 'alive';
  } catch (error) {
    const code = codeOf(error);
    if (code === 'EACCES') return 'closed';
    return code === 'ECONNREFUSED' || code === 'ENOENT' ? 'dead' : 'alive';
  }
}

async function answersIn(system: System, folder: string): Promise<Answers> {
  const answers = new Map<string, Answer>();
  for (const name of namesIn(system, folder)) {
    answers.set(name, await ask(system, join(folder, name)));
  }
  return answers;
}

function isAnyAlive(answers: Answers): boolean {
  return [...answers.values()].includes('alive');
}

/** Removes these files, and the folder. False if it stays. */
function remove({ files }: System, folder: string, answers: Answers): boolean {
  for (const name of answers.keys()) orNothing(() => files.remove(join(folder, name)));
  orNothing(() => files.removeFolder(folder));
  return files.isOfOtherUser?.(folder) !== true;
}

function namesIn({ files }: System, folder: string): string[] {
  return (orNothing(() => files.list(folder)) ?? []).map(({ name }) => name);
}
