/**
 * Tests reading ranges in descending order, on a model of etcd that counts the entries that it has
 * to load.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { systemClock } from '../../src/base/time/clock.ts';
import type { Connection } from '../../src/etcd/connection/connection.ts';
import type { EtcdSpan } from '../../src/etcd/key-space.ts';
import { etcdLimits } from '../../src/etcd/limits.ts';
import { ReverseReader } from '../../src/etcd/reads/reverse-reader.ts';

const call = { timeoutMs: 1_000, signal: undefined, node: undefined };
type Request = EtcdSpan & { readonly limit: number; readonly sortOrder?: number };

/** Reads all keys, which are given as Latin-1, in pages of `limit`. */
async function readBackwards(given: readonly string[], limit: number) {
  const keys = [...new Set(given)].sort();
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
  const positionOf = (bytes: Uint8Array): number => {
    const wanted = text(bytes);
    let [low, high] = [0, keys.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((keys[middle] ?? '') < wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  const cost = { loaded: 0, requests: 0 };
  const range = async (_: string, request: Request) => {
    const all = keys.slice(positionOf(request.key), positionOf(request.rangeEnd));
    cost.requests += 1;
    cost.loaded += request.sortOrder ? all.length : Math.min(all.length, request.limit);
    const page = (request.sortOrder ? all.reverse() : all).slice(0, request.limit);
    const kvs = page.map((key) => ({ key: Buffer.from(key, 'latin1') }));
    return { header: { revision: 5 }, kvs, count: all.length, more: all.length > page.length };
  };
  const connection = {
    clock: systemClock,
    limits: etcdLimits,
    remainderOf: () => () => call,
    call: range,
  };
  const reader = new ReverseReader(connection as unknown as Connection);
  const read: string[] = [];
  for (let rangeEnd: Uint8Array | undefined = Buffer.alloc(20, 0xff); rangeEnd;) {
    const { kvs, more } = await reader.read({ key: Buffer.of(0), rangeEnd, limit }, call, limit);
    read.push(...kvs.map(({ key }) => text(key)));
    rangeEnd = more ? kvs.at(-1)?.key : undefined;
  }
  return { read, expected: keys.toReversed(), ...cost };
}

test('a reverse scan returns every key once and in descending order, for arbitrary key bytes @slow', async (t) => {
  const unit = fc.constantFrom('\0', '\x01', 'a', 'b', '\xfe', '\xff');
  const keys = fc.array(fc.string({ unit, minLength: 1, maxLength: 6 }), { size: 'medium' });

  const property = fc.property(keys, fc.integer({ min: 1, max: 5 }), async (given, limit) => {
    const { read, expected } = await readBackwards(given, limit);
    t.deepEqual(read, expected);
  });

  await fc.assert(property, { seed: 1, numRuns: 200 });
});

const count = 50_000;

for (const [shape, keyAt] of Object.entries<(at: number) => string>({
  numbers: (at) => `k${at}`,
  hashes: (at) => Buffer.from(Uint32Array.of(at * 2_654_435_761).buffer).toString('latin1'),
  'a long prefix': (at) => `${'tenant/'.repeat(30)}${String(at).padStart(12, '0')}`,
})) {
  test(`a reverse scan makes etcd load each entry only a few times, not once per page: ${shape}`, async (t) => {
    const keys = Array.from({ length: count }, (_, at) => keyAt(at));

    const { read, expected, loaded, requests } = await readBackwards(keys, 1_000);

    t.is(read.join(), expected.join());
    t.true(loaded < 4 * count, `${loaded}`);
    t.true(requests < count / 50, `${requests}`);
  });
}
