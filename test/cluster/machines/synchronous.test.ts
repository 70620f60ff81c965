/**
 * Tests that a state machine's factory, `createStateMachine()`, and its methods must be
 * synchronous, although its module may use top-level await. An async function is rejected when the
 * module is loaded. An ordinary function that returns a promise fails when it is called.
 */
import test from 'ava';
import { createCluster, onceRange, openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';

/** Returns a module for a summing state machine, whose methods or factory can be replaced. */
function sumWith(methods = '', factory = 'create'): URL {
  const source = `const zero = await Promise.resolve(0);
    const late = () => Promise.reject(new Error('late'));
    const create = (sum = zero) => ({
      version: 1,
      apply: (more) => (sum += more),
      query: () => sum,
      snapshot: () => Buffer.from(String(sum)),
      restore: (bytes) => (sum = Number(String(bytes))),
      ${methods}
    });
    export const createStateMachine = ${factory};`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}

const open = (stateMachine, more = {}) =>
  createCluster({ stateMachine, size: 1, threads: 0, requestTimeoutMs: 60_000, ...more });
const naming = (name) => ({
  code: 'RAFT_MACHINE_FAILED',
  message: new RegExp(`${name}\\(\\) must be synchronous`),
});

const rejectedAtLoad = [
  ['createStateMachine', sumWith('', 'late')],
  ['restore', sumWith('async restore() {}')],
  ['createStateMachine', sumWith('', 'async () => create()')],
  ['apply', sumWith('apply: async () => {}')],
  ['query', sumWith('async query() {}')],
  ['snapshot', sumWith('async snapshot() {}')],
  ['snapshot', sumWith('async *snapshot() {}')],
];

test('an async factory or method is rejected when the cluster starts', async (t) => {
  for (const [name, url] of rejectedAtLoad) await t.throwsAsync(open(url), naming(name));
});

test('an async factory or method is rejected when joining a shared store @slow', async (t) => {
  const directory = directoryOf(t);
  const join = (stateMachine) => openStore(directory, { shared: true, size: 1, stateMachine });
  await using _host = await join(sumWith());

  for (const [name, url] of rejectedAtLoad.slice(0, 2))
    await t.throwsAsync(join(url), naming(name));
});

test('if apply() or query() returns a promise or thenable, the call fails with RAFT_MACHINE_FAILED', async (t) => {
  for (const code of ['late', '() => new (class { then() {} })()']) {
    await using cluster = await open(sumWith(`apply: ${code}, query: ${code}`));

    for (const once of [undefined, 'key', 'key']) {
      const { details } = await t.throwsAsync(cluster.submit(1, once && { once }), naming('apply'));
      t.is(details.outcome, 'unknown');
    }
    await t.throwsAsync(cluster.query(1), naming('query'));
    t.is(await cluster.count(onceRange), 1);
  }
});

test('if restore() returns a promise, the cluster fails to start, and its data stays intact', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await open(sumWith(), { dataDir });
    await cluster.submit(100);
  }

  await t.throwsAsync(open(sumWith('restore: late'), { dataDir }), naming('restore'));

  await using cluster = await open(sumWith(), { dataDir });
  t.like(await cluster.submit(1), { result: 101 });
});

test('if snapshot() returns a promise, exportSnapshot() fails with RAFT_MACHINE_FAILED instead of timing out', async (t) => {
  for (const size of [1, 3]) {
    await using cluster = await open(sumWith('snapshot: late'), { size });
    const file = `${directoryOf(t)}/export.balsa`;

    await t.throwsAsync(cluster.exportSnapshot(file, { timeoutMs: 20_000 }), naming('snapshot'));
  }
});
