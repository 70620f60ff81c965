/**
 * The digest of the contents of a store. Equal contents have equal ones, whatever their history.
 */

import { PieceBuffer } from '../../protocol/snapshot-format.js';
import type { Contents } from '../contents.js';
import type { Machines } from '../machine-host.js';
import { addEntry } from '../queries/range-read.js';
import type { Work } from '../work.js';
import { Digest } from './digest.js';

/** A key counts as so many bytes beside its entry, even if it was deleted. */
const lookBytes = 16;

/** Reads the contents of this moment a piece at a time, while they go on changing. */
export function* digestContents(
  contents: Contents,
  machines: Machines,
  pieceBytes: number,
): Work<string> {
  const { records, leases, compacted, staged } = contents;
  const { revision, history } = records;
  const { rows } = leases;
  const rest = new Digest();
  for (const number of [revision, compacted, leases.lastLeaseId]) rest.number(number);
  if (staged) rest.text(`${staged.id} ${staged.byteLength}`);
  for (const machine of machines.values()) machine.addTo(rest);
  const [sum, entry, buffer] = [new Digest(), new Digest(), new PieceBuffer(2 ** 12)];
  /** Returns the last key of a full piece, or 0. Inside the generator, V8 compiles it slowly. */
  const addPiece = (range: typeof records.all): number => {
    let bytes = 0;
    for (let key = records.next(range); key !== 0; key = records.next(range)) {
      const version = records.at(key, revision);
      if (version !== 0) {
        addEntry(buffer, records, key, version);
        bytes += buffer.at;
        entry.reset();
        entry.bytes(buffer.bytes, buffer.view, 0, buffer.at);
        buffer.at = 0;
        sum.add(entry);
      }
      bytes += lookBytes;
      if (bytes >= pieceBytes) return key;
    }
    return 0;
  };
  history.pin(sum, revision);
  try {
    for (let key = addPiece(records.all); key !== 0; ) {
      const after = Buffer.concat([records.textOf(key), Buffer.alloc(1)]);
      yield;
      // Keys may have come and gone meanwhile.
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
