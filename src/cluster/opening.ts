/**
 * The startup sequence of a cluster, used by `createCluster` and by the host of a shared store.
 *
 * - `openWith` is the outer step. It completes the options from the data directory, rehearses a
 *   data format upgrade on a copy if necessary, opens the cluster, and warns about nodes that
 *   cannot serve.
 * - `startParts` is the inner step. It builds the parts behind the `Cluster` class, and starts the
 *   nodes and the client.
 */

import { isRaftError } from '../base/errors.ts';
import type { EmbeddedClient } from '../client/embedded-client.ts';
import { openClusters } from '../client/open-clusters.ts';
import { openClient } from '../client/port.ts';
import type { Access } from '../sharing/gateway/startup-record.ts';
import { publishEvent } from '../status/event.ts';
import { copyDirectories } from '../storage/directory/directory-copy.ts';
import { rejectNewerFiles } from '../storage/directory/newer-files.ts';
import { readOnlyFileSystem } from '../storage/file-system/file-system.ts';
import { dataFormat } from '../storage/format.ts';
import { Assembly } from './assembly.ts';
import { warnOfBuildOutput } from './directories/build-output.ts';
import { checkNewStore } from './directories/new-store.ts';
import { onCopy, resolveStored } from './directories/stored-nodes.ts';
import { LiveHost } from './membership/live-host.ts';
import { MemberChanges } from './membership/member-changes.ts';
import { ClusterObserver } from './observer.ts';
import { OperatorSessions } from './operators/operator-sessions.ts';
import type { ResolvedOptions } from './options.ts';
import type { ClusterOptions } from './public-options.ts';

/** The parts that the `Cluster` class delegates to. */
export interface ClusterParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly changes: MemberChanges;
  /** The client on the thread that created the cluster. */
  readonly client: EmbeddedClient;
}

/** Whether `connect` finds the cluster when it is called without a name. */
export interface Listing {
  readonly isListed: boolean;
}

/**
 * Resolves the options and passes them to `open`, which starts the cluster. Emits a process warning
 * for each on-disk node that cannot serve.
 */
export async function openWith<T extends Pick<ClusterObserver, 'status'>>(
  given: ClusterOptions,
  open: (options: ResolvedOptions) => Promise<T>,
): Promise<T> {
  const options = resolveStored(given);
  await checkNewStore(options);
  if (needsTrial(options)) await tryOnCopy(options);
  let cluster: T;
  try {
    cluster = await open(options);
  } catch (error) {
    // Another process may have changed the membership before this one got the locks. If so, read
    // the directories again and retry.
    const versionOf = ({ layout }: ResolvedOptions): number => layout?.version ?? 0;
    const isLocked = isRaftError(error, 'RAFT_STORAGE_LOCKED');
    if (!isLocked || versionOf(resolveStored(given)) === versionOf(options)) throw error;
    return await openWith(given, open);
  }
  warnOfBuildOutput(Object.values(options.dataDir ?? {}));
  for (const { id, failure } of options.dataDir ? cluster.status().nodes : []) {
    if (failure === undefined || options.layout?.stored?.tentative.includes(id)) continue;
    const message = `The cluster is running without ${id}, which could not start: ${failure.message}`;
    process.emitWarning(message, { code: failure.code });
  }
  return cluster;
}

/**
 * Builds the parts of a cluster, and starts the nodes and the client. `access` determines which
 * other processes may connect. If it rejects, nothing is left behind.
 */
export async function startParts(
  options: ResolvedOptions,
  access: Access,
  { isListed }: Listing,
): Promise<ClusterParts> {
  const assembly: Assembly = new Assembly(options, () => observer.status().leaderId, access);
  const observer = new ClusterObserver(assembly);
  const changes = new MemberChanges(new LiveHost(assembly, observer));
  assembly.onClosing = () => changes.coordinator.whenIdle();
  const operators = new OperatorSessions(assembly, observer, changes);
  assembly.onOperator = (delivered) => operators.receive(delivered);
  assembly.events.onAny((event) => publishEvent(options.name, event));
  openClusters().join();
  let client: EmbeddedClient | undefined;
  try {
    const port = assembly.openPort();
    [, client] = await Promise.all([
      assembly.start(),
      openClient(port, { keepAlive: assembly.supervisor.keepAlive }),
    ]);
    await changes.coordinator.resume();
    // The wall clock matters only to custom state machines and to a later run on the same
    // `dataDir`.
    const hasMachines = Object.keys(options.machines).length > 0;
    if (options.dataDir !== undefined || hasMachines) client.watchWallClock();
    openClusters().announce({ name: options.name, port, client, isListed });
    return { assembly, observer, changes, client };
  } catch (error) {
    assembly.markStartFailed(error);
    await assembly.close(client);
    openClusters().forget();
    throw error;
  }
}

/**
 * Whether to rehearse the start on a copy of the data. Upgrading files from an earlier release's
 * data format is irreversible, and only running nodes can tell whether the application's own
 * modules load and match the data.
 */
function needsTrial({ layout, machines, worker, restoreFrom }: ResolvedOptions): boolean {
  const hasModules = Object.keys(machines).length > 0 || worker !== undefined;
  if (!hasModules || restoreFrom !== undefined) return false;
  const formats = (layout?.known ?? []).map(({ identity }) => identity.format);
  return formats.length > 0 && formats.every((format) => format < dataFormat);
}

/**
 * Starts the cluster on a temporary copy of its directories. Rejects if that start fails for any
 * reason other than a disk error.
 */
async function tryOnCopy(options: ResolvedOptions): Promise<void> {
  const { dataDir = {} } = options;
  rejectNewerFiles(readOnlyFileSystem, Object.values(dataDir));
  // The data must still open if there is no space for a copy.
  await using copy = await copyDirectories(dataDir).catch(ignoreDiskError);
  if (copy === undefined) return;
  await using trial = new Assembly(onCopy(options, copy.directories), () => undefined);
  await trial.start().catch((error: unknown) => ignoreDiskError(copy.withOriginalPaths(error)));
}

/** Ignores `RAFT_STORAGE_FAILED`, and rethrows any other error. */
function ignoreDiskError(error: unknown): undefined {
  if (!isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
}
