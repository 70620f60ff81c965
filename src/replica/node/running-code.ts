/**
 * Ensures that the nodes of a running cluster have the same code for a custom state machine. A node
 * loads the files that are on disk when it starts, and a deployment may have replaced them. Such a
 * node would give new commands other results than the leader, and serve those after a failover.
 *
 * The first node to start records its version and the checksum of its code in shared memory. Other
 * code is admitted only under a new version that lists a recorded one in `replays`.
 */
import { RaftError } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { MachineHost } from '../../state-machine/machine-host.ts';

/** How many versions of one state machine a cluster can start before it has to be reopened. */
const versionsMax = 256;

/** For each slot, the checksums of a version and of its code, packed into cells of 64 bits. */
export type RunningCode = Readonly<Record<string, BigUint64Array<SharedArrayBuffer>>>;

export function createRunningCode(slots: readonly string[]): RunningCode {
  const createCells = (): RunningCode[string] =>
    new BigUint64Array(new SharedArrayBuffer(versionsMax * BigUint64Array.BYTES_PER_ELEMENT));
  return Object.fromEntries(slots.map((slot) => [slot, createCells()]));
}

/** Returns whether a node may run this code, and records the code if it has a new version. */
export function admitCode(
  cells: RunningCode[string],
  { version, replays }: Pick<MachineHost, 'version' | 'replays'>,
  code: number,
): boolean {
  const own = (keyOf(version) << 32n) | BigInt(code);
  let mayRecord = true;
  let replaysRecorded = false;
  for (let at = 0; at < cells.length; at += 1) {
    const cell = Atomics.compareExchange(cells, at, 0n, mayRecord ? own : 0n);
    if (cell === 0n) return mayRecord;
    if (cell >> 32n === keyOf(version)) return cell === own;
    replaysRecorded ||= replays.some((other) => keyOf(other) === cell >> 32n);
    mayRecord = replaysRecorded;
  }
  return false;
}

/** The error of a node whose code differs from the cluster's. */
export function otherCodeError(slot: string, { isOnDisk }: { isOnDisk: boolean }): RaftError {
  const which = slot === '' ? "the 'stateMachine'" : `the state machine ${describe(slot)}`;
  const switching = isOnDisk
    ? 'To switch to the new code, close and reopen the store, preferably while all nodes run, ' +
      'because a node that is down saves no snapshot.'
    : 'To switch to the new code, export a snapshot and restore it into a new cluster.';
  const message =
    `The code of ${which} has changed since the cluster was opened, so this node has stopped ` +
    `instead of running other code than its peers. Put the previous files back and restart the ` +
    `node. ${switching}`;
  return new RaftError('RAFT_WRONG_MACHINE', message, { details: { machine: slot } });
}

/** Never 0, which marks an empty cell. */
function keyOf(version: string): bigint {
  return BigInt(crc32(version) || 1);
}
