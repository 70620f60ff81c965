/**
 * Tests membership changes in the deterministic simulator, while other faults are injected. Each
 * seed generates one scenario of operations and faults. `balsa sim --changes` adds membership
 * changes to every scenario. A run's trace is the list of all its events. Shrinking a failed
 * scenario reduces it to a minimal one that still fails.
 */

import { Prng } from '../../../src/base/prng.ts';
import type { PlannedFault } from '../../../src/lab/faults/fault.ts';
import { recordScenario } from '../../../src/lab/sim/recording/recorded-run.ts';
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { shrinkScenario } from '../../../src/lab/sim/shrink.ts';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { base, writes } from '../../mutation/plan.ts';
import { hangMs } from '../../support/hang.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak, test } from '../../support/soak.ts';

const changing = (seed: number): Scenario => drawScenario(seed, { changes: true });
const changesOf = ({ faults }: Scenario) =>
  faults.flatMap(({ fault }) => (fault.kind === 'change' ? fault : []));

test('one in twelve ordinary seeds includes membership changes, and with --changes every seed does', (t) => {
  const seeds = Array.from({ length: 48 }, (_, place) => place + 1);
  const fields = seeds.flatMap((seed) => changesOf(changing(seed)).flatMap(Object.keys));

  t.deepEqual(
    seeds.filter((seed) => changesOf(drawScenario(seed)).length > 0),
    [9, 21, 33, 45],
  );
  t.true(seeds.every((seed) => changesOf(changing(seed)).length >= 3));
  t.deepEqual([...new Set(fields)].sort(), [
    ...['add', 'addLearners', 'demotes', 'isHasty', 'isLost'],
    ...['kind', 'nodes', 'promotes', 'size'],
  ]);
});

soak(
  'a scenario with membership changes produces the same trace whether or not it is recorded for the dashboard',
  async (t) => {
    const { violation, digest, counts, history } = await runScenario(changing(1));
    const recorded = await recordScenario(1, JSON.parse(JSON.stringify(changing(1))));
    const seen = recorded.recording.events.flatMap((event) =>
      event.kind === 'node' ? event.id : [],
    );

    t.is(violation, undefined);
    t.true(counts.reached['change committed'] > 0);
    t.is(recorded.digest, digest);
    // Otherwise the checker would take a read and the write before it as concurrent.
    t.is(
      new Set(history.map(({ time }) => time)).size,
      history.length,
      'no two events have one time',
    );
    t.true(seen.includes(`n${changing(1).nodes + 1}`));
  },
);

soak(
  'scenarios with membership changes violate no invariant, and together cover rollbacks, power loss and snapshots',
  async (t) => {
    const missing = new Set([
      'change committed',
      'change taken back',
      'down to one voter',
      'power lost',
      'slot used again',
      'snapshot installed',
    ]);

    for (const seed of seedsOf('swarm with changes', { quick: 20, full: 60 })) {
      t.timeout(hangMs);
      const { violation, verdict, counts } = await runScenario(changing(seed));

      t.is(violation, undefined, `seed ${seed}`);
      t.is(verdict, 'linearizable', `seed ${seed}`);
      for (const what of Object.keys(counts.reached)) missing.delete(what);
    }
    t.deepEqual([...missing], []);
  },
);

/** Five nodes shrink to one and grow again. Some or all of them are killed during each step. */
function downAndUp(seed: number): Scenario {
  const prng = new Prng(seed);
  const faults = [prng.int(2, 4), 1, prng.int(2, 4), 5].flatMap((size, step): PlannedFault[] => {
    const at = 500 + 1_500 * step;
    const killMs = at + 6 * prng.next();
    const nodes = prng.pick(['all', 'majority', 'random']);
    return [
      { at, until: at + 1_400, fault: { kind: 'change', size } },
      { at: killMs, until: killMs + prng.int(10, 200), fault: { kind: 'crash', nodes } },
    ];
  });
  const operations = writes({ at: 400, count: 120, everyMs: 50 }).map((write, place) => {
    const op = prng.pick(['get', 'get', 'set', 'cas'] as const);
    return { ...write, op, process: place % 6 };
  });
  const options = { ...base.options, checkpointBytes: 512, syncMs: { minMs: 0, maxMs: 2 } };
  return { ...base, seed, nodes: 5, options, faults, operations, safetyMs: 6_500 };
}

sized(
  'a cluster that is resized from five nodes to one and back, with crashes at every step, stays linearizable @slow',
  async (t) => {
    for (const seed of seedsOf('swarm with changes', { quick: 1, full: 8 })) {
      t.timeout(hangMs);
      const { violation, verdict, counts } = await runScenario(downAndUp(seed));

      t.is(violation, undefined, `seed ${seed}`);
      t.is(verdict, 'linearizable', `seed ${seed}`);
      t.like(counts.reached, { 'down to one voter': 1, 'size restored': 1 }, `seed ${seed}`);
      t.true(counts.ok > 60, `seed ${seed}`);
    }
  },
);

test('shrinking a failed scenario keeps only the part of a membership change that causes the failure', async (t) => {
  const fault = { kind: 'change', add: 2, promotes: true, nodes: 'leader', isHasty: true } as const;
  const drawn = changing(1);
  const faults = [...drawn.faults.filter((one) => one.fault.kind !== 'change')];
  const run = async (scenario: Scenario) => {
    const breaks = changesOf(scenario).some(({ nodes }) => nodes === 'leader');
    return breaks ? { violation: { invariant: 'no leader leaves', text: '', atMs: 10 } } : {};
  };

  const shrunk = await shrinkScenario(
    { ...drawn, faults: [{ at: 5, until: 9, fault }, ...faults] },
    { run },
  );

  t.deepEqual(
    shrunk.scenario.faults.map((one) => one.fault),
    [{ kind: 'change', nodes: 'leader' }],
  );
});
