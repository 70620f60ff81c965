/**
 * Tests `balsa bench transactions`, which compares balsa with lmdb and Redis, each in its own
 * process. A fake module stands in for lmdb.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { transactions } from '../../../benchmarks/transactions.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsa } from '../balsa.ts';
import { checkFigures } from './figures.ts';

const tiny = ['bench', 'transactions', ...transactions.tiny.split(' '), '--json'];

/** An environment without redis, whose lmdb is a Map with this `put`. It notes its options. */
function withLmdb(t: ExecutionContext, put: string) {
  const folder = directoryOf(t);
  const source = `exports.open = ({ path, ...options }) => {
    require('node:fs').appendFileSync(process.env.SEEN, JSON.stringify(options));
    const map = new Map();
    return { get: (key) => map.get(key), put: (key, value) => ${put}, transaction: async (body) => body() };
  };`;
  mkdirSync(join(folder, 'lmdb'));
  writeFileSync(join(folder, 'lmdb', 'index.js'), source);
  return { PATH: folder, NODE_PATH: folder, SEEN: join(folder, 'seen'), TMPDIR: directoryOf(t) };
}

test.serial(
  'lmdb transactions are compared with balsa on disk, and Redis is reported as not installed',
  async (t) => {
    const env = withLmdb(t, 'map.set(key, value)');

    const ended = await balsa(tiny, { env });

    checkFigures(t, transactions, ended);
    const { stores } = JSON.parse(ended.stdout);
    const named = (start: string) => stores.filter(({ name }) => name.startsWith(start));
    t.deepEqual(named('Redis'), [
      { name: 'Redis, without files (not installed)' },
      { name: 'Redis, `appendfsync always` (not installed)' },
    ]);
    t.is(named('balsa').filter(({ perSecond, guarantee }) => perSecond > 0 && guarantee).length, 4);
    for (const lmdb of named('lmdb')) {
      const ratios = { '1 node': lmdb.oneNodeRatio, '3 nodes': lmdb.threeNodesRatio };
      for (const [nodes, ratio] of Object.entries(ratios)) {
        const [{ perSecond }] = named(`balsa, ${nodes} on disk`);
        t.true(Math.abs(ratio - perSecond / lmdb.perSecond) <= 0.001, ended.stdout);
      }
    }
    t.is(readFileSync(env.SEEN, 'utf8'), '{"overlappingSync":false}{}');
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);

test.serial(
  'if a store loses a committed transaction, the benchmark names it and exits with code 1',
  async (t) => {
    const env = withLmdb(t, 'map.set(key, 0)');

    const ended = await balsa(tiny, { env });

    t.like(ended, { exitCode: 1, stdout: '' });
    t.regex(
      ended.stderr,
      /^balsa: lmdb, .*: The counters add up to 0, but [\d,]+ increments were committed\.\n$/,
    );
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);
