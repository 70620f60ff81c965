/**
 * Tests how `simulate()` extracts the keys, values and options from a store call, and how it copies
 * the arguments of a call that it delays.
 */
import test from 'ava';
import { codecs } from '../../../src/api/codec.ts';
import { writtenKeys } from '../../../src/lab/test/calls/call.ts';
import { argumentOf, valuesOf } from '../../../src/lab/test/calls/call-table.ts';
import { copyArguments } from '../../../src/lab/test/calls/held-calls.ts';

const call = (method: string, ...args: unknown[]) => ({ method, args });

test("writtenKeys() lists the keys of a write, or returns 'all' for a range, an iterator or a transaction", (t) => {
  const steps = [call('check', { key: 'x' }), call('set', 'a', 1), call('increment', 'b')];

  t.deepEqual(writtenKeys({ ...call('commit'), steps }), ['a', 'b']);
  t.deepEqual(writtenKeys(call('setMany', new Map([['a', 1]]))), ['a']);
  t.deepEqual(writtenKeys(call('deleteMany', new Set(['a', 'b']))), ['a', 'b']);
  t.deepEqual(writtenKeys(call('breakLock', 'a')), []);
  t.deepEqual(writtenKeys(call('getMany', ['a'])), []);
  t.is(writtenKeys(call('delete', { prefix: 'a' })), 'all');
  t.is(writtenKeys(call('deleteMany', ['a'].values())), 'all');
  t.is(writtenKeys({ ...call('transaction', () => {}), steps }), 'all');
});

test('valuesOf() returns the values that set, cas and setMany write, and none for increment', (t) => {
  t.deepEqual(valuesOf(call('set', 'a', 1)), [1]);
  t.deepEqual(valuesOf(call('cas', 'a', 1, 2)), [2]);
  t.deepEqual(valuesOf(call('setMany', Object.entries({ a: 1, b: 2 }))), [1, 2]);
  t.deepEqual(valuesOf(call('increment', 'a', 5)), []);
});

test('a state machine command is not mistaken for the options of submit()', (t) => {
  const options = { timeoutMs: 5 };

  t.is(argumentOf(call('submit', 'jobs', options), 'options'), undefined);
  t.is(argumentOf(call('submit', 'jobs', 1, options), 'options'), options);
});

test('copyArguments() protects a delayed call from later changes to its keys and values', (t) => {
  const [keys, value] = [new Set(['a']), { n: 1 }];

  const copies = [call('deleteMany', keys), call('setMany', [['a', value]])].map((held) =>
    copyArguments(held, codecs.balsa),
  );
  keys.add('b');
  value.n = 2;

  t.deepEqual(copies, [[['a']], [[['a', { n: 1 }]]]]);
});

test("copyArguments() also copies a range's bytes, an idempotency fingerprint and a list of locks", (t) => {
  const lock = { name: 'l' };
  const newArguments = () => [
    { prefix: Uint8Array.of(1) },
    { lock: [lock], once: { key: 'k', fingerprint: { ids: [1] } } },
  ];
  const [range, options] = newArguments();

  const copies = copyArguments(call('delete', range, options), codecs.json);
  range.prefix.fill(2);
  options.lock.pop();
  options.once.fingerprint.ids.pop();

  t.deepEqual(copies, newArguments());
  t.is(copies[1].lock[0], lock);
});
