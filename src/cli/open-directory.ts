/**
 * Opens the store in a data directory for a CLI command. If a process is already running that
 * cluster, the command connects to it as a client. Otherwise the directory is "closed", and the
 * command's `DirectoryUse` decides what happens:
 *
 *     use    commands                                if the directory is closed
 *     ask    status, member list                     nothing starts; the command reads the files
 *     read   get, keys, watch, export, dashboard, …  like `hold` if that is harmless, else a copy
 *     hold   lock, --control                         a child process runs it (`host-process.ts`)
 *     write  set, delete, membership changes         this process runs it
 *     try    the target of migrate --dry-run         a copy; a running cluster is rejected
 *
 * "A copy" means that the nodes run on a temporary copy of the files, which takes no lock on the
 * original. A command that runs the real directory releases it when the user's application wants to
 * open it.
 */

import { accessSync, constants, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type ErrorCode, isRaftError, tryOrUndefined } from '../base/errors.ts';
import { isAddress } from '../base/options/address.ts';
import { optionError, withoutPasswords } from '../base/options/options.ts';
import { sleep, systemClock } from '../base/time/clock.ts';
import { isAddressSpaceLimited } from '../cluster/address-space.ts';
import { Cluster } from '../cluster/cluster.ts';
import { checkDirectoryName } from '../cluster/data-dir-names.ts';
import { homeOf } from '../cluster/directories/layout.ts';
import {
  clusterIn,
  type StoredCluster,
  storedClusterIn,
} from '../cluster/directories/stored-cluster.ts';
import { onCopy, resolveStored } from '../cluster/directories/stored-nodes.ts';
import type { ClusterOptions } from '../cluster/public-options.ts';
import {
  checkUpgrade,
  type Operator,
  type OperatorOptions,
  openAsOperator,
  openPrivately,
  rawOptionsOf,
} from '../cluster/shared/operator.ts';
import { type CopyAtRest, copyAtRest, isNodeFile } from '../storage/directory/directory-copy.ts';
import { hasOtherOwner, otherOwnerError } from '../storage/directory/directory-owner.ts';
import { dataFormat } from '../storage/format.ts';
import { openWithChildHost } from './host-process.ts';

/** How a command intends to use a data directory. See the table at the top of this file. */
export type DirectoryUse = 'ask' | 'read' | 'hold' | 'write' | 'try';

export interface OpenDirectoryOptions extends Omit<OperatorOptions, 'mayHost' | 'delegate'> {
  /**
   * Cluster options that must not be recorded in the real directory. If they are set, a `read` of a
   * closed directory always runs on a copy.
   */
  readonly onCopy?: ClusterOptions | undefined;
}

/** A client for the store in a data directory, or for a temporary copy of it. */
export interface OpenedDirectory extends Operator {
  readonly isCopy?: boolean;
  /**
   * Present if this connection cannot follow changes to the directory automatically. Returns a
   * signal that aborts when the caller should reopen the directory, because the original of a copy
   * has changed or the application has exited.
   */
  readonly outdated?: () => AbortSignal;
}

/**
 * How many times a reader tries to connect or copy while an application keeps starting and exiting.
 */
const triesMax = 3;
const pollIntervalMs = 200;

/**
 * Opens the store in `dataDir` as `use` requires. Resolves to `undefined` only for `ask`, when no
 * process is running the cluster.
 *
 * Rejects as `openAsOperator` does: with `RAFT_STORAGE_LOCKED` if a process holds the directory but
 * does not offer a socket in time, and with `RAFT_TIMEOUT` if that process is frozen.
 */
export function openDirectory(
  dataDir: string,
  use: Exclude<DirectoryUse, 'ask'>,
  opening: OpenDirectoryOptions,
): Promise<OpenedDirectory>;
export function openDirectory(
  dataDir: string,
  use: DirectoryUse,
  opening: OpenDirectoryOptions,
): Promise<OpenedDirectory | undefined>;
export async function openDirectory(
  dataDir: string,
  use: DirectoryUse,
  opening: OpenDirectoryOptions,
): Promise<OpenedDirectory | undefined> {
  if (use === 'write') return await openAsOperator(dataDir, opening);
  if (use === 'hold') return await openWithChildHost(dataDir, opening);
  if (use === 'try') return await openCopy(dataDir, opening);
  if (use === 'read' && !opening.onCopy && isHarmlessToRun(storedClusterIn(dataDir))) {
    // Fall back to a copy if the disk is full, or if root cannot switch to the directory's owner
    // because that user may not read balsa's own code.
    const failures = ignoreCodes('RAFT_STORAGE_FAILED', 'RAFT_ACCESS_DENIED');
    const operator = await openWithChildHost(dataDir, opening).catch(failures);
    if (operator !== undefined) return operator;
  }
  for (let tries = 1; ; tries += 1) {
    const joining = openAsOperator(dataDir, { ...opening, mayHost: false });
    const operator = await joining.catch(ignoreCodes('RAFT_NODE_DOWN'));
    if (operator?.hasLivenessSocket === false)
      return { ...operator, outdated: () => hostExitSignalOf(operator) };
    if (operator !== undefined || use === 'ask') return operator;
    const ignoreLocked = tries < triesMax ? ignoreCodes('RAFT_STORAGE_LOCKED') : undefined;
    const copy = await openCopy(dataDir, opening).catch(ignoreLocked);
    if (copy !== undefined) return copy;
  }
}

/**
 * Opens a closed directory exclusively for this process, or bootstraps a new cluster in it. The
 * directory is not released even if an application wants it.
 */
export async function openExclusively(dataDir: string, given: ClusterOptions): Promise<Cluster> {
  if (clusterIn(dataDir) === undefined) return await openRaw({ ...given, dataDir });
  const stored = closedClusterIn(dataDir);
  checkUpgrade(dataDir, stored, { mayUpgrade: true });
  // Root cannot switch to the files' owner here, because this process has another store open.
  const foreign = stored.nodes.find(({ directory }) => hasOtherOwner(directory));
  if (foreign !== undefined) throw otherOwnerError(foreign.directory);
  return await openRaw(optionsOf(stored, given));
}

/**
 * Opens a cluster whose values are read and written as their raw stored bytes. `options.codec`
 * names the codec of those bytes, if it is known.
 */
export function openRaw(options: ClusterOptions): Promise<Cluster> {
  return Cluster.open(rawOptionsOf(options));
}

/**
 * Throws `RAFT_INVALID_OPTION` if `dataDir` does not exist and looks like a network address, or
 * is `:memory:`, so that a command does not create a directory with that name by mistake.
 */
export function rejectAddress(dataDir: string): void {
  if (!isAddress(dataDir) || existsSync(dataDir)) {
    checkDirectoryName(dataDir);
    return;
  }
  const shown = withoutPasswords(dataDir);
  const message =
    `--data-dir must be a directory, but ${shown} looks like a network address. To use a ` +
    `directory with that name, write ./${shown} instead.`;
  throw optionError('--data-dir', message);
}

/**
 * Whether a read-only command can run the nodes in place and still leave the directory usable by
 * the application. Running them would upgrade files in an older format, and creates files that only
 * their owner can use. The format must therefore be current, and all files must be writable and
 * belong to one user: either this user, or anyone if this is root, which creates files as the
 * owner.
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
    // A running application may delete a file at any time.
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
  return tryOrUndefined(check) === true;
}

/** Returns a signal that aborts when no process is running the cluster any more. */
function hostExitSignalOf({ store }: Operator): AbortSignal {
  const closed = new AbortController();
  store.on('takeover-failed', ({ code }) => {
    if (code === 'RAFT_NODE_DOWN') closed.abort();
  });
  return closed.signal;
}

/** Copies a closed directory and runs its cluster on the copy, which `close` deletes. */
async function openCopy(dataDir: string, opening: OpenDirectoryOptions): Promise<OpenedDirectory> {
  const { timeoutMs: requestTimeoutMs } = opening;
  const given = { ...(requestTimeoutMs && { requestTimeoutMs }), ...opening.onCopy };
  const options = rawOptionsOf(optionsOf(closedClusterIn(dataDir), given));
  const files = await copyAtRest(options.dataDir ?? {});
  const operator = await openPrivately(onCopy(options, files.directories), opening).catch(
    async (error: unknown) => {
      await files[Symbol.asyncDispose]();
      throw files.withOriginalPaths(error);
    },
  );
  const [closing, outdated] = [new AbortController(), new AbortController()];
  let polling: Promise<void> | undefined;
  const startPolling = (): AbortSignal => {
    polling ??= pollOriginal(dataDir, files, { closing: closing.signal, outdated });
    return outdated.signal;
  };
  const close = async (): Promise<void> => {
    closing.abort();
    await polling;
    await operator.close().finally(files[Symbol.asyncDispose]);
  };
  return { ...operator, isCopy: true, outdated: startPolling, close, [Symbol.asyncDispose]: close };
}

/**
 * Polls the original directory until `closing` aborts, and aborts `outdated` once its files have
 * changed or an application is serving it. An application that is still starting or upgrading the
 * files does not count yet. Never rejects.
 */
async function pollOriginal(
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
    await sleep(systemClock, pollIntervalMs, { signal });
  }
}

/**
 * The size limit for data that has not recorded its own: the largest one allowed. If the address
 * space is limited, the default applies instead, because only a default is lowered to fit.
 */
export function largestStore(): Pick<ClusterOptions, 'storeBytesMax'> {
  return isAddressSpaceLimited() ? {} : { storeBytesMax: 2 ** 31 };
}

/**
 * Applies `given` over the stored options. The nodes and their directories cannot be overridden.
 */
function optionsOf({ options }: StoredCluster, given: ClusterOptions): ClusterOptions {
  const { dataDir = '', nodes = [] } = options;
  return { ...largestStore(), ...options, ...given, dataDir, nodes };
}

/**
 * Reads the stored description of a cluster. Throws as `storedClusterIn` does, and also if
 * `dataDir` is the directory of a single node, from which the others cannot be found.
 */
function closedClusterIn(dataDir: string): StoredCluster {
  const stored = storedClusterIn(dataDir);
  if (!stored.isPartial) return stored;
  const message =
    `${dataDir} is the directory of a single node. ` +
    'Pass the data directory of the whole cluster instead.';
  throw optionError('dataDir', message);
}

/**
 * Returns a `catch` handler that turns these error codes into `undefined` and rethrows the rest.
 */
function ignoreCodes(...codes: readonly ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.some((code) => isRaftError(error, code))) throw error;
  };
}
