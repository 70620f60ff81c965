/**
 * Tests that the methods of the objects that `simulate()` and benchmarks pass to user code still
 * work after being destructured.
 */
import test from 'ava';
import { methodTable } from '../../../src/api/method-table.ts';
import { Prng } from '../../../src/base/prng.ts';
import { createCluster } from '../../../src/index.ts';
import { customCallOf } from '../../../src/lab/load/custom-workload.ts';
import { virtually } from '../../features/queue/helpers.ts';
import { callDestructured, membersOf, storeCalls } from '../../support/destructuring.ts';

const stateMachine = new URL('../../cluster/fixtures/echo-machine.ts', import.meta.url);
const ofClient = [...Object.keys(methodTable), ...membersOf('balsa Client')];

test.serial('every method of the store that sim.run() provides can be destructured', (t) =>
  virtually(
    ({ sim }) => sim.run('a', (store) => callDestructured(t, store, ofClient, storeCalls)),
    { stateMachine },
  ),
);

test.serial('every method of a simulated transaction can be destructured', (t) =>
  virtually(({ store }) => {
    const members = membersOf('balsa Transaction', 'balsa Transaction');
    return store.transaction((tx) => callDestructured(t, tx, members, storeCalls));
  }),
);

test.serial('every method of sim can be destructured', (t) =>
  virtually(({ sim }) =>
    callDestructured(t, sim, Object.keys(sim), {
      ...{ run: ['a', ({ set }) => set('k', 1)], compact: [], sometimes: ['always', true] },
      ...{ skewClock: ['a', 1], loseReply: ['a'], endLeases: ['a'] },
      ...{ cutOff: ['a'], pause: ['a'], crash: ['a'] },
    }),
  ),
);

test.serial('every method of sim.cluster can be destructured', (t) =>
  virtually(
    ({ store }) =>
      callDestructured(t, store, [...ofClient, ...membersOf('balsa/test SimCluster')], {
        ...{ waitForLeader: [], status: [], addNode: ['n4', { learner: true }] },
        ...{ promoteNode: ['n4'], replaceNode: ['n4', { name: 'n5' }], removeNode: ['n5'] },
        ...{ pause: ['n1'], resume: ['n1'], crash: ['n1'], restart: ['n1'] },
        ...{ isolate: ['n1'], partition: [{ kind: 'isolate', nodes: 'n1' }] },
        ...{ link: [{ lossRate: 0.1 }], rule: [{ effect: { kind: 'drop' } }], heal: [] },
        ...storeCalls,
      }),
    { stateMachine },
  ),
);

test.serial('every method of a job can be destructured', (t) =>
  virtually(async ({ queue }) => {
    const members = membersOf('balsa/queue Job');
    const calls = { progress: [1], snooze: [1], finish: [({ set }) => set('k', 1)] };
    // One attempt may call only one of these two.
    const omitted = ['finish', 'snooze'];
    await using _ = queue.work((job) => {
      const name = omitted.shift();
      return callDestructured(
        t,
        job,
        members.filter((member) => member !== name),
        calls,
      );
    });

    const { id } = await queue.add(1, { keepMs: 60_000 });
    await queue.result(id, { timeoutMs: 60_000 });

    t.deepEqual(omitted, []);
  }),
);

test.serial('both arguments of a benchmark workload can be destructured', async (t) => {
  await using cluster = await createCluster({ threads: 0, size: 1, stateMachine });
  const workload = async (store, draw) => {
    await callDestructured(t, draw, Object.keys(draw), { random: [] });
    await callDestructured(t, store, ofClient, storeCalls);
  };

  const call = customCallOf(workload, { store: cluster.client, prng: new Prng(1), loadId: 1 });

  await call('k', new Uint8Array(1), false);
});
