/** Tests the delay distributions and the `content` filter of network faults on a running cluster. */
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { createCluster, type Distribution } from '../../../src/index.ts';
import type { Message } from '../../../src/raft/index.ts';

test.serial(
  'with each kind of delay distribution, a write takes at least minMs in each direction',
  async (t) => {
    await using cluster = await createCluster({ threads: 0 });
    const delays: readonly Distribution[] = [
      { kind: 'uniform', minMs: 10, maxMs: 11 },
      { kind: 'exponential', minMs: 10, meanMs: 11 },
      { kind: 'pareto', minMs: 10, shape: 30 },
    ];

    for (const delayMs of delays) {
      using _slow = cluster.link({ delayMs });
      const beganMs = performance.now();
      await cluster.set('a', 1);
      t.true(performance.now() - beganMs >= 19, `${delayMs.kind}: there and back`);
    }
  },
);

test.serial(
  'the content filter selects messages by their fields, or with a function @slow',
  async (t) => {
    await using cluster = await createCluster();
    const leader = await cluster.waitForLeader();
    const [one, other] = cluster.nodes.filter((id) => id !== leader) as [string, string];
    const kinds = new Set<string>();
    const look = (message: unknown): boolean => !kinds.add((message as Message).kind);
    using _held = cluster.rule({ effect: { kind: 'hold' }, content: { to: one }, seed: 'any' });
    using _none = cluster.link({ lossRate: 1, content: look });

    const { index } = await cluster.set('a', 1);
    await cluster.waitForApplied(index, { nodes: [other] });

    t.deepEqual([...new Set(cluster.held().map(({ destination }) => destination))], [one]);
    t.true(kinds.has('append-entries') && kinds.has('append-entries-response'));
  },
);

test.serial(
  'an error in a content function surfaces as an uncaught exception, and the cluster keeps working',
  async (t) => {
    await using cluster = await createCluster({ threads: 0 });
    const errors: unknown[] = [];
    process.setUncaughtExceptionCaptureCallback((error) => errors.push(error));
    t.teardown(() => process.setUncaughtExceptionCaptureCallback(null));
    const failures = [new Error('mine')];
    const content = (): boolean => {
      for (const failure of failures.splice(0)) throw failure;
      return false;
    };
    cluster.rule({ effect: { kind: 'drop' }, content });

    await cluster.set('a', 1);

    await setImmediate();
    t.like(errors, [{ message: 'mine' }]);
  },
);
