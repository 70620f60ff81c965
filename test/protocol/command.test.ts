/**
 * Tests the binary encoding of commands with `BatchWriter` and `BatchReader`. A log entry's payload
 * is a sequence of batches, and each batch contains commands from one client. A batch's header has
 * the client's id and serial numbers, by which nodes recognize a retry. A "pitfall" is a numbered
 * category of bugs in docs/internals/mutation-tests.md.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { BatchWriter } from '../../src/protocol/batch-writer.ts';
import { type ByteRange, viewOf } from '../../src/protocol/bytes.ts';
import {
  batchField,
  batchHeaderBytes,
  commandFlag,
  op,
  stampBatch,
} from '../../src/protocol/command.ts';
import { decodeValue, type Value } from '../../src/protocol/value.ts';
import {
  addCommand,
  type Batch,
  type Command,
  checkPayload,
  get,
  payloadOf,
  register,
  set,
  stampOf,
} from './batches.ts';

/** Generates records that have a prototype, like object literals. */
const record = <T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record<T>(fields, { noNullPrototype: true });
const key = fc.oneof(
  fc.string({ maxLength: 20 }),
  fc.string({ unit: 'grapheme', maxLength: 40 }),
  fc.string({ minLength: 8, maxLength: 8 }),
);
const value = fc.oneof(fc.string(), fc.uint8Array(), fc.integer());
const args = fc.array(fc.double(), { maxLength: 3 });
const command: fc.Arbitrary<Command> = fc.oneof(
  record({ kind: fc.constantFrom('set' as const, 'increment' as const), key, value }),
  record({ kind: fc.constantFrom('delete' as const, 'get' as const, 'register' as const), key }),
  record({ kind: fc.constantFrom('set' as const, 'lease' as const), key, value, args }),
  record({ kind: fc.constantFrom('check' as const, 'renew' as const), key, args }),
  record({
    kind: fc.constant('cas' as const),
    key,
    expected: fc.option(value, { nil: undefined }),
    value: fc.option(value, { nil: undefined }),
  }),
  record({
    kind: fc.constantFrom('deleteSpan' as const, 'page' as const),
    key,
    end: fc.option(key, { nil: undefined }),
    args,
    flags: fc.constantFrom(0, commandFlag.isReverse, commandFlag.isKeysOnly | commandFlag.isCount),
  }),
);
const serial = fc.integer({ min: 1, max: 2 ** 52 });
const batch: fc.Arbitrary<Batch> = record({
  clientId: fc.maxSafeNat(),
  firstSerial: serial,
  lowestSerial: serial,
  commands: fc.array(command, { maxLength: 12 }),
});

function rangeOf(bytes: Buffer): ByteRange {
  return { bytes, start: 0, end: bytes.length };
}

function codeOf(act: () => unknown): string | undefined {
  try {
    act();
  } catch (error) {
    if (isRaftError(error)) return error.code;
    throw error;
  }
  return undefined;
}

const kinds = new Map<number, Command['kind']>(
  Object.entries(op).map(([name, code]) => [code, name as keyof typeof op]),
);
const ownFlags = ~(commandFlag.asciiKey | commandFlag.hasArguments | commandFlag.isOpen);

function readCommand(reader: BatchReader): Command {
  const { bytes, flags, keyEnd, valueEnd, argumentsEnd } = reader;
  const kind = kinds.get(reader.op) ?? 'set';
  const value = (): Value => decodeValue(bytes, keyEnd, valueEnd);
  const args = Array.from({ length: (argumentsEnd - valueEnd) / 8 }, (_, at) =>
    reader.argument(at),
  );
  if (kind === 'cas') {
    return {
      kind,
      key: reader.key(),
      value: reader.has(commandFlag.deletes) ? undefined : value(),
      expected: reader.has(commandFlag.expectsAbsent)
        ? undefined
        : decodeValue(bytes, valueEnd, argumentsEnd),
    };
  }
  if (kind === 'deleteSpan' || kind === 'page') {
    const end = reader.has(commandFlag.isOpen)
      ? undefined
      : bytes.toString('utf8', keyEnd, valueEnd);
    return { kind, key: reader.key(), end, args, flags: flags & ownFlags };
  }
  return {
    kind,
    key: reader.key(),
    ...(valueEnd > keyEnd && { value: value() }),
    ...(reader.has(commandFlag.hasArguments) && { args }),
  };
}

function readPayload(payload: ByteRange, reader: BatchReader): Batch[] {
  const batches: Batch[] = [];
  reader.reset(payload);
  while (reader.nextBatch()) {
    const { clientId, firstSerial, lowestSerial } = reader;
    const commands: Command[] = [];
    while (reader.nextCommand()) commands.push(readCommand(reader));
    batches.push({ clientId, firstSerial, lowestSerial, commands });
  }
  return batches;
}

test('arbitrary batches are decoded to the same commands that were encoded @slow', async (t) => {
  const reader = new BatchReader();
  const property = fc.property(fc.array(batch, { maxLength: 4 }), (batches) => {
    const payload = payloadOf(batches);

    assert.deepStrictEqual(readPayload(payload, reader), batches);
    assert.equal(checkPayload(payload), batches.flatMap(({ commands }) => commands).length);
    assert.equal(payload.end % 8, 0);
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 600 }));
});

test("the same commands are encoded to the same bytes, regardless of the buffer's previous contents", (t) => {
  const commands = [
    set('k', 'v'),
    { kind: 'cas', key: 'key', expected: undefined, value: new Uint8Array([1, 2]) } as const,
    get('a'),
  ];
  const write = (count: number, filling: number): Buffer => {
    const bytes = Buffer.alloc(512, filling);
    const writer = new BatchWriter();
    writer.reset(bytes, 8);
    for (const each of commands.slice(0, count)) addCommand(writer, each);
    return Buffer.from(bytes.subarray(8, writer.finish(stampOf({ clientId: 3 }))));
  };

  for (let count = 0; count <= 3; count++) t.deepEqual(write(count, 0xff), write(count, 0));
});

test('adding a command that does not fit returns false and leaves the batch unchanged', (t) => {
  const commands: Command[] = [
    set('key', 'a value'),
    set('schlüssel', { some: 'thing' }),
    set('', new Uint8Array(3)),
    { kind: 'cas', key: 'key', expected: 'before', value: 'after' },
    get('another key'),
    register,
  ];
  for (const last of commands) {
    const whole = payloadOf([{ commands: [get('first'), last] }]);
    const writer = new BatchWriter();
    for (let capacity = batchHeaderBytes + 16; capacity < whole.end; capacity++) {
      const bytes = Buffer.alloc(whole.end + 8, 0xee);
      writer.reset(bytes, 0, capacity);

      t.true(writer.add(op.get, 'first'));
      t.false(addCommand(writer, last));

      const end = writer.finish(stampOf());
      t.is(writer.count, 1);
      t.deepEqual(readPayload({ bytes, start: 0, end }, new BatchReader())[0]?.commands, [
        get('first'),
      ]);
      t.true(bytes.subarray(capacity).every((byte) => byte === 0xee));
    }
    writer.reset(Buffer.alloc(whole.end));
    t.true(addCommand(writer, get('first')) && addCommand(writer, last));
    t.is(writer.byteLength, whole.end);
  }
});

test('adding a command with an invalid or oversized key or value throws and leaves the batch unchanged', (t) => {
  const writer = new BatchWriter({ keyBytesMax: 8, valueBytesMax: 10 });
  const bytes = Buffer.alloc(256);
  writer.reset(bytes);
  writer.set('kept', 1);

  t.is(
    codeOf(() => writer.set('123456789', 1)),
    'RAFT_KEY_TOO_LONG',
  );
  t.is(
    codeOf(() => writer.set('ééééé', 1)),
    'RAFT_KEY_TOO_LONG',
  );
  t.is(
    codeOf(() => writer.add(op.get, 'half \ud800')),
    'RAFT_INVALID_OPTION',
  );
  t.is(
    codeOf(() => writer.add(op.delete, 7 as unknown as string)),
    'RAFT_INVALID_OPTION',
  );
  t.is(
    codeOf(() => writer.set('k', 'x'.repeat(10))),
    'RAFT_VALUE_TOO_LARGE',
  );
  t.is(
    codeOf(() => writer.set('k', new Uint8Array(10))),
    'RAFT_VALUE_TOO_LARGE',
  );
  t.is(
    codeOf(() => writer.set('k', { a: 'xxxxxxxxxx' })),
    'RAFT_VALUE_TOO_LARGE',
  );
  t.is(
    codeOf(() => writer.cas('k', { expected: 'x'.repeat(10), value: 1 })),
    'RAFT_VALUE_TOO_LARGE',
  );
  t.is(
    codeOf(() => writer.set('k', () => {})),
    'RAFT_VALUE_NOT_CLONEABLE',
  );

  t.true(writer.set('12345678', 'x'.repeat(9)));
  t.true(writer.set('éééé', new Uint8Array(9)));
  const end = writer.finish(stampOf());
  t.deepEqual(readPayload({ bytes, start: 0, end }, new BatchReader())[0]?.commands, [
    set('kept', 1),
    set('12345678', 'x'.repeat(9)),
    set('éééé', new Uint8Array(9)),
  ]);
});

test('a value above valueBytesMax throws RAFT_VALUE_TOO_LARGE, even if it would not fit in the buffer', (t) => {
  const writer = new BatchWriter({ valueBytesMax: 100 });
  writer.reset(Buffer.alloc(80));

  t.is(
    codeOf(() => writer.set('k', 'x'.repeat(100))),
    'RAFT_VALUE_TOO_LARGE',
  );
  t.false(writer.set('k', 'x'.repeat(99)));
});

test('by default, a key of 1,024 bytes is accepted and a longer one throws RAFT_KEY_TOO_LONG', (t) => {
  const writer = new BatchWriter();
  writer.reset(Buffer.alloc(4096));

  t.true(writer.add(op.get, 'x'.repeat(1024)));
  t.is(
    codeOf(() => writer.add(op.get, 'x'.repeat(1025))),
    'RAFT_KEY_TOO_LONG',
  );
  t.is(
    codeOf(() => writer.add(op.get, 'é'.repeat(513))),
    'RAFT_KEY_TOO_LONG',
  );
});

test('ASCII and multi-byte keys of 0 to 40 characters round-trip in a buffer with no spare bytes', (t) => {
  const reader = new BatchReader();
  for (const char of ['a', '\u007f', 'é', '€', '😀']) {
    for (let length = 0; length <= 40; length++) {
      const writer = new BatchWriter();
      const name = char.repeat(length);
      const exact = Buffer.alloc(payloadOf([{ commands: [get(name)] }]).end);
      writer.reset(exact);
      t.true(writer.add(op.get, name));

      const [only] = readPayload({ bytes: exact, start: 0, end: writer.finish(stampOf()) }, reader);

      t.deepEqual(only?.commands, [get(name)]);
    }
  }
});

test('stampBatch() changes the client id and serial numbers of an encoded batch in place', (t) => {
  const payload = payloadOf([{ clientId: 1, firstSerial: 1, commands: [get('k')] }]);
  const stamp = { clientId: 2, firstSerial: 9, lowestSerial: 8 };

  stampBatch(viewOf(payload.bytes), 0, stamp);

  t.deepEqual(readPayload(payload, new BatchReader()), [{ ...stamp, commands: [get('k')] }]);
});

test('nextBatch() skips the unread commands of the current batch', (t) => {
  const payload = payloadOf([
    { clientId: 1, firstSerial: 1, commands: [get('a'), get('b'), get('c')] },
    { clientId: 2, firstSerial: 1, commands: [get('d')] },
  ]);
  const reader = new BatchReader();
  reader.reset(payload);
  reader.nextBatch();
  reader.nextCommand();

  t.true(reader.nextBatch());
  t.true(reader.nextCommand());

  t.is(reader.clientId, 2);
  t.is(reader.key(), 'd');
  t.false(reader.nextCommand());
  t.false(reader.nextBatch());
  reader.reset(payload);
  reader.nextBatch();
  reader.reset(payload);
  t.false(reader.nextCommand());
});

test('BatchWriter rejects size limits that are out of range, and a buffer too small for a batch header', (t) => {
  for (const keyBytesMax of [0, -1, 1.5, 65_536, Number.NaN]) {
    t.is(
      codeOf(() => new BatchWriter({ keyBytesMax })),
      'RAFT_INVALID_OPTION',
    );
  }
  for (const valueBytesMax of [0, 2 ** 31, Number.NaN]) {
    t.is(
      codeOf(() => new BatchWriter({ valueBytesMax })),
      'RAFT_INVALID_OPTION',
    );
  }
  t.is(
    codeOf(() => new BatchWriter().reset(Buffer.alloc(39))),
    'RAFT_BROKEN_INVARIANT',
  );
});

test('a length field that points past its batch or payload, or a truncated payload, is an error', (t) => {
  const payload = payloadOf([
    { clientId: 1, firstSerial: 1, commands: [set('a', 'x'), get('b')] },
    { commands: [{ kind: 'cas', key: 'c', expected: 'e', value: 'v' }] },
  ]);
  const good = Buffer.from(payload.bytes.subarray(0, payload.end));
  const first = batchHeaderBytes;
  const second = good.readUInt32LE(batchField.byteLength);
  const broken = (offset: number, word: number): string | undefined => {
    const bytes = Buffer.from(good);
    bytes.writeUInt32LE(word, offset);
    return codeOf(() => checkPayload(rangeOf(bytes)));
  };
  const code = 'RAFT_BROKEN_INVARIANT';

  t.is(broken(batchField.byteLength, good.length + 8), code);
  t.is(broken(batchField.byteLength, 32), code);
  t.is(broken(batchField.byteLength, second + 4), code);
  t.is(broken(batchField.count, 3), code);
  t.is(broken(first + 4, 0xffffffff), code);
  t.is(broken(first, 0xffff0000 + op.set), code);
  t.is(broken(first + 12 + 4, 20), code, 'the last value of a batch ends in the next batch');
  t.is(broken(second + batchHeaderBytes + 8, 1_000), code);
  for (let end = 1; end < good.length; end++) {
    if (end === second) continue;
    t.is(
      codeOf(() => checkPayload(rangeOf(good.subarray(0, end)))),
      code,
    );
    t.is(
      codeOf(() => checkPayload({ bytes: good, start: 0, end })),
      code,
    );
  }
});

test('nextBatch() rejects an invalid batch length before any command is read', (t) => {
  const headed = (byteLength: number, end: number): string | undefined => {
    const bytes = Buffer.alloc(128);
    bytes.writeUInt32LE(byteLength, batchField.byteLength);
    const reader = new BatchReader();
    return codeOf(() => {
      reader.reset({ bytes, start: 0, end });
      reader.nextBatch();
    });
  };
  const code = 'RAFT_BROKEN_INVARIANT';

  t.is(headed(40, 40), undefined);
  t.is(headed(0, 40), code, 'a walk over batches of no length would never end');
  t.is(headed(32, 40), code);
  t.is(headed(44, 48), code);
  t.is(headed(64, 48), code);
  t.is(headed(40, 129), code);
});

test('a command whose arguments start beyond the end of the buffer is an error', (t) => {
  const bytes = Buffer.alloc(48);
  bytes.writeUInt32LE(48, batchField.byteLength);
  bytes.writeUInt32LE(1, batchField.count);
  bytes.writeUInt16LE(op.cas | (commandFlag.hasArguments << 8), batchHeaderBytes);

  t.is(
    codeOf(() => checkPayload(rangeOf(bytes))),
    'RAFT_BROKEN_INVARIANT',
  );
});

test('an invalid client id or serial number, such as NaN, is an error (pitfall 44)', (t) => {
  const bad = [Number.NaN, -1, 0.5, 2 ** 53, Number.POSITIVE_INFINITY];
  const check = (stamp: object): string | undefined =>
    codeOf(() => checkPayload(payloadOf([{ ...stamp, commands: [get('k')] }])));

  for (const number of bad) {
    t.is(check({ clientId: number, firstSerial: 1 }), 'RAFT_BROKEN_INVARIANT');
    t.is(check({ clientId: 1, firstSerial: number }), 'RAFT_BROKEN_INVARIANT');
    t.is(check({ clientId: 1, firstSerial: 1, lowestSerial: number }), 'RAFT_BROKEN_INVARIANT');
  }
  t.is(check({ clientId: 1, firstSerial: 0 }), 'RAFT_BROKEN_INVARIANT');
  t.is(check({ clientId: 1, firstSerial: 2 ** 53 - 1 }), 'RAFT_BROKEN_INVARIANT');
  t.is(check({ clientId: 2 ** 40, firstSerial: 2 ** 52, lowestSerial: 0 }), undefined);
});

test('a randomly corrupted payload either throws or decodes, but is never read past its end', async (t) => {
  const good = payloadOf([{ clientId: 1, firstSerial: 1, commands: [set('abc', 'x'), get('b')] }]);
  const property = fc.property(fc.nat({ max: good.end - 1 }), fc.nat({ max: 255 }), (at, byte) => {
    const bytes = Buffer.from(good.bytes.subarray(0, good.end));
    bytes[at] = byte;
    const reader = new BatchReader();
    reader.reset({ bytes, start: 0, end: bytes.length });
    const code = codeOf(() => {
      while (reader.nextBatch()) {
        while (reader.nextCommand()) assert(reader.argumentsEnd <= bytes.length);
      }
    });
    assert(code === undefined || code === 'RAFT_BROKEN_INVARIANT');
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 2_000 }));
});
