/**
 * One process at a time in a directory.
 *
 * A process that wants a directory puts its claim there (`claim.ts`), and then looks for the claims
 * of others. If two come at the same moment, at least one sees the other, so they never both
 * continue. A claim counts until its process is proven dead (`verdict.ts`), or an operator revokes
 * it (`revocation.ts`).
 */
import { join } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { platform } from '../../base/runtime/platform.js';
import { nodeSystem } from '../../base/system/node-system.js';
import type { System } from '../../base/system/system.js';
import { type Format1Lock, readFormat1Lock, takeFormat1Lock } from '../../legacy/format-1-lock.js';
import { type Claim, claimsIn, type Place, placeOf, removeClaim, straysIn } from './claim.js';
import { type OwnClaim, showClaim } from './own-claim.js';
import { ask, evaluateClaim } from './verdict.js';

export interface DirectoryLock extends Disposable {
  /** The process owns the directory for as long as this file exists (`fence.ts`). */
  readonly file: string;
  /** Calls back, at most once, some time after somebody else has removed that file. */
  onLost(listener: () => void): void;
  /** Looks for that file now, and calls back at once if it is gone. */
  check(): void;
  /**
   * `void`: that file is there, but protects nothing. It was missed once, or a copy has replaced the
   * directory or the socket.
   */
  state(): 'intact' | 'void' | 'gone';
}

/** A claim whose process is not proven dead. */
export interface Rival {
  readonly claim: Claim;
  readonly verdict: 'alive' | 'unknown';
}

/** How often two processes that come at the same moment try again. */
const triesMax = 100;

/**
 * Locks a directory, until disposed or until this process ends.
 *
 * Rejects with `RAFT_STORAGE_LOCKED` while this process, or another one, has it. If nothing tells
 * whether that one lives, `details.isUnproven` is true, and waiting does not help.
 */
export async function lockDirectory(
  directory: string,
  system: System = nodeSystem,
): Promise<DirectoryLock> {
  const place = placeOf(system, directory);
  for (let tries = 0; tries < triesMax; tries += 1) {
    const [holder] = await rivalsIn(place);
    if (holder !== undefined) throw lockedBy(place, holder);
    await removeStrays(place);
    const own = await showClaim(place);
    if (own === undefined) continue;
    try {
      // Read first: whoever takes the next number after this makes `hold` fail.
      const earlier = readFormat1Lock(system.files, directory);
      const isAlone = (await rivalsIn(place, own.claim)).length === 0;
      const lock = isAlone ? hold(place, own, earlier) : undefined;
      if (lock !== undefined) return lock;
    } catch (error) {
      own[Symbol.dispose]();
      throw error;
    }
    own[Symbol.dispose]();
  }
  throw new RaftError('RAFT_STORAGE_LOCKED', `others keep taking ${directory}; try again`);
}

/** The error that `lockDirectory` would reject with now. It changes nothing. */
export async function whyLocked(
  directory: string,
  system: System = nodeSystem,
): Promise<RaftError | undefined> {
  if (!system.files.exists(directory)) return undefined;
  const place = placeOf(system, directory);
  for (const claim of claimsIn(place)) {
    const verdict = await evaluateClaim(place, claim);
    if (verdict !== 'dead') return lockedBy(place, { claim, verdict });
  }
  return undefined;
}

/** The claims of others, first those that surely live. It removes those of dead processes. */
export async function rivalsIn(place: Place, own?: Claim): Promise<Rival[]> {
  const rivals: Rival[] = [];
  for (const claim of claimsIn(place)) {
    if (claim.name === own?.name) continue;
    const verdict = await evaluateClaim(place, claim);
    if (verdict === 'alive') rivals.unshift({ claim, verdict });
    else if (verdict === 'unknown') rivals.push({ claim, verdict });
    else if (claim.kind === 'file') removeClaim(place, claim);
    else if (claim.kind === 'socket') removeLoneSocket(place, claim.name);
  }
  return rivals;
}

/** Removes what dead processes have left in a directory. It keeps nobody from locking that. */
export async function removeDeadClaims(directory: string): Promise<void> {
  const place = placeOf(nodeSystem, directory);
  if ((await rivalsIn(place)).length === 0) await removeStrays(place);
}

async function removeStrays(place: Place): Promise<void> {
  const { disk, scopeId } = place;
  for (const name of straysIn(place)) {
    const isInScope = name.startsWith('owner') ? name.startsWith(`owner~${scopeId}`) : disk.isUsual;
    if (isInScope && (await ask(place, name)) === 'refused') removeLoneSocket(place, name);
  }
}

/** Its process may have added the file before it ended. That needs the socket as the proof. */
function removeLoneSocket(place: Place, name: string): void {
  const hasFile = claimsIn(place).some(({ kind, socket }) => kind === 'file' && socket === name);
  if (!hasFile) place.system.files.remove(join(place.directory, name));
}

/** Adds the lock of data format 1, where there is one. `undefined`: another process was first. */
function hold(place: Place, own: OwnClaim, earlier?: Format1Lock): DirectoryLock | undefined {
  const { system, directory, disk } = place;
  const { files } = system;
  const { name, socket, mark } = own.claim;
  const file = join(directory, name);
  // It may have been revoked while this process stood still.
  if (!files.exists(file)) return undefined;
  const { host, pid, started } = mark;
  const holder = { host, pid, started, socket: disk.isUsual ? socket : undefined };
  const next = earlier && takeFormat1Lock(files, directory, earlier, holder);
  if (earlier !== undefined && next === undefined) return undefined;
  let watch: Disposable | undefined;
  let isHeld = true;
  const unlock = (): void => {
    if (!isHeld) return;
    isHeld = false;
    using _own = own;
    exit[Symbol.dispose]();
    watch?.[Symbol.dispose]();
    if (next !== undefined) files.remove(next);
  };
  // Another machine cannot find out that this process has ended.
  const exit = system.atExit('unlock', unlock);
  let wasMissed = false;
  let listener: (() => void) | undefined;
  const check = (): void => {
    const notify = listener;
    if (notify === undefined || !isHeld || files.exists(file)) return;
    wasMissed = true;
    listener = undefined;
    watch?.[Symbol.dispose]();
    notify();
  };
  const onLost = (given: () => void): void => {
    listener = given;
    watch = system.watch(file, check);
  };
  const state: DirectoryLock['state'] = () => {
    if (!files.exists(file)) return 'gone';
    const isCopy = placeOf(system, directory).placeId !== place.placeId || own.hasOtherSocket();
    return wasMissed || isCopy ? 'void' : 'intact';
  };
  return { file, onLost, check, state, [Symbol.dispose]: unlock };
}

export function lockedBy({ system, directory }: Place, { claim, verdict }: Rival): RaftError {
  const { pid, host, pidSpace, boot } = claim.mark;
  const own = system.markOf();
  const isOwn = pid === own.pid && pidSpace === own.pidSpace && boot === own.boot;
  const where = !own.host.startsWith(host) ? ` on ${host}` : isOwn ? ' (this one)' : '';
  const isUnproven = verdict === 'unknown';
  const advice = isUnproven
    ? '. Nothing here can tell whether that process still runs. If it has ended, run: ' +
      `balsa unlock ${quoted(directory)}`
    : '';
  const file = join(directory, claim.name);
  return new RaftError(
    'RAFT_STORAGE_LOCKED',
    `${directory} is in use by process ${pid}${where}; expected one process at a time${advice}`,
    { details: { directory, pid, host, file, ...(isUnproven && { isUnproven }) } },
  );
}

/** A path as one word of a shell. */
function quoted(path: string): string {
  if (platform.shell === 'cmd') return /^[\w\\:.-]+$/.test(path) ? path : `"${path}"`;
  return /^[\w/.@+-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`;
}
