/** Tests the binary wire format of the Raft messages that nodes exchange. */
import test from 'ava';
import { allocateLink } from '../../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../../src/actor/mailbox/link-writer.ts';
import { Mailbox } from '../../../src/actor/mailbox/mailbox.ts';
import { allocateSpace, Space } from '../../../src/actor/space.ts';
import type { Entry, Message } from '../../../src/raft/index.ts';
import { decodeMessage, encodeMessage, frameName, messageCode } from '../../../src/replica/wire.ts';

const head = { from: 'n1', to: 'n2', term: 2 ** 41 + 1 };
const index = 2 ** 40;
const bytes = Buffer.from('0123456789abcdef payload');

function entry(offset: number, kind: Entry['kind'], payload: Buffer): Entry {
  return { index: index + offset, term: 7, kind, byteLength: payload.length, payload };
}

const configuration = { voters: ['n2'], outgoing: ['n1'], learners: ['n3'] };
const entries = [
  entry(1, 'noop', Buffer.alloc(0)),
  entry(2, 'command', bytes),
  { ...entry(3, 'configuration', Buffer.from(JSON.stringify(configuration))), configuration },
];

const messages: readonly Message[] = [
  {
    ...head,
    kind: 'append-entries',
    prevLogIndex: index,
    prevLogTerm: 6,
    entries,
    leaderCommit: index - 1,
    replicatedByAll: 5,
  },
  {
    ...head,
    kind: 'append-entries',
    prevLogIndex: 0,
    prevLogTerm: 0,
    entries: [],
    leaderCommit: 0,
    replicatedByAll: 0,
  },
  {
    ...head,
    kind: 'append-entries-response',
    success: true,
    matchIndex: index,
    prevLogIndex: 3,
    lastLogIndex: 9,
  },
  {
    ...head,
    kind: 'append-entries-response',
    success: false,
    matchIndex: 0,
    prevLogIndex: 3,
    conflictIndex: 2,
    lastLogIndex: 9,
  },
  {
    ...head,
    kind: 'append-entries-response',
    success: false,
    matchIndex: 0,
    prevLogIndex: 3,
    conflictIndex: 2,
    conflictTerm: 1,
    lastLogIndex: 9,
  },
  {
    ...head,
    kind: 'heartbeat',
    leaderCommit: 4,
    replicatedByAll: 3,
    readId: 2,
    sentAt: 1,
    isResting: true,
  },
  { ...head, kind: 'heartbeat-response', readId: 2, sentAt: 1 },
  { ...head, kind: 'request-vote', lastLogIndex: index, lastLogTerm: 6, isTransfer: true },
  { ...head, kind: 'request-vote', lastLogIndex: index, lastLogTerm: 6, isTransfer: false },
  { ...head, kind: 'request-vote-response', granted: true },
  { ...head, kind: 'request-vote-response', granted: false },
  { ...head, kind: 'pre-vote', lastLogIndex: 3, lastLogTerm: 2 },
  { ...head, kind: 'pre-vote-response', granted: true },
  { ...head, kind: 'timeout-now' },
  { ...head, kind: 'read-index', readId: 2 ** 45 },
  {
    ...head,
    kind: 'read-index-response',
    readId: 2 ** 45,
    readIndex: index,
    leaderCommit: 3,
    refused: true,
  },
  {
    ...head,
    kind: 'install-snapshot',
    snapshotIndex: index,
    snapshotTerm: 6,
    offset: 2 ** 33,
    bytes: Buffer.from([1, 2, 3]),
    isLast: true,
  },
  {
    ...head,
    kind: 'install-snapshot-response',
    snapshotIndex: index,
    snapshotTerm: 6,
    nextOffset: 2 ** 33,
  },
];

function carry(
  message: Message,
  termAt: (at: number) => number | undefined,
  unstored?: readonly Entry[],
): Message | undefined {
  const space = new Space(allocateSpace(4));
  space.setIncarnation(1, 1);
  space.setIncarnation(2, 1);
  const buffers = allocateLink(1, 2, { bulkBytes: 2 ** 16 });
  const mailbox = new Mailbox(space, 2);
  mailbox.attach(buffers);
  const payload = (at: number): { bytes: Buffer; start: number; end: number } => {
    const found = entries.find((one) => one.index === at) as Entry;
    return { bytes: Buffer.from(found.payload), start: 0, end: found.byteLength };
  };
  const snapshotPart = (): typeof message | undefined => message;
  const source = { payload, termAt, snapshotPart } as never;
  if (!encodeMessage(new LinkWriter(space, buffers), message, source, unstored)) return undefined;
  let decoded: Message | undefined;
  mailbox.drain((frame) => {
    decoded = decodeMessage(frame, 'n1', 'n2');
  });
  return decoded;
}

for (const [at, message] of messages.entries()) {
  test(`example ${at}: a ${message.kind} message is unchanged after it is encoded, sent and decoded`, (t) => {
    const decoded = carry(message, () => 7);

    const plain = (one: Message | undefined): unknown =>
      one?.kind === 'append-entries'
        ? { ...one, entries: one.entries.map((e) => ({ ...e, payload: [...e.payload] })) }
        : one;
    t.deepEqual(plain(decoded), plain(message));
  });
}

test('every kind of message has a unique code, a name, and an example in this file', (t) => {
  const kinds = Object.keys(messageCode);

  t.is(new Set(Object.values(messageCode)).size, kinds.length);
  t.deepEqual(new Set(messages.map(({ kind }) => kind)), new Set(kinds));
  for (const [kind, code] of Object.entries(messageCode))
    t.is<string, string>(frameName(code), kind);
  t.is(frameName(64), 'write');
  t.is(frameName(70), 'leader-hint');
  t.is(frameName(63), 'kind-63');
});

test('AppendEntries is encoded from the entries that are not yet stored, where they replace the end of the stored log', (t) => {
  const append = messages[0] as Message;
  const [first, ...rest] = entries as [Entry, ...Entry[]];
  const stale = (at: number): number => (at === first.index ? 7 : 6);
  const later = rest.map((one) => ({ ...one, term: 8 }));

  t.deepEqual(
    carry(append, stale, rest),
    carry(append, () => 7),
  );
  t.is(
    carry(append, () => 7, later),
    undefined,
  );
  t.is(
    carry(append, () => 7, [first]),
    undefined,
  );
});

test('AppendEntries is not sent if one of its entries has since been replaced in the log', (t) => {
  const [append] = messages;

  t.is(
    carry(append as Message, (at) => (at === index + 2 ? 8 : 7)),
    undefined,
  );
});
