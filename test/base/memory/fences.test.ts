/**
 * Tests the memory fences for shared memory. A missing fence has no visible effect on x64, so these
 * tests check the order of the `Atomics` calls instead.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import * as fences from '../../../src/base/memory/fences.ts';

/** Returns the names of the `Atomics` methods that `act` calls, in order. */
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

test('each fence consists of an atomic read-modify-write followed by an atomic load', (t) => {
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

test('a seqlock reader detects that the writer has advanced the sequence number', (t) => {
  const words = new Int32Array(new SharedArrayBuffer(4));
  t.true(fences.isSequenceUnchanged(words, 0, 0));

  fences.advanceSequence(words, 0);

  t.false(fences.isSequenceUnchanged(words, 0, 0));
});

test('no source file except fences.ts calls Atomics.exchange, add, sub, or, and, or xor', (t) => {
  const names = readdirSync('src', { recursive: true, encoding: 'utf8' });
  const changes = /Atomics\.(?:exchange|add|sub|or|and|xor)\(/;

  const users = names.filter(
    (name) => name.endsWith('.ts') && changes.test(readFileSync(join('src', name), 'utf8')),
  );

  t.deepEqual(users, [join('base', 'memory', 'fences.ts')]);
});
