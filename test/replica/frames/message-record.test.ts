/**
 * Tests the conversion between the binary frames that nodes exchange and readable JSON records. The
 * records use the message names of chistributed, a simulator for a university course (see
 * docs/chistributed.md), in which a forwarded write is a `redirectSet`.
 */
import test from 'ava';
import type { Frame } from '../../../src/actor/mailbox/mailbox.ts';
import { BatchWriter } from '../../../src/protocol/batch-writer.ts';
import { op } from '../../../src/protocol/command.ts';
import { clientFrame, rejectionCode } from '../../../src/protocol/frames.ts';
import { EncodedValue } from '../../../src/protocol/value.ts';
import type { Message } from '../../../src/raft/index.ts';
import { type MessageRecord, recordOf } from '../../../src/replica/records/message-record.ts';
import { frameOfRecord } from '../../../src/replica/records/record-frame.ts';
import { decodeMessage, messageCode } from '../../../src/replica/wire.ts';

function frame(kind: number, body: Uint8Array, correlationId = 0): Frame {
  const bytes = Buffer.concat([Buffer.alloc(8), body]);
  const ends = { source: 1, sourceIncarnation: 1, destination: 2 };
  return { ...ends, kind, lane: 'control', correlationId, bytes, start: 8, end: bytes.length };
}

function framed(record: MessageRecord): Frame {
  const bare = frameOfRecord(record);
  if (bare === undefined) throw new Error(`no frame for ${record.type}`);
  return frame(bare.kind, bare.body, bare.correlationId);
}

const noop = { index: 5, term: 2, kind: 'noop' };
const commands = [
  { op: 'set', key: 'ключ', value: { a: [1, null, true] } },
  { op: 'delete', key: 'B' },
];
const append = { term: 3, prevLogIndex: 4, prevLogTerm: 2 };
const rest = { leaderCommit: 4, replicatedByAll: 1 };
const beat = { leaderCommit: 4, replicatedByAll: 1, sentAt: 70, isResting: true };
const response = { success: false, matchIndex: 0, prevLogIndex: 9, lastLogIndex: 6 };

/** Examples of every record type, each with the kind of Raft message that it represents. */
const records: readonly (readonly [Message['kind'], MessageRecord['type'], object])[] = [
  ['append-entries', 'appendEntries', { ...append, entries: [], ...rest }],
  [
    'append-entries',
    'appendEntries',
    { ...append, entries: [noop, { index: 6, term: 3, kind: 'command', commands }], ...rest },
  ],
  ['heartbeat', 'appendEntries', { term: 3, entries: [], ...beat }],
  ['heartbeat', 'roundTrip', { term: 3, readId: 8, ...beat }],
  ['append-entries-response', 'appendEntriesResponse', { term: 3, ...response }],
  [
    'append-entries-response',
    'appendEntriesResponse',
    { term: 3, ...response, conflictIndex: 5, conflictTerm: 2 },
  ],
  ['heartbeat-response', 'appendEntriesResponse', { term: 3, success: true, sentAt: 70 }],
  ['heartbeat-response', 'roundTripResponse', { term: 3, readId: 8, sentAt: 70 }],
  ['request-vote', 'requestVote', { term: 4, lastLogIndex: 6, lastLogTerm: 3, isTransfer: true }],
  ['request-vote-response', 'requestVoteResponse', { term: 4, voteGranted: true }],
  ['pre-vote', 'preVote', { term: 4, lastLogIndex: 6, lastLogTerm: 3 }],
  ['pre-vote-response', 'preVoteResponse', { term: 4, voteGranted: false }],
  [
    'install-snapshot',
    'installSnapshot',
    { term: 4, snapshotIndex: 6, snapshotTerm: 3, offset: 9, data: 'AQID', done: true },
  ],
  [
    'install-snapshot-response',
    'installSnapshotResponse',
    { term: 4, snapshotIndex: 6, snapshotTerm: 3, nextOffset: 12 },
  ],
  ['timeout-now', 'timeoutNow', { term: 4 }],
  ['read-index', 'redirectGet', { term: 4, id: 12 }],
  [
    'read-index-response',
    'redirectGetResponse',
    { term: 4, id: 12, readIndex: 6, leaderCommit: 6, refused: false },
  ],
];

for (const [at, [kind, type, fields]] of records.entries()) {
  const record = { type, fields } as MessageRecord;

  test(`example ${at + 1}: a ${type} record is encoded as a ${kind} frame, and decoded to the same record`, (t) => {
    const message = decodeMessage(framed(record), 'n1', 'n2');

    t.is(message?.kind, kind);
    t.is(message?.term, Number(record.fields['term']));
    t.deepEqual(recordOf(framed(record)), record);
  });
}

test('the examples cover every kind of message between nodes', (t) => {
  const kinds = new Set(records.map(([kind]) => kind));

  t.deepEqual([...kinds].sort(), Object.keys(messageCode).sort());
});

test('an appendEntries record is decoded to a Raft message with the same fields and entries', (t) => {
  const record = {
    type: 'appendEntries',
    fields: { ...append, entries: [noop, { term: 3, commands }], ...rest },
  };

  const message = decodeMessage(framed(record), 'n1', 'n2');

  if (message?.kind !== 'append-entries') return t.fail();
  const { entries, ...others } = message;
  t.deepEqual(others, { kind: 'append-entries', from: 'n1', to: 'n2', ...append, ...rest });
  t.deepEqual(
    entries.map(({ index, term, kind }) => [index, term, kind]),
    [
      [5, 2, 'noop'],
      [6, 3, 'command'],
    ],
  );
});

test('a write that is forwarded to the leader is shown as a redirectSet with all of its commands', (t) => {
  const writer = new BatchWriter();
  const bytes = Buffer.alloc(1_024);
  writer.reset(bytes);
  writer.add(op.register, '');
  writer.set('A', '1');
  writer.set('big', 5n);
  writer.cas('A', { expected: '1', value: '2' });
  const end = writer.finish({ clientId: 9, firstSerial: 1, lowestSerial: 1 });

  t.deepEqual(recordOf(frame(clientFrame.redirectWrite, bytes.subarray(0, end), 31)), {
    type: 'redirectSet',
    fields: {
      id: 31,
      commands: [
        { op: 'register' },
        { op: 'set', key: 'A', value: '1' },
        { op: 'set', key: 'big', value: '5' },
        { op: 'cas', key: 'A', expected: '1', value: '2' },
      ],
    },
  });
});

test('a redirectSet record can have a single key and value, as in the chistributed course project', (t) => {
  const fields = { id: 3, key: 'A', value: '1' };

  t.deepEqual(recordOf(framed({ type: 'redirectSet', fields })), {
    type: 'redirectSet',
    fields: { id: 3, commands: [{ op: 'set', key: 'A', value: '1' }] },
  });
});

test('the response to a redirectSet contains an error if the leader rejected it', (t) => {
  const refusal = Buffer.alloc(8);
  refusal.writeUInt32LE(rejectionCode['not-leader'], 0);

  t.deepEqual(recordOf(frame(clientFrame.refusal, refusal, 6)), {
    type: 'redirectSetResponse',
    fields: { id: 6, error: 'not-leader' },
  });
  t.deepEqual(recordOf(frame(clientFrame.writeResponse, Buffer.alloc(24), 6)), {
    type: 'redirectSetResponse',
    fields: { id: 6 },
  });
});

test('a frame for a client cannot be converted to a record, nor a record of an unknown type to a frame', (t) => {
  t.is(recordOf(frame(clientFrame.leaderHint, Buffer.alloc(16))), undefined);
  t.is(frameOfRecord({ type: 'hello', fields: {} }), undefined);
});

const refused: readonly (readonly [type: string, fields: MessageRecord['fields'], says: string])[] =
  [
    ['requestVote', {}, 'term is missing; expected a non-negative integer'],
    ['requestVote', { term: 'four' }, 'term is "four"; expected a non-negative integer'],
    ['requestVote', { term: -1 }, 'term is -1; expected a non-negative integer'],
    ['requestVote', { term: 1.5 }, 'term is 1.5; expected a non-negative integer'],
    ['preVoteResponse', { term: 1, voteGranted: 1 }, 'voteGranted is 1; expected true or false'],
    ['appendEntries', { ...append, entries: 3 }, 'entries is 3; expected a list'],
    ['appendEntries', { ...append, entries: [3] }, 'an entry is 3; expected an object'],
    [
      'appendEntries',
      { ...append, entries: [{}] },
      'term is missing; expected a non-negative integer',
    ],
    ['redirectSet', { key: 5 }, 'key is 5; expected a string'],
    ['redirectSet', { commands: [{ op: 'x', key: 'A' }] }, 'op is "x"; expected \'set\' or'],
  ];

for (const [type, fields, says] of refused) {
  test(`an invalid ${type} record is rejected with the message: ${says}`, (t) => {
    const error = t.throws(() => frameOfRecord({ type, fields }), { code: 'RAFT_INVALID_OPTION' });

    t.true(error.message.startsWith(says), error.message);
  });
}

test('a record shows a JSON value as data, and a plain-text value as a string', (t) => {
  const writer = new BatchWriter();
  const bytes = Buffer.alloc(1_024);
  writer.reset(bytes);
  for (const text of ['{"a":1}', 'free text']) {
    writer.set('k', new EncodedValue(Buffer.from(text)));
  }
  const end = writer.finish({ clientId: 9, firstSerial: 1, lowestSerial: 1 });

  const record = recordOf(frame(clientFrame.redirectWrite, bytes.subarray(0, end)));

  t.deepEqual(record?.fields['commands'], [
    { op: 'set', key: 'k', value: { a: 1 } },
    { op: 'set', key: 'k', value: 'free text' },
  ]);
});

test('a value with shared references, whose printed size doubles at each nesting level, is truncated in a record', (t) => {
  let value: unknown = 1;
  for (let level = 0; level < 100; level += 1) value = [value, value];

  for (const [sent, beginning] of [
    [value, '[[[['],
    [[1n, value], '1,1,1'],
  ]) {
    const fields = { source: 'n1', id: 1, commands: [{ op: 'set', key: 'a', value: sent }] };
    const [shown] = recordOf(framed({ type: 'redirectSet', fields })).fields['commands'];

    t.deepEqual([shown.value.length, shown.value.startsWith(beginning)], [2 ** 16 + 1, true]);
  }
});
