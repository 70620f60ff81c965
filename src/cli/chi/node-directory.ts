/**
 * Chooses the temporary directory in which a `balsa-node` process keeps its Raft state. Such nodes
 * are spawned by the broker of the course simulator chistributed. The directory outlives the node
 * but not the broker, so a restarted node recovers its state while the next broker starts empty.
 *
 *     TMP/balsa-node-USER/ROUTER_PORT~BROKER/NUMBER-NAME
 *
 * BROKER identifies the broker's process, which is the parent of its nodes. On Linux it includes
 * the process's start time, because pids are reused. NUMBER is the node's position among the sorted
 * node names.
 */
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { whenFreeSync } from '../../base/system/held-files.ts';
import { markOf, mayBeAlive } from '../../storage/directory/process-mark.ts';
import type { NodeArguments } from './node-arguments.ts';

/** Creates and returns the node's directory, and removes those left by brokers that have exited. */
export function openNodeDirectory(node: NodeArguments, brokerPid: number = process.ppid): string {
  const root = join(tmpdir(), `balsa-node-${userInfo().username}`);
  const broker = `${portOf(node.routerEndpoint)}~${markOf(brokerPid)}`;
  const number = [node.name, ...node.peers].sort().indexOf(node.name) + 1;
  const name = encodeURIComponent(node.name).slice(0, nameLengthMax);
  const directory = join(root, broker, `${number}-${name}`);
  try {
    mkdirSync(root, { recursive: true, mode: 0o700 });
    removeOthers(root, broker);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const message = `Cannot create the directory for the node's Raft state: ${why}`;
    throw new RaftError('RAFT_STORAGE_FAILED', message, { cause: error });
  }
  return directory;
}

/**
 * The name in a path can safely be truncated: the number before it makes the path unique, and the
 * name only shows whose directory it is.
 */
const nameLengthMax = 100;

function portOf(endpoint: string): string {
  return (
    /(?<!\d)(\d+)$/.exec(endpoint)?.[1] ?? encodeURIComponent(endpoint).slice(0, nameLengthMax)
  );
}

function removeOthers(root: string, own: string): void {
  for (const entry of readdirSync(root)) {
    const mark = entry.slice(entry.indexOf('~') + 1);
    if (entry === own || mayBeAlive(mark)) continue;
    whenFreeSync(() => rmSync(join(root, entry), { recursive: true, force: true }));
  }
}
