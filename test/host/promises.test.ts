/**
 * Tests that balsa works if a library replaces the global `Promise`, and that a transaction fails
 * safely if the promise for its commit misbehaves. These tests use imitations, while `runtimes/`
 * uses the real libraries.
 */
import test from 'ava';
import { connect, createCluster } from '../../src/index.ts';
import { runProgram } from './program.ts';

test('transactions and queues give the same results with a replaced global Promise @slow', async (t) => {
  t.deepEqual(JSON.parse(await runProgram('other-promise', [])), {
    runs: 1,
    nested: 'RAFT_INVALID_OPTION',
    added: 1_500,
    started: 1,
    answer: 'awaited',
  });
});

const oddAnswers = {
  'resolves without a result': (commit) => commit.then(() => ({})),
  'cannot be awaited': (commit) => Object.defineProperty(commit, 'then', { value: () => ({}) }),
};

for (const [what, spoil] of Object.entries(oddAnswers)) {
  test(`a transaction whose commit ${what} fails with RAFT_BROKEN_INVARIANT, and is not retried`, async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    await using store = await connect(await cluster.port());
    const write = store.write.bind(store);
    store.write = (...args) => spoil(write(...args));
    let runs = 0;

    const error = await t.throwsAsync(
      store.transaction((tx) => {
        runs += 1;
        if (runs === 1) tx.increment('paid', 10);
      }),
    );

    store.write = write;
    t.like(error, { code: 'RAFT_BROKEN_INVARIANT', details: { outcome: 'unknown' } });
    t.deepEqual([runs, await store.increment('paid', 1)], [1, 11]);
  });
}
