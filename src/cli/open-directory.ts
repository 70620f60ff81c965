/**
 * How a command gets at the store in a directory. It joins the process that runs the cluster. If
 * there is none, the use decides:
 *
 *     use     commands                                   a closed directory
 *     ask     status, member list                        stays closed: the command reads its files
 *     read    get, keys, watch, export, dashboard, …     as `hold` if that does no harm, or a copy
 *     hold    lock, --control                            runs in a child process (`host-process.ts`)
 *     write   set, delete, changes of members            runs in this process
 *     try     the target of migrate --dry-run            a copy; a running one is refused
 *
 * A copy takes no lock, and a command that runs the directory gives it up to a program.
 */

import { accessSync, constants, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type ErrorCode, isRaftError, orNothing } from '../base/errors.js';
import { isAddress } from '../base/options/address.js';
import { invalidOption } from '../base/options/options.js';
import { sleep, systemClock } from '../base/time/clock.js';
import { Cluster } from '../cluster/cluster.js';
import { homeOf } from '../cluster/directories/layout.js';
import {
  clusterIn,
  type StoredCluster,
  storedClusterIn,
} from '../cluster/directories/stored-cluster.js';
import { onCopy, resolveStored } from '../cluster/directories/stored-nodes.js';
import type { ClusterOptions } from '../cluster/options.js';
import {
  checkUpgrade,
  type Operator,
  type OperatorOptions,
  openAsOperator,
  openPrivately,
  rawOptionsOf,
} from '../cluster/shared/operator.js';
import { type CopyAtRest, copyAtRest, isNodeFile } from '../storage/directory/directory-copy.js';
import { hasOtherOwner, otherOwner } from '../storage/directory/directory-owner.js';
import { dataFormat } from '../storage/format.js';
import { openAsReader } from './host-process.js';

export type Use = 'ask' | 'read' | 'hold' | 'write' | 'try';

export interface Opening extends Omit<OperatorOptions, 'mayHost' | 'delegate'> {
  /** Options that the directory must not record. With them, a reader always takes a copy. */
  readonly onCopy?: ClusterOptions | undefined;
}

export interface OpenedDirectory extends Operator {
  readonly isCopy?: boolean;
  /**
   * Present if it cannot follow the directory by itself. The signal aborts when it is time to open
   * that anew: the original of a copy has changed, or the program has ended.
   */
  readonly outdated?: () => AbortSignal;
}

/** The largest limit, for a cluster that has not recorded its own. */
export const snapshotBytesMax: number = 2 ** 31;
/** How often a program may begin and end under a reader. */
const triesMax = 3;
const lookEveryMs = 200;

/**
 * Rejects as `openAsOperator` does: with `RAFT_STORAGE_LOCKED` if a process has the directory and
 * offers no socket in time, as an earlier release does, and with `RAFT_TIMEOUT` if it is frozen.
 */
export function openDirectory(
  dataDir: string,
  use: Exclude<Use, 'ask'>,
  opening: Opening,
): Promise<OpenedDirectory>;
export function openDirectory(
  dataDir: string,
  use: Use,
  opening: Opening,
): Promise<OpenedDirectory | undefined>;
export async function openDirectory(
  dataDir: string,
  use: Use,
  opening: Opening,
): Promise<OpenedDirectory | undefined> {
  if (use === 'write') return await openAsOperator(dataDir, opening);
  if (use === 'hold') return await openAsReader(dataDir, opening);
  if (use === 'try') return await openCopy(dataDir, opening);
  if (use === 'read' && !opening.onCopy && isHarmlessToRun(storedClusterIn(dataDir))) {
    // The disk may be full, and root cannot act as an owner who may not read balsa itself.
    const failures = unless('RAFT_STORAGE_FAILED', 'RAFT_ACCESS_DENIED');
    const operator = await openAsReader(dataDir, opening).catch(failures);
    if (operator !== undefined) return operator;
  }
  for (let tries = 1; ; tries += 1) {
    const joining = openAsOperator(dataDir, { ...opening, mayHost: false });
    const operator = await joining.catch(unless('RAFT_NODE_DOWN'));
    if (operator?.hasSign === false) return { ...operator, outdated: () => closingOf(operator) };
    if (operator !== undefined || use === 'ask') return operator;
    const overtaken = tries < triesMax ? unless('RAFT_STORAGE_LOCKED') : undefined;
    const copy = await openCopy(dataDir, opening).catch(overtaken);
    if (copy !== undefined) return copy;
  }
}

/** Opens a closed directory for this process alone, or founds it. Not even a program can come. */
export async function openAlone(dataDir: string, given: ClusterOptions): Promise<Cluster> {
  if (clusterIn(dataDir) === undefined) return await openRaw({ ...given, dataDir });
  const stored = closedClusterIn(dataDir);
  checkUpgrade(dataDir, stored, { mayUpgrade: true });
  // Root cannot act as the owner, because the same process has another store open.
  const foreign = stored.nodes.find(({ directory }) => hasOtherOwner(directory));
  if (foreign !== undefined) throw otherOwner(foreign.directory);
  return await openRaw(optionsOf(stored, given));
}

/** Values are their stored bytes. `options.codec` says which codec these have, if that is known. */
export function openRaw(options: ClusterOptions): Promise<Cluster> {
  return Cluster.open(rawOptionsOf(options));
}

/** Throws `RAFT_INVALID_OPTION` if a command is about to make a directory of an address. */
export function refuseAddress(dataDir: string): void {
  if (!isAddress(dataDir) || existsSync(dataDir)) return;
  const expected = `a directory; for one of that name, write ./${dataDir}`;
  throw invalidOption('--data-dir', `names ${dataDir}, which looks like an address`, expected);
}

/**
 * Whether the program still starts after a reader has run its nodes. That would upgrade the files,
 * and make new ones that only their owner can use. Root makes them as the owner.
 */
function isHarmlessToRun({ format, isPartial, nodes, options }: StoredCluster): boolean {
  if (format !== dataFormat || isPartial) return false;
  const check = (): boolean => {
    const folders = nodes.map(({ directory }) => directory);
    const files = folders.flatMap((folder) => {
      const names = readdirSync(folder).filter(isNodeFile);
      return names.map((name) => join(folder, name));
    });
    const home = homeOf(resolveStored(options).layout?.founders ?? {});
    // A program that runs may remove a file at any time.
    const found = [home, ...folders, ...files].flatMap((path) => {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats?.isDirectory()) accessSync(path, constants.W_OK);
      return stats ?? [];
    });
    const owners = new Set(found.filter((stats) => stats.isFile()).map(({ uid }) => uid));
    const own = process.geteuid?.() ?? 0;
    const isOwner = owners.size === 1 && (own === 0 || owners.has(own));
    return isOwner && found.every(({ mode }) => (mode & constants.S_IWUSR) !== 0);
  };
  return orNothing(check) === true;
}

/** Aborts when no process runs the directory any more. */
function closingOf({ store }: Operator): AbortSignal {
  const closed = new AbortController();
  store.on('takeover-failed', ({ code }) => {
    if (code === 'RAFT_NODE_DOWN') closed.abort();
  });
  return closed.signal;
}

async function openCopy(dataDir: string, opening: Opening): Promise<OpenedDirectory> {
  const { timeoutMs: requestTimeoutMs } = opening;
  const given = { ...(requestTimeoutMs && { requestTimeoutMs }), ...opening.onCopy };
  const options = rawOptionsOf(optionsOf(closedClusterIn(dataDir), given));
  const files = await copyAtRest(options.dataDir ?? {});
  const operator = await openPrivately(onCopy(options, files.directories), opening).catch(
    async (error: unknown) => {
      await files[Symbol.asyncDispose]();
      throw files.aboutOriginals(error);
    },
  );
  const [closing, outdated] = [new AbortController(), new AbortController()];
  let looking: Promise<void> | undefined;
  const look = (): AbortSignal => {
    looking ??= lookAfter(dataDir, files, { closing: closing.signal, outdated });
    return outdated.signal;
  };
  const close = async (): Promise<void> => {
    closing.abort();
    await looking;
    await operator.close().finally(files[Symbol.asyncDispose]);
  };
  return { ...operator, isCopy: true, outdated: look, close, [Symbol.asyncDispose]: close };
}

/** Never rejects. A program that is still starting, or upgrading the files, does not count yet. */
async function lookAfter(
  dataDir: string,
  files: CopyAtRest,
  { closing: signal, outdated }: { closing: AbortSignal; outdated: AbortController },
): Promise<void> {
  const isServed = async (): Promise<boolean> => {
    try {
      await using operator = await openDirectory(dataDir, 'ask', { signal });
      return operator !== undefined;
    } catch (error) {
      return isRaftError(error, 'RAFT_ACCESS_DENIED') || isRaftError(error, 'RAFT_WRONG_SERVER');
    }
  };
  while (!signal.aborted) {
    if (await files.isOutdated().catch(isServed)) return outdated.abort();
    await sleep(systemClock, lookEveryMs, { signal });
  }
}

/** The nodes and their places cannot be changed. */
function optionsOf({ options }: StoredCluster, given: ClusterOptions): ClusterOptions {
  const { dataDir = '', nodes = [] } = options;
  return { snapshotBytesMax, ...options, ...given, dataDir, nodes };
}

/** Throws as `storedClusterIn` does, and if the directory does not lead to all nodes. */
function closedClusterIn(dataDir: string): StoredCluster {
  const stored = storedClusterIn(dataDir);
  if (!stored.isPartial) return stored;
  const found = `names ${dataDir}, which is the directory of one node`;
  throw invalidOption('dataDir', found, 'the dataDir of a cluster');
}

function unless(...codes: readonly ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.some((code) => isRaftError(error, code))) throw error;
  };
}
