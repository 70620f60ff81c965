/**
 * Loads the newest snapshot from a node's storage into its state machine. `restoreSnapshot` does so
 * at startup, and `replaceState` on a running follower that has received a snapshot from the
 * leader.
 *
 * A node with in-memory storage may have a partial snapshot, which refers to keys in the store's
 * shared memory instead of containing them. `completeSnapshot` must expand it before it can be
 * loaded.
 */
import { corruptSnapshot } from '../../protocol/snapshot-format.ts';
import { wholeSnapshotOf } from '../../state-machine/snapshot/partial-snapshot.ts';
import { membershipIn } from '../../state-machine/snapshot/snapshot-header.ts';
import type { StateMachine } from '../../state-machine/state-machine.ts';
import { finish, type Work } from '../../state-machine/work.ts';
import type { Storage } from '../../storage/storage.ts';
import { nodeBounds } from '../bounds.ts';

const headerBytes = 2 ** 12;

/**
 * Replaces a partial snapshot, if there is one, with the equivalent full snapshot. `memory` is the
 * store's memory as the node left it before restarting. It is only read, so a node that is killed
 * during this step can repeat it.
 */
export function completeSnapshot(storage: Storage, memory: SharedArrayBuffer | undefined): void {
  const { partial } = storage.snapshots;
  if (partial === undefined) return;
  if (memory === undefined)
    throw corruptSnapshot('the shared memory that held its keys is no longer available');
  const { snapshotIndex: index, snapshotTerm: term } = storage.log;
  const sink = storage.beginSnapshot({ index, term });
  for (const piece of wholeSnapshotOf(partial, memory)) sink.write(piece);
  if (sink.finish() === 'full')
    throw new Error(
      `The node cannot restart, because its storage has no space for the snapshot at index ${index}.`,
    );
}

/**
 * Loads the snapshot synchronously, `byteLength` bytes at a time, so that a large snapshot is never
 * held in memory alongside the state built from it.
 */
export function restoreSnapshot(
  storage: Storage,
  machine: StateMachine,
  byteLength: number = nodeBounds.restoreBytes,
): void {
  finish(load(storage, machine, byteLength));
}

/**
 * Frees the keys of a running node, and returns a generator that loads the newest snapshot into
 * their memory, `byteLength` bytes per step. Until it finishes, the state machine reports `isBusy`,
 * as it does during a long entry.
 */
export function replaceState(storage: Storage, machine: StateMachine, byteLength: number): Work {
  machine.dropKeys();
  machine.membership = membershipIn(partsOf(storage, headerBytes));
  return load(storage, machine, byteLength);
}

function* load(storage: Storage, machine: StateMachine, byteLength: number): Work {
  const reader = machine.restore();
  for (const bytes of partsOf(storage, byteLength)) {
    reader.write(bytes);
    if (bytes.length === byteLength) yield;
  }
  reader.finish();
}

/** Yields the newest snapshot in parts. Each part is valid until the storage reads another one. */
function* partsOf(storage: Storage, byteLength: number): Generator<Uint8Array> {
  const { snapshotIndex: index, snapshotTerm: term } = storage.log;
  for (let offset = 0; ;) {
    const part = storage.snapshots.part({ index, term }, offset, byteLength);
    if (part === undefined)
      throw new Error(
        `The node cannot load its state, because the snapshot at index ${index} is missing from ` +
          'its storage. Replace the node with replaceNode().',
      );
    offset += part.bytes.byteLength;
    yield part.bytes;
    if (part.isLast) return;
  }
}
