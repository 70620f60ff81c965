/**
 * Tests reading and removing the membership (the list of the cluster's nodes) in a snapshot's
 * header, when the snapshot arrives in parts of any size.
 */
import test from 'ava';
import { valuePieces } from '../../src/protocol/snapshot-format.ts';
import {
  membershipIn,
  withoutMembership,
} from '../../src/state-machine/snapshot/snapshot-header.ts';

const header = { version: 8, sessions: 0, lastClientId: 3, term: 2 };
const voters = Array.from({ length: 9 }, (_, at) => `${at}`.padEnd(64, 'ü'));
const membership = { index: 5, configuration: { voters, learners: [] } };

function snapshotWith(first: object): Buffer {
  return Buffer.concat([...valuePieces([first]), Buffer.from('the rest of the state')]);
}

/** Splits bytes into parts and reuses one buffer for all of them, as a file reader does. */
function* partsOf(bytes: Buffer, length: number): Generator<Uint8Array> {
  const memory = Buffer.alloc(length);
  for (let at = 0; at < bytes.length; at += length) {
    yield memory.subarray(0, bytes.copy(memory, 0, at, at + length));
  }
}

function joined(parts: Iterable<Uint8Array>): Buffer {
  return Buffer.concat(Array.from(parts, (part) => Buffer.from(part)));
}

test('membershipIn() reads the membership, and withoutMembership() removes only that, for any part size', (t) => {
  const [plain, changed] = [snapshotWith(header), snapshotWith({ ...header, membership })];

  for (const length of [1, 7, 1_024, 4_096]) {
    t.deepEqual(membershipIn(partsOf(changed, length)), membership);
    t.is(membershipIn(partsOf(plain, length)), undefined);
    t.deepEqual(joined(withoutMembership(partsOf(changed, length))), plain);
    t.deepEqual(joined(withoutMembership(partsOf(plain, length))), plain);
  }
});

test('withoutMembership() throws RAFT_STORAGE_CORRUPT if the snapshot is truncated within its header', (t) => {
  const parts = [snapshotWith(header).subarray(0, 9)];

  t.throws(() => joined(withoutMembership(parts)), { code: 'RAFT_STORAGE_CORRUPT' });
});
