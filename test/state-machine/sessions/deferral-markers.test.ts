/**
 * Tests which batches a CLI command may replay without the application's state machine. Large
 * results make the nodes postpone later writes of the same client, and a marker in the log says so.
 */
import test from 'ava';
import { BatchReader } from '../../../src/protocol/batch-reader.ts';
import { BatchWriter } from '../../../src/protocol/batch-writer.ts';
import { op } from '../../../src/protocol/command.ts';
import { DeferralMarkers } from '../../../src/state-machine/sessions/deferral-markers.ts';
import { responseLimits } from '../../../src/state-machine/sessions/response-limits.ts';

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
function replay({ settled = [{ index: 5, term: 2 }], isMarked = false, ...stamp }): void {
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
  'the note is from an earlier term, whose log was longer': { settled: [{ index: 9, term: 1 }] },
};
for (const [reason, facts] of Object.entries(refusals)) {
  test(`a write behind a command is refused if ${reason}`, (t) => {
    t.throws(() => replay(facts), { code: 'RAFT_WRONG_MACHINE' });
  });
}

const proofs = {
  'the leader had settled its entry': { settled: [{ index: 6, term: 2 }] },
  'the previous leader had settled its entry': {
    settled: [
      { index: 4, term: 3 },
      { index: 6, term: 2 },
    ],
  },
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

for (const [clients, ownBytes, isRefused] of [
  [6, 600_000, true],
  [5, 600_000, false],
  [40, 500_000, false],
] as const) {
  test(`a response of ${ownBytes} bytes beside the commands of ${clients} other clients is ${isRefused ? 'refused' : 'replayed'}`, (t) => {
    const [markers, entry] = [new DeferralMarkers(), { index: 5, term: 2 }];
    const stamp = { firstSerial: 1, lowestSerial: 1 };
    for (let clientId = 2; clientId < 2 + clients; clientId += 1) {
      const command = batchOf(op.command, { ...stamp, clientId });
      markers.checkWithoutCode(command, entry, { needsMarker: false });
    }
    const sizes = { ownBytes, allBytes: ownBytes };

    const check = () =>
      markers.checkCrowding(batchOf(op.delete, stamp), entry, sizes, responseLimits);

    if (isRefused) t.throws(check, { code: 'RAFT_WRONG_MACHINE' });
    else t.notThrows(check);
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

test('in a log of format 8, a mixed batch after a deferral is replayed only with its marker', (t) => {
  const [bytes, writer, batch] = [Buffer.alloc(256), new BatchWriter(), new BatchReader()];
  writer.reset(bytes);
  writer.add(op.command, '', 1);
  writer.add(op.delete, 'key');
  const end = writer.finish({ clientId: 1, firstSerial: 1, lowestSerial: 1 });
  const [markers, leader] = [new DeferralMarkers(), new DeferralMarkers()];
  const check = () => {
    batch.reset({ bytes, start: 0, end });
    batch.nextBatch();
    batch.format = 8;
    markers.checkWithoutCode(batch, { index: 5, term: 2 }, { needsMarker: true });
  };
  t.throws(check, { code: 'RAFT_WRONG_MACHINE' });

  leader.add(5, batch, 2);
  markers.readAhead(leader.take()[0]);

  t.notThrows(check);
});
