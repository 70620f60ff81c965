/** How `createCluster` starts the nodes, and what it does before and after. */

import { isRaftError } from '../base/errors.js';
import type { EmbeddedClient } from '../client/embedded-client.js';
import { openClusters } from '../client/open-clusters.js';
import { openClient } from '../client/port.js';
import type { Access } from '../sharing/gateway/record.js';
import { publishEvent } from '../status/event.js';
import { copyDirectories } from '../storage/directory/directory-copy.js';
import { refuseNewerFiles } from '../storage/directory/newer-files.js';
import { readOnlyFileSystem } from '../storage/file-system/file-system.js';
import { dataFormat } from '../storage/format.js';
import { Assembly } from './assembly.js';
import { warnOfBuildOutput } from './directories/build-output.js';
import { onCopy, resolveStored } from './directories/stored-nodes.js';
import { LiveHost } from './membership/live-host.js';
import { MemberChanges } from './membership/member-changes.js';
import { ClusterObserver } from './observer.js';
import { OperatorSessions } from './operators/operator-sessions.js';
import type { ClusterOptions, ResolvedOptions } from './options.js';

/** What a running cluster is made of. */
export interface ClusterParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly changes: MemberChanges;
  /** The client on the thread of the cluster. */
  readonly client: EmbeddedClient;
}

/** Whether a `connect` without a name finds the cluster. */
export interface Listing {
  readonly isListed: boolean;
}

/** `open` starts the cluster. A node that cannot serve is reported as a warning of the process. */
export async function openWith<T extends Pick<ClusterObserver, 'status'>>(
  given: ClusterOptions,
  open: (options: ResolvedOptions) => Promise<T>,
): Promise<T> {
  const options = resolveStored(given);
  if (needsTrial(options)) await tryOnCopy(options);
  let cluster: T;
  try {
    cluster = await open(options);
  } catch (error) {
    // Another process may have changed the members before this one had the locks.
    const versionOf = ({ layout }: ResolvedOptions): number => layout?.version ?? 0;
    const isLocked = isRaftError(error, 'RAFT_STORAGE_LOCKED');
    if (!isLocked || versionOf(resolveStored(given)) === versionOf(options)) throw error;
    return await openWith(given, open);
  }
  warnOfBuildOutput(Object.values(options.dataDir ?? {}));
  for (const { id, failure } of options.dataDir ? cluster.status().nodes : []) {
    if (failure === undefined || options.layout?.stored?.tentative.includes(id)) continue;
    const message = `balsa runs without ${id}: ${failure.message}`;
    process.emitWarning(message, { code: failure.code });
  }
  return cluster;
}

/** Starts the nodes and the client. If it rejects, nothing is left behind. */
export async function startParts(
  options: ResolvedOptions,
  access: Access,
  { isListed }: Listing,
): Promise<ClusterParts> {
  const assembly: Assembly = new Assembly(options, () => observer.status().leaderId, access);
  const observer = new ClusterObserver(assembly);
  const changes = new MemberChanges(new LiveHost(assembly, observer));
  assembly.onClosing = () => changes.coordinator.ended();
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
    // Only a later run and custom machines look at the calendar.
    const hasMachines = Object.keys(options.machines).length > 0;
    if (options.dataDir !== undefined || hasMachines) client.watchWallClock();
    openClusters().announce({ name: options.name, port, client, isListed });
    return { assembly, observer, changes, client };
  } catch (error) {
    assembly.refuse(error);
    await assembly.close(client);
    openClusters().forget();
    throw error;
  }
}

/**
 * An upgrade cannot be taken back, and only running nodes can tell whether the program's own
 * modules load and fit the data.
 */
function needsTrial({ layout, machines, worker, restoreFrom }: ResolvedOptions): boolean {
  const hasModules = Object.keys(machines).length > 0 || worker !== undefined;
  if (!hasModules || restoreFrom !== undefined) return false;
  const formats = (layout?.known ?? []).map(({ identity }) => identity.format);
  return formats.length > 0 && formats.every((format) => format < dataFormat);
}

/** Starts the cluster on a copy of its directories, and rejects as that start does. */
async function tryOnCopy(options: ResolvedOptions): Promise<void> {
  const { dataDir = {} } = options;
  refuseNewerFiles(readOnlyFileSystem, Object.values(dataDir));
  // Without room for a copy, the data must still open.
  await using copy = await copyDirectories(dataDir).catch(unlessOfDisk);
  if (copy === undefined) return;
  await using trial = new Assembly(onCopy(options, copy.directories), () => undefined);
  await trial.start().catch((error: unknown) => unlessOfDisk(copy.aboutOriginals(error)));
}

function unlessOfDisk(error: unknown): undefined {
  if (!isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
}
