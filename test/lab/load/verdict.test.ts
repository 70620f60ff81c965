/** Tests `verifyRun()`, which checks after a benchmark that all nodes have the same data. */
import test from 'ava';
import { RaftError } from '../../../src/base/errors.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { verifyRun } from '../../../src/lab/load/verdict.ts';

test('nodes that need a minute to hash the data of a large store are not reported as having different data', async (t) => {
  const waitForConverged = async ({ timeoutMs = 10_000 }) => {
    if (timeoutMs < 60_000) throw new RaftError('RAFT_TIMEOUT', 'gave up');
  };

  const verdict = await verifyRun(
    { waitForConverged } as unknown as Cluster,
    [],
    AbortSignal.any([]),
  );

  t.like(verdict, { digestsEqual: true, problem: undefined });
});
