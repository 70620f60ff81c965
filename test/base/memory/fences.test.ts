/** No x64 shows a missing fence. So these tests look at the order of the atomic calls. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import * as fences from '../../../src/base/memory/fences.js';

/** The names of the atomic calls that `act` makes, in their order. */
function callsOf(act: () => unknown): string[] {
  const calls: string[] = [];
  const real = Object.entries(Object.getOwnPropertyDescriptors(Atomics));
  for (const [name, { value }] of real) {
    Atomics[name] = (...args: unknown[]) => calls.push(name) && value(...args);
  }
  try {
    act();
  } finally {
    for (const [name, { value }] of real) Atomics[name] = value;
  }
  return calls;
}

test('each fence is a change that a load follows', (t) => {
  const words = new Int32Array(new SharedArrayBuffer(4));

  const orders = Object.entries(fences).map(([name, one]) => [
    name,
    callsOf(() => one(words, 0, 1)),
  ]);

  t.deepEqual(Object.fromEntries(orders), {
    addFenced: ['add', 'load'],
    advanceSequence: ['add', 'load'],
    exchangeFenced: ['exchange', 'load'],
    fence: ['exchange', 'load'],
    isSequenceUnchanged: ['exchange', 'load', 'load'],
    orFenced: ['or', 'load'],
  });
});

test('a seqlock reader detects that the writer has moved on', (t) => {
  const words = new Int32Array(new SharedArrayBuffer(4));
  t.true(fences.isSequenceUnchanged(words, 0, 0));

  fences.advanceSequence(words, 0);

  t.false(fences.isSequenceUnchanged(words, 0, 0));
});

test('no other file takes a change of a word for a fence', (t) => {
  const names = readdirSync('src', { recursive: true, encoding: 'utf8' });
  const changes = /Atomics\.(?:exchange|add|sub|or|and|xor)\(/;

  const users = names.filter(
    (name) => name.endsWith('.ts') && changes.test(readFileSync(join('src', name), 'utf8')),
  );

  t.deepEqual(users, [join('base', 'memory', 'fences.ts')]);
});
