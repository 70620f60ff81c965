/**
 * Tests compatibility with data format 7, which release 0.7.0 wrote. A stored value begins with a
 * tag that names its encoding, and format 8 added new tags. They must change neither the stored form
 * of balsa's own records nor how a format 7 log is replayed.
 */

import test from 'ava';
import { codecs } from '../../src/api/codec.ts';
import { BalsaLevel } from '../../src/features/adapters/level/index.ts';
import { frameToValue } from '../../src/features/adapters/socket-io/keys.ts';
import { itemOf } from '../../src/features/adapters/unstorage/items.ts';
import { openCache } from '../../src/features/cache/index.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { onceRange, openStore } from '../../src/index.ts';
import { isFormat8Tag } from '../../src/protocol/encoding/tags.ts';
import { recordIn } from '../../src/protocol/once-record.ts';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, set } from '../protocol/batches.ts';
import { allEntries } from '../support/whole-store.ts';

const bytes = Buffer.of(0xff, 0);
const plain = Uint8Array.of(0xff, 0);
const isNew = (value: unknown): boolean => isFormat8Tag(codecs.balsa.encode(value)[0]);

test('the internal records of the cache, queue, adapters and idempotency keys use no format 8 tag', async (t) => {
  await using store = await openStore({ threads: 0, size: 1 });
  const cache = openCache(store, 'c', { bytesMax: 2 ** 24 });
  await cache.set('small', bytes);
  await cache.set('chunks', Buffer.alloc(2 ** 20));
  await openQueue(store, 'q').add({ id: 1 });
  await new BalsaLevel(store, { namespace: 'default', valueEncoding: 'buffer' }).put('k', bytes);
  await store.set('a', 1, { once: 'set' });
  await store.increment('a', 1, { once: { key: 'increment', fingerprint: bytes } });
  await store.cas('a', 0, 1, { once: 'failure' });
  await store.transaction(() => 1, { once: { key: 'transaction', fingerprint: null } });

  for await (const { key, value } of allEntries(store)) t.false(isNew(value), key);
  t.is(await store.count(onceRange), 4);
  for await (const { value } of store.entries(onceRange)) {
    t.false(isNew(value) || isNew(recordIn(value)));
  }
  t.false(isNew(frameToValue(bytes, 'balsa')));
  t.false(isNew(itemOf({ value: bytes, ttlMs: Infinity })));
});

test('format 7 log entries replay with the results that they had in that release', (t) => {
  const results = [bytes, Object.defineProperty({ a: 1 }, 'toJSON', { value: () => 0 })];
  const machine = { apply: (at: number) => results[at], snapshot: () => bytes };
  const commands = [
    ...[0, 1].map((value) => ({ kind: 'command', key: '', value })),
    set('a', bytes),
    { kind: 'cas', key: 'a', expected: plain, value: 1 },
  ];

  const [old, current] = [7, 8].map((rules) => {
    const state = new StateMachine({}, { machines: new Map([['', new MachineHost(machine)]]) });
    apply(state, 1, {
      commands: [{ ...clock('run'), value: { rules, machines: [['', '', '']] } }],
    });
    return apply(state, 2, { commands });
  });

  t.like(old, [
    { result: plain },
    { result: { a: 1 } },
    { outcome: 'ok' },
    { outcome: 'mismatch' },
  ]);
  t.like(current, [
    { result: bytes },
    { outcome: 'result-lost' },
    { outcome: 'ok' },
    { outcome: 'ok' },
  ]);
  t.deepEqual(
    [old, current].map(([{ result }]) => Buffer.isBuffer(result)),
    [false, true],
  );
});
