/** How a stored snapshot, or one that the leader sends, becomes the state of a node. */
import { bytesOf, corruptSnapshot, type SnapshotReader } from '../../protocol/snapshot-format.js';
import type { Storage } from '../../storage/storage.js';
import { reserveStoreMemory } from '../../store/memory/memory.js';
import { wholeSnapshotOf } from '../../store/snapshot/partial-snapshot.js';
import { StateMachine } from '../../store/state-machine.js';
import type { ReplicaParts } from '../parts.js';

/** Bytes of a snapshot that are read at once. */
const restoreBytes = 2 ** 20;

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
export function restoreSnapshot(storage: Storage, machine: StateMachine): void {
  const { snapshotIndex: index, snapshotTerm: term } = storage.log;
  const name = { index, term };
  const reader = machine.restore();
  for (let offset = 0, isLast = false; !isLast; ) {
    const part = storage.snapshots.part(name, offset, restoreBytes);
    if (part === undefined) throw new Error(`the snapshot of entry ${name.index} is not there`);
    reader.write(part.bytes);
    offset += part.bytes.byteLength;
    isLast = part.isLast;
  }
  reader.finish();
}

/**
 * Reads the snapshot that the leader sends. Call `finish` when the storage has all of it.
 *
 * The new state grows beside the old one. If the memory cannot hold both, the node drops the old
 * one at the end, and reads the new one from its storage. That takes one long turn, but nobody can
 * count on a node that lags so far.
 */
export function readerForInstall({ machine, storage }: ReplicaParts): SnapshotReader {
  const { memory } = machine.records;
  let reader: SnapshotReader | undefined = machine.restore();
  return {
    write: (bytes) => {
      if (reader !== undefined && memory.wideBytes < memory.shared.maxByteLength / 3) {
        // Beginning anew frees what has arrived.
        machine.restore();
        reader = undefined;
      }
      reader?.write(bytes);
    },
    finish: () => {
      if (reader !== undefined) return reader.finish();
      const empty = new StateMachine({}, { memory: reserveStoreMemory(2 ** 20) });
      const clearing = machine.restore();
      clearing.write(bytesOf(empty.snapshot()));
      clearing.finish();
      restoreSnapshot(storage, machine);
    },
  };
}
