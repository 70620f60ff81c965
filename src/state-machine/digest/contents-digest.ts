/**
 * Computes the digest (a short hash) of the store's contents: its keys, leases, any import in
 * progress, and custom state machines. It is one part of the state digest that replicas compare to
 * detect divergence (`state-digest.ts`). Equal contents have equal digests, however much history
 * each replica keeps.
 */

import { PieceBuffer } from '../../protocol/snapshot-format.ts';
import type { Contents } from '../contents.ts';
import { isCommandRecordKey, isRecordKey } from '../keys/once-usage.ts';
import type { Machines } from '../machine-host.ts';
import { addEntry } from '../queries/range-read.ts';
import type { Work } from '../work.ts';
import { Digest } from './digest.ts';

/**
 * The bytes that each scanned key counts toward a piece in addition to its entry, even if deleted.
 */
const scannedKeyBytes = 16;

/**
 * Hashes the contents as of the first step, pausing after about `pieceBytes` bytes of keys and
 * values. The store may change during the pauses, because the revision is pinned in the history.
 *
 * Without `machines`, it also leaves out their results in idempotency records (`backgroundDigest`).
 */
export function* digestContents(
  contents: Contents,
  machines: Machines | undefined,
  pieceBytes: number,
): Work<string> {
  const { records, leases, compacted, staged } = contents;
  const { revision, history } = records;
  const { rows } = leases;
  const rest = new Digest();
  for (const number of [revision, compacted, leases.lastLeaseId]) rest.number(number);
  if (staged) rest.text(`${staged.id} ${staged.byteLength}`);
  for (const machine of machines?.values() ?? []) machine.addTo(rest);
  const [sum, entry, buffer] = [new Digest(), new Digest(), new PieceBuffer(2 ** 12)];
  /**
   * Hashes one piece. Returns the last key of a full piece, or 0 at the end of the range. This is a
   * separate function because V8 is slow to compile the loop inside the generator.
   */
  const addPiece = (range: typeof records.all): number => {
    let bytes = 0;
    for (let key = records.next(range); key !== 0; key = records.next(range)) {
      const version = records.at(key, revision);
      if (version !== 0) {
        const isResult =
          isRecordKey(records.memory, key) && isCommandRecordKey(records.memory, key);
        addEntry(buffer, records, key, version, machines !== undefined || !isResult);
        bytes += buffer.at;
        entry.reset();
        entry.bytes(buffer.bytes, buffer.view, 0, buffer.at);
        buffer.at = 0;
        sum.add(entry);
      }
      bytes += scannedKeyBytes;
      if (bytes >= pieceBytes) return key;
    }
    return 0;
  };
  history.pin(sum, revision);
  try {
    for (let key = addPiece(records.all); key !== 0;) {
      const after = Buffer.concat([records.textOf(key), Buffer.alloc(1)]);
      yield;
      // Keys may have been added or removed during the pause, so seek again.
      key = addPiece(records.from(after));
    }
  } finally {
    history.unpin(sum);
  }
  for (const [at, { leaseId, endsAtMs, owner }] of rows.entries()) {
    rest.text(`${leaseId} ${endsAtMs} ${owner}`);
    if (at % 2_000 === 1_999) yield;
  }
  sum.add(rest);
  return sum.toString();
}
