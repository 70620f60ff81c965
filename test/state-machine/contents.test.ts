/**
 * Tests commands on states that are hard to reach through the API: a store at its maximum size, and
 * values stored by an earlier release.
 */
import test from 'ava';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { outcomeName } from '../../src/protocol/outcome.ts';
import { EncodedValue } from '../../src/protocol/value.ts';
import { storeBounds } from '../../src/state-machine/bounds.ts';
import { changeKey, problemWith } from '../../src/state-machine/commands/key-commands.ts';
import { Contents } from '../../src/state-machine/contents.ts';
import { Pages, reserveStoreMemory } from '../../src/state-machine/memory/memory.ts';
import { StoreTime } from '../../src/state-machine/store-time.ts';
import { type Command, del, payloadOf, set } from '../protocol/batches.ts';

function attemptOn(contents: Contents): (command: Command) => string {
  const reader = new BatchReader();
  return (command) => {
    reader.reset(payloadOf([{ commands: [command] }]));
    reader.nextBatch();
    reader.nextCommand();
    const problem = problemWith(contents, reader);
    return outcomeName(problem ?? changeKey(contents, reader, new StoreTime()));
  };
}

test('a store at the maximum size of 1.75 GiB accepts only writes that do not make it larger', (t) => {
  const contents = new Contents(new Pages(reserveStoreMemory()), 10, storeBounds);
  const attempt = attemptOn(contents);
  t.is(attempt(set('a', 'text')), 'ok');

  contents.records.byteLength = 7 * 2 ** 28 - 2;

  t.is(attempt(set('b', 1)), 'full');
  t.is(attempt(set('a', 'longer')), 'full');
  t.is(attempt({ kind: 'cas', key: 'a', expected: 'text', value: 'longer' }), 'full');
  t.is(attempt(set('a', 'same')), 'ok');
  t.is(attempt({ kind: 'cas', key: 'a', expected: 'same', value: undefined }), 'ok');
  t.is(attempt(set('b', 1)), 'ok', 'there is room again');
  t.is(attempt(del('b')), 'ok');
});

test("cas matches a value in an earlier release's encoding, unless the command compares raw bytes", (t) => {
  const contents = new Contents(new Pages(reserveStoreMemory()), 10, storeBounds);
  const attempt = attemptOn(contents);
  const encoded = (hex: string): EncodedValue => new EncodedValue(Buffer.from(hex, 'hex'));
  const cas = (expected: unknown): Command => ({ kind: 'cas', key: 'a', expected, value: 1 });
  attempt(set('a', encoded('06ff0f3b22016149023a02')));

  t.is(attempt(cas(new Map([['a', 2]]))), 'mismatch');
  t.is(attempt(cas(encoded('070f010801610402'))), 'mismatch', 'another codec, or an old log');
  t.is(attempt(cas(new Map([['a', 1]]))), 'ok');
});
