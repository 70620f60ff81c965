/**
 * Tests the seat-selling example of docs/etcd/README.md on the embedded store and on a real etcd.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { reserve, seats } from '../../examples/seats.ts';
import { openStore } from '../../src/index.ts';
import { etcdOfFile, soakWithEtcd, urlOf } from './members.ts';

const program = fileURLToPath(new URL('../../examples/sell-seats.js', import.meta.url));
const etcd = etcdOfFile();

const guests = Array.from({ length: seats.length + 2 }, (_, at) => `guest ${at}`);

test.serial('concurrent reservations sell each seat exactly once @slow', async (t) => {
  await using store = await openStore();

  const sold = await Promise.all(guests.map((guest) => reserve(store, guest)));

  t.is(sold.filter((seat) => seat === undefined).length, 2);
  t.is(new Set(sold).size, seats.length + 1);
});

async function sell(names: readonly string[], url?: string): Promise<string[]> {
  const env = url === undefined ? process.env : { ...process.env, STORE_URL: url };
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...names], { env });
  return stdout.trim().split('\n');
}

test.serial(
  'without STORE_URL, the example keeps its data in memory, so each run starts with no seats sold @slow',
  async (t) => {
    t.deepEqual(await sell(['ann', 'bob']), ['ann: seat/1', 'bob: seat/2']);
    t.deepEqual(await sell(['cid']), ['cid: seat/1']);
  },
);

soakWithEtcd(
  'on a real etcd, three concurrent processes sell each seat exactly once',
  async (t) => {
    const url = urlOf(await etcd());

    const lines = await Promise.all(
      [0, 1, 2].map((part) => sell(guests.slice(4 * part, 4 * part + 4), url)),
    );

    const sold = lines.flat().map((line) => line.split(': ')[1]);
    t.is(sold.filter((seat) => seat === 'sold out').length, 2);
    t.is(new Set(sold).size, seats.length + 1);
  },
);
