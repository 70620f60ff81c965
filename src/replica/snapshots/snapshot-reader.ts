/** How a stored snapshot, or one that the leader sends, becomes the state of a node. */
import { corruptSnapshot } from '../../protocol/snapshot-format.js';
import { wholeSnapshotOf } from '../../state-machine/snapshot/partial-snapshot.js';
import { membershipIn } from '../../state-machine/snapshot/snapshot-header.js';
import type { StateMachine } from '../../state-machine/state-machine.js';
import { finish, type Work } from '../../state-machine/work.js';
import type { Storage } from '../../storage/storage.js';
import { nodeBounds } from '../bounds.js';

const headerBytes = 2 ** 12;

/**
 * Replaces a partial snapshot by the whole one. `memory` is what the store of the last incarnation
 * has left. It is only read, so a node that is killed meanwhile can begin again.
 */
export function completeSnapshot(storage: Storage, memory: SharedArrayBuffer | undefined): void {
  const { partial } = storage.snapshots;
  if (partial === undefined) return;
  if (memory === undefined) throw corruptSnapshot('the memory with its keys is gone');
  const { snapshotIndex: index, snapshotTerm: term } = storage.log;
  const sink = storage.beginSnapshot({ index, term });
  for (const piece of wholeSnapshotOf(partial, memory)) sink.write(piece);
  if (sink.finish() === 'full') throw new Error(`the snapshot of entry ${index} has no room`);
}

/** Reads piece by piece: a large snapshot never fills the memory beside the state made of it. */
export function restoreSnapshot(
  storage: Storage,
  machine: StateMachine,
  byteLength: number = nodeBounds.restoreBytes,
): void {
  finish(load(storage, machine, byteLength));
}

/**
 * Frees the keys of a running node, and returns the work of loading the newest snapshot into their
 * memory, `byteLength` bytes in a step. Meanwhile the machine is busy, as with a long entry.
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

/** The bytes of the newest snapshot. Each part is valid until the storage reads another one. */
function* partsOf(storage: Storage, byteLength: number): Generator<Uint8Array> {
  const { snapshotIndex: index, snapshotTerm: term } = storage.log;
  for (let offset = 0; ; ) {
    const part = storage.snapshots.part({ index, term }, offset, byteLength);
    if (part === undefined) throw new Error(`the snapshot of entry ${index} is not there`);
    offset += part.bytes.byteLength;
    yield part.bytes;
    if (part.isLast) return;
  }
}
