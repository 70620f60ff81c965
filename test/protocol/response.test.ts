/**
 * Tests the binary encoding of a node's response to a batch, which is a group of commands that a
 * client sends in one request. The response has one outcome per command: a status code and an
 * optional value.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import type { ByteRange } from '../../src/protocol/bytes.ts';
import { type Outcome, outcome, outcomeName } from '../../src/protocol/outcome.ts';
import { numbersAsBytes, ResponseReader, ResponseWriter } from '../../src/protocol/response.ts';

interface Given {
  readonly code: Outcome;
  readonly value?: string;
}

function write(
  writer: ResponseWriter,
  given: readonly Given[],
  index = 5,
  revision = 3,
): ByteRange {
  writer.begin();
  for (const { code, value } of given) {
    if (value === undefined) writer.push(code);
    else writer.push(code, Buffer.from(`<${value}>`), 1, Buffer.byteLength(value) + 1);
  }
  return writer.finish(index, revision);
}

function read(response: ByteRange): Given[] {
  const reader = new ResponseReader();
  reader.reset(response);
  const found: Given[] = [];
  while (reader.next()) {
    const { outcome: code, bytes, hasValue, valueStart, valueEnd } = reader;
    found.push(hasValue ? { code, value: bytes.toString('utf8', valueStart, valueEnd) } : { code });
  }
  return found;
}

const given: fc.Arbitrary<Given[]> = fc.array(
  fc.record(
    { code: fc.constantFrom(outcome.ok, outcome.ok, outcome.absent), value: fc.string() },
    { requiredKeys: ['code'], noNullPrototype: true },
  ),
  { maxLength: 20 },
);

test('arbitrary outcomes are decoded as they were encoded, even when the writer is reused', async (t) => {
  const writer = new ResponseWriter();
  const place = fc.maxSafeNat();
  const property = fc.property(given, place, place, (outcomes, index, revision) => {
    const response = write(writer, outcomes, index, revision);

    const reader = new ResponseReader();
    reader.reset(response);
    assert.deepStrictEqual(read(response), outcomes);
    assert.equal(reader.count, outcomes.length);
    assert.deepStrictEqual([reader.index, reader.revision], [index, revision]);
    assert.equal((response.end - response.start) % 8, 0);
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 1_000 }));
});

test('the response to a thousand successful sets takes 24 bytes', (t) => {
  const sets = Array.from({ length: 1000 }, () => ({ code: outcome.ok }));

  const response = write(new ResponseWriter(), sets);

  const reader = new ResponseReader();
  reader.reset(response);
  t.is(response.end - response.start, 24);
  t.true(reader.isPlain);
  t.is(read(response).length, 1000);
});

test('number() reads the numbers in an outcome by their position', (t) => {
  const writer = new ResponseWriter();
  writer.begin();
  writer.push(outcome.registered, numbersAsBytes(7, 2 ** 40));
  const reader = new ResponseReader();

  reader.reset(writer.finish(1, 1));
  reader.next();

  t.deepEqual([reader.number(), reader.number(1)], [7, 2 ** 40]);
});

test('a response of exactly the maximum length is allowed, but adding to it throws RAFT_VALUE_TOO_LARGE', (t) => {
  const writer = new ResponseWriter(2 ** 13);
  writer.begin();
  writer.push(outcome.ok, Buffer.alloc(2 ** 13 - 32));
  t.is(writer.byteLength, 2 ** 13);

  t.throws(() => writer.push(outcome.done), { code: 'RAFT_VALUE_TOO_LARGE' });
});

test('a response above the maximum length throws RAFT_VALUE_TOO_LARGE, and the writer remains usable', (t) => {
  const writer = new ResponseWriter(2 ** 13);

  t.throws(() => write(writer, [{ code: outcome.ok, value: 'x'.repeat(2 ** 14) }]), {
    code: 'RAFT_VALUE_TOO_LARGE',
  });

  const short = [{ code: outcome.ok, value: 'x'.repeat(2 ** 12) }];
  t.deepEqual(read(write(writer, short)), short);
});

test('reading a truncated response throws RAFT_BROKEN_INVARIANT, and a corrupted one throws no other error', (t) => {
  const response = write(new ResponseWriter(), [{ code: outcome.done, value: 'abc' }]);
  const bytes = Buffer.from(response.bytes.subarray(response.start, response.end));

  for (let at = 0; at < bytes.length; at += 4) {
    const damaged = Buffer.from(bytes);
    damaged.writeUInt32LE(0x7fff_fff8, at);
    try {
      read({ bytes: damaged, start: 0, end: damaged.length });
    } catch (error) {
      t.true(isRaftError(error, 'RAFT_BROKEN_INVARIANT'));
    }
    t.throws(() => read({ bytes, start: 0, end: at }), { code: 'RAFT_BROKEN_INVARIANT' });
  }
});

test('outcomeName() returns a readable name for known and unknown outcome codes', (t) => {
  t.is(outcomeName(outcome.respondedLongAgo), 'responded-long-ago');
  t.is(outcomeName(99 as Outcome), 'outcome-99');
});
