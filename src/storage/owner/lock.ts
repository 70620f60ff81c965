/**
 * The lock that ensures that only one process at a time uses a data directory.
 *
 * A process first publishes an ownership claim in the directory (a lock file and a liveness socket,
 * see `claim.ts`), and then checks for claims by others. If two processes do this at the same time,
 * at least one sees the other, withdraws its claim and retries, so they never both proceed. A claim
 * stays valid until its process is proven dead (`liveness.ts`) or an operator revokes it
 * (`revocation.ts`). Claims of dead processes are removed automatically.
 */
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { platform } from '../../base/runtime/platform.ts';
import { nodeSystem } from '../../base/system/node-system.ts';
import type { System } from '../../base/system/system.ts';
import {
  type Claim,
  type ClaimSite,
  claimSiteOf,
  claimsIn,
  removeClaim,
  straysIn,
} from './claim.ts';
import { type Format1Lock, readFormat1Lock, takeFormat1Lock } from './format-1-lock.ts';
import { evaluateClaim, probeSocket } from './liveness.ts';
import { type OwnClaim, publishClaim } from './own-claim.ts';

export interface DirectoryLock extends Disposable {
  /** The process owns the directory for as long as this file exists (`fence.ts`). */
  readonly file: string;
  /** Calls `listener` at most once, some time after someone else has removed the claim file. */
  onLost(listener: () => void): void;
  /** Checks for the claim file now, and calls the `onLost` listener immediately if it is gone. */
  check(): void;
  /**
   * The state of the claim file. `void` means that it exists but no longer protects anything,
   * because it was found missing at some point, or because the directory or the socket was replaced
   * by a copy.
   */
  state(): 'intact' | 'void' | 'gone';
}

/** Another process's claim, where that process has not been proven dead. */
export interface Rival {
  readonly claim: Claim;
  readonly verdict: 'alive' | 'unknown';
}

/** The maximum number of attempts when several processes compete for the lock at the same time. */
const triesMax = 100;

/**
 * Locks a directory until the result is disposed or this process exits.
 *
 * Rejects with `RAFT_STORAGE_LOCKED` if this process or another one already holds the lock. If it
 * cannot be determined whether the holder is alive, `details.isUnproven` is true, and waiting will
 * not help.
 */
export async function lockDirectory(
  directory: string,
  system: System = nodeSystem,
): Promise<DirectoryLock> {
  const place = claimSiteOf(system, directory);
  for (let tries = 0; tries < triesMax; tries += 1) {
    const [holder] = await rivalsIn(place);
    if (holder !== undefined) throw lockedError(place, holder);
    await removeStrays(place);
    const own = await publishClaim(place);
    if (own === undefined) continue;
    try {
      // Read the format 1 lock (the numbered lock files of balsa's oldest release) first. If
      // another process then takes the next lock number, `hold` fails.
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
  throw new RaftError(
    'RAFT_STORAGE_LOCKED',
    `Could not lock ${directory}, because other processes kept trying to lock it at the same ` +
      'time. Try again.',
  );
}

/** The error that `lockDirectory` would reject with right now, if any. Changes nothing on disk. */
export async function whyLocked(
  directory: string,
  system: System = nodeSystem,
): Promise<RaftError | undefined> {
  if (!system.files.exists(directory)) return undefined;
  const place = claimSiteOf(system, directory);
  for (const claim of claimsIn(place)) {
    const verdict = await evaluateClaim(place, claim);
    if (verdict !== 'dead') return lockedError(place, { claim, verdict });
  }
  return undefined;
}

/**
 * Lists the claims of other processes, starting with those known to be alive. Removes the claims of
 * dead processes along the way.
 */
export async function rivalsIn(place: ClaimSite, own?: Claim): Promise<Rival[]> {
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

/**
 * Removes the claims and sockets that dead processes left in a directory. It makes no claim itself,
 * so it never prevents another process from locking the directory.
 */
export async function removeDeadClaims(directory: string): Promise<void> {
  const place = claimSiteOf(nodeSystem, directory);
  if ((await rivalsIn(place)).length === 0) await removeStrays(place);
}

/**
 * Removes the sockets of processes that died before they created their claim file. A refused
 * connection proves that only if the socket is in scope, meaning reachable from this process.
 */
async function removeStrays(place: ClaimSite): Promise<void> {
  const { disk, scopeId } = place;
  for (const name of straysIn(place)) {
    const isInScope = name.startsWith('owner') ? name.startsWith(`owner~${scopeId}`) : disk.isUsual;
    if (isInScope && (await probeSocket(place, name)) === 'refused') removeLoneSocket(place, name);
  }
}

/**
 * Removes a dead socket unless it has a claim file. Its process may have added the file just before
 * it exited, and the socket is then needed to prove that the claim is dead.
 */
function removeLoneSocket(place: ClaimSite, name: string): void {
  const hasFile = claimsIn(place).some(({ kind, socket }) => kind === 'file' && socket === name);
  if (!hasFile) place.system.files.remove(join(place.directory, name));
}

/**
 * Turns an uncontested claim into a `DirectoryLock`, and also takes the format 1 lock if the
 * directory has one. Returns `undefined` if the claim was revoked or another process got there
 * first.
 */
function hold(place: ClaimSite, own: OwnClaim, earlier?: Format1Lock): DirectoryLock | undefined {
  const { system, directory, disk } = place;
  const { files } = system;
  const { name, socket, mark } = own.claim;
  const file = join(directory, name);
  // The claim may have been revoked while this process was suspended.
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
  // Unlock on exit, because a process on another machine cannot detect that this one has exited.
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
    const isCopy = claimSiteOf(system, directory).placeId !== place.placeId || own.hasOtherSocket();
    return wasMissed || isCopy ? 'void' : 'intact';
  };
  return { file, onLost, check, state, [Symbol.dispose]: unlock };
}

/** Builds the `RAFT_STORAGE_LOCKED` error that names the process holding the directory. */
export function lockedError(
  { system, directory }: ClaimSite,
  { claim, verdict }: Rival,
): RaftError {
  const { pid, host, pidSpace, boot } = claim.mark;
  const own = system.markOf();
  const isOwn = pid === own.pid && pidSpace === own.pidSpace && boot === own.boot;
  const where = !own.host.startsWith(host) ? ` on ${host}` : isOwn ? ' (this one)' : '';
  const isUnproven = verdict === 'unknown';
  const advice = isUnproven
    ? ' balsa cannot tell whether that process is still running. If it has exited, run: ' +
      `balsa unlock ${quoted(directory)}`
    : '';
  const rule =
    isOwn && !isUnproven
      ? 'Close the store or cluster that has it open before you open it again.'
      : 'Only one process can open it at a time.';
  const stop = isOwn || isUnproven ? '' : ' Stop that process, or wait until it has finished.';
  const file = join(directory, claim.name);
  return new RaftError(
    'RAFT_STORAGE_LOCKED',
    `${directory} is in use by process ${pid}${where}. ${rule}${stop}${advice}`,
    { details: { directory, pid, host, file, ...(isUnproven && { isUnproven }) } },
  );
}

/** Quotes a path as a single shell argument. */
function quoted(path: string): string {
  if (platform.shell === 'cmd') return /^[\w\\:.-]+$/.test(path) ? path : `"${path}"`;
  return /^[\w/.@+-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`;
}
