/**
 * Tests which batches a CLI command may replay without the application's state machine. Large
 * results make the nodes postpone later writes of the same client, and a marker in the log says so.
 */
import test from 'ava';
import { BatchReader } from '../../../src/protocol/batch-reader.ts';
import { BatchWriter } from '../../../src/protocol/batch-writer.ts';
import { op } from '../../../src/protocol/command.ts';
import { DeferralMarkers } from '../../../src/state-machine/sessions/deferral-markers.ts';

function batchOf(code: number, { format = 9, ...stamp }) {
  const [bytes, writer, reader] = [Buffer.alloc(256), new BatchWriter(), new BatchReader()];
  writer.reset(bytes);
  writer.add(code, 'key', code === op.command ? 1 : undefined);
  reader.reset({ bytes, start: 0, end: writer.finish({ clientId: 1, ...stamp }) });
  reader.nextBatch();
  reader.format = format;
  return reader;
}

/** Replays a command in entry 5, and then a delete in entry 6, both of term 2. */
function replay({ settled = { index: 5, term: 2 }, isMarked = false, ...stamp }): void {
  const markers = Object.assign(new DeferralMarkers(), { settled });
  const write = batchOf(op.delete, { firstSerial: 2, lowestSerial: 1, ...stamp });
  if (isMarked) {
    const leader = new DeferralMarkers();
    leader.add(6, write, 0);
    markers.readAhead(leader.take()[0]);
  }
  const command = batchOf(op.command, { firstSerial: 1, lowestSerial: 1 });
  markers.checkWithoutCode(command, { index: 5, term: 2 }, { needsMarker: false });
  markers.checkWithoutCode(write, { index: 6, term: 2 }, { needsMarker: false });
}

const refusals = {
  'the leader had not settled its entry': {},
  'the note is from an earlier term, whose log was longer': { settled: { index: 9, term: 1 } },
};
for (const [reason, facts] of Object.entries(refusals)) {
  test(`a write behind a command is refused if ${reason}`, (t) => {
    t.throws(() => replay(facts), { code: 'RAFT_WRONG_MACHINE' });
  });
}

const proofs = {
  'the leader had settled its entry': { settled: { index: 6, term: 2 } },
  'it has a marker': { isMarked: true },
  'the client had confirmed the result': { lowestSerial: 2 },
  'it is from another client': { clientId: 2 },
  'it was logged before leaders kept notes': { format: 8 },
};
for (const [reason, facts] of Object.entries(proofs)) {
  test(`a write behind a command is replayed if ${reason}`, (t) => {
    t.notThrows(() => replay(facts));
  });
}

test('an entry is settled only once its markers are in the log', (t) => {
  const markers = new DeferralMarkers();
  markers.add(6, { clientId: 1, firstSerial: 1 }, 0);
  const reader = new BatchReader();
  reader.reset(markers.take()[0]);
  t.is(markers.settledAt(8), 5);

  t.true(reader.nextBatch() && reader.nextCommand());
  markers.confirm(reader);

  t.is(markers.settledAt(9), 9);
});
