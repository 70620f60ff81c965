/**
 * Tests `isOneBatch()`, which checks that bytes from a client are exactly one well-formed batch of
 * commands. It must agree with the batch reader that nodes use to apply log entries. A batch's
 * header has the client's id and serial numbers, by which nodes recognize a retry. A "pitfall" is a
 * numbered category of bugs in docs/internals/mutation-tests.md.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { isOneBatch } from '../../src/protocol/batch-check.ts';
import { viewOf } from '../../src/protocol/bytes.ts';
import { batchField, batchHeaderBytes, commandFlag, op } from '../../src/protocol/command.ts';
import { type Command, checkPayload, get, payloadOf, register, set } from './batches.ts';

const commands: readonly Command[] = [
  set('key', 'value'),
  { kind: 'cas', key: 'k', expected: 'a', value: 'bc' },
  { kind: 'delete', key: 'odd', args: [5] },
  { kind: 'deleteSpan', key: 'a', end: 'b', args: [] },
  get('g'),
  register,
];

function batchOf(list: readonly Command[], clientId = 7): Buffer {
  const { bytes, end } = payloadOf([{ clientId, firstSerial: 1, lowestSerial: 1, commands: list }]);
  return Buffer.from(bytes.subarray(0, end));
}

/** Whether the batch reader, which nodes use to apply entries, parses `bytes` as one batch. */
function isReadable(bytes: Buffer): boolean {
  try {
    checkPayload({ bytes, start: 0, end: bytes.length });
    return bytes.length > 0 && bytes.readUInt32LE(batchField.byteLength) === bytes.length;
  } catch {
    return false;
  }
}

const accepts = (bytes: Buffer): boolean => isOneBatch(viewOf(bytes), 0, bytes.length);

test('a batch written by a client is accepted at a nonzero offset too, but only with its exact length', (t) => {
  const bytes = batchOf(commands);
  const memory = Buffer.concat([Buffer.alloc(16, 0xff), bytes, Buffer.alloc(16, 0xff)]);

  t.true(accepts(bytes));
  t.true(isOneBatch(viewOf(memory), 16, 16 + bytes.length));
  t.false(isOneBatch(viewOf(memory), 16, 8 + bytes.length));
  t.false(isOneBatch(viewOf(memory), 16, 24 + bytes.length));
  t.true(accepts(batchOf([])));
});

test('a randomly corrupted batch is accepted if and only if the batch reader can parse it @slow', async (t) => {
  const good = batchOf(commands);
  const words = fc.oneof(fc.nat({ max: 64 }), fc.integer({ min: 0, max: 0xffff_ffff }));
  const damage = fc.array(fc.tuple(fc.nat({ max: good.length / 4 - 1 }), words), { maxLength: 3 });
  let refused = 0;
  const property = fc.property(damage, fc.nat({ max: good.length }), (list, cut) => {
    const bytes = Buffer.from(list.length > 0 ? good : good.subarray(0, cut));
    for (const [at, word] of list) bytes.writeUInt32LE(word, 4 * at);
    if (!accepts(bytes)) refused += 1;
    assert.equal(accepts(bytes), isReadable(bytes));
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 5_000 }));
  t.true(refused > 500);
});

test('a client id or serial number that is not a nonnegative safe integer is rejected (pitfall 44)', (t) => {
  const bad = [Number.NaN, -1, 0.5, 2 ** 53, Number.POSITIVE_INFINITY];
  for (const field of ['clientId', 'firstSerial', 'lowestSerial'] as const) {
    for (const number of bad) {
      const bytes = batchOf(commands);
      bytes.writeDoubleLE(number, batchField[field]);
      t.false(accepts(bytes), `${field} ${number}`);
      t.false(isReadable(bytes));
    }
  }
});

test('a command with a length near 2^31 or 2^32, or with a truncated header, is rejected', (t) => {
  const bytes = batchOf([set('k', 'v'), set('l', 'w')]);
  for (const length of [0x7fff_fff0, 0x8000_0000, 0xffff_fff8, 0xffff_ffff]) {
    bytes.writeUInt32LE(length, batchHeaderBytes + 4);
    t.false(accepts(bytes));
  }
  const cut = Buffer.alloc(48);
  cut.writeUInt32LE(48, batchField.byteLength);
  cut.writeUInt32LE(1, batchField.count);
  cut.writeUInt16LE(op.cas | (commandFlag.hasArguments << 8), batchHeaderBytes);
  t.false(accepts(cut), 'a command with arguments that ends in its header');
});
