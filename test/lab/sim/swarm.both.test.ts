/**
 * Tests the simulator's swarm testing, in which each seed generates a scenario with its own mix of
 * faults, operations and options. The scenarios must be varied and valid, and must pass.
 */
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';

const scenarios = Array.from({ length: 400 }, (_, seed) => drawScenario(seed));

soak(
  'the first seeds violate no invariant, and together reach every required fault and recovery path',
  async (t) => {
    const missing = new Set([
      'fault: clock-jump',
      'fault: disk',
      'fenced write refused',
      'idempotency key refused',
      'idempotency key repeated',
      'late news of a death',
      'log trimmed',
      'named write repeated',
      'power lost',
      'refused: RAFT_STORAGE_CORRUPT',
      'refused: RAFT_STORAGE_FAILED',
      'refused: RAFT_STORAGE_LOST',
      'quiescence',
      'spare follower',
      'settled as done',
      'settled as not done',
      'snapshot installed',
      'partial snapshot made whole',
      'snapshot taken',
      'writes held',
    ]);

    // Seed 12 reaches most of them. More seeds run here only until nothing is missing.
    for (let seed = 12; missing.size > 0 && seed < 400; seed += 1) {
      t.timeout(hangMs);
      const { violation, verdict, counts } = await runScenario(drawScenario(seed));

      t.is(violation, undefined, `seed ${seed}`);
      t.is(verdict, 'linearizable', `seed ${seed}`);
      t.true(counts.ok > 0 && counts.elections > 0 && counts.committed > 0, `seed ${seed}`);
      for (const what of Object.keys(counts.reached)) missing.delete(what);
    }
    t.deepEqual([...missing], []);
  },
);

soak('seed 12, which reaches most fault and recovery paths, violates no invariant', async (t) => {
  const { violation, verdict, counts } = await runScenario(drawScenario(12));

  t.is(violation, undefined);
  t.is(verdict, 'linearizable');
  t.true(counts.ok > 0 && counts.elections > 0 && counts.committed > 0);
});

test('400 seeds generate every kind of fault, partition, cluster size and operation', (t) => {
  const distinct = (of: (scenario: Scenario) => readonly unknown[]): unknown[] =>
    [...new Set(scenarios.flatMap(of))].sort();

  t.deepEqual(
    distinct(({ faults }) => faults.map(({ fault }) => fault.kind)),
    [
      'calendar-jump',
      'campaign',
      'change',
      'clock-jump',
      'crash',
      'disk',
      'link',
      'partition',
      'pause',
      'power-loss',
      'process-exit',
      'rot',
      'slow-disk',
      'stall',
      'thread-exit',
      'transfer',
    ],
  );
  t.deepEqual(
    distinct(({ faults }) =>
      faults.flatMap(({ fault }) => (fault.kind === 'partition' ? [fault.shape.kind] : [])),
    ),
    ['bridge', 'halves', 'isolate', 'majorities-ring', 'majority-minority', 'one-way', 'symmetric'],
  );
  t.deepEqual(
    distinct(({ nodes }) => [nodes]),
    [1, 2, 3, 4, 5, 7],
  );
  t.deepEqual(
    distinct(({ operations }) => operations.map(({ op }) => op)),
    [
      ...['cas', 'count', 'delete', 'entries', 'expire', 'get', 'increment', 'lock', 'persist'],
      ...['set', 'transaction', 'ttl', 'unlock', 'watch'],
    ],
  );
  t.deepEqual(
    distinct(({ operations }) =>
      operations.flatMap(({ earlyEnd: one }) => {
        if (one === undefined) return [];
        return 'reason' in one ? `${one.kind} ${one.reason}` : one.kind;
      }),
    ),
    [
      ...['abort done', 'abort plain', 'abort rejected'],
      ...['throw done', 'throw plain', 'throw rejected', 'timeout'],
    ],
  );
  t.true(
    scenarios.every(({ settleAfterMs, programs }) => (settleAfterMs ?? programs) !== undefined),
  );
  t.is(distinct(({ options }) => [`${options.preVote} ${options.checkQuorum}`]).length, 4);
  t.true(scenarios.some(({ options }) => options.retry));
  t.true(scenarios.some(({ programs }) => programs?.some(({ hasKeys }) => hasKeys)));
  t.true(scenarios.some(({ faults }) => faults.length === 0));
  t.true(scenarios.some(({ clockRates }) => clockRates.some((rate) => rate !== 1)));
});

test('generated scenarios corrupt or lose only a minority of disks, and never while also keeping a node down after the faults', (t) => {
  let seen = 0;
  for (const { seed, nodes, absent, faults } of scenarios) {
    const harmed = faults.flatMap(({ fault }) => {
      const isSilent = fault.kind === 'disk' && fault.faults.silentMax !== undefined;
      return fault.kind === 'rot' || isSilent ? fault.nodes : [];
    });
    if (harmed.length === 0) continue;
    seen += 1;

    t.true(2 * new Set(harmed).size < nodes, `seed ${seed}`);
    t.deepEqual(absent, [], `seed ${seed}`);
  }
  t.true(seen > 20);
});

test('all values in a scenario are distinct, so a read identifies the write that it saw', (t) => {
  for (const { operations } of scenarios) {
    // Retries of a named write count as one write.
    const writes = new Map(
      operations.map((one, position) => [one.writeName ?? position, one.value]),
    );
    const values = [...writes.values()].flatMap((value) => value ?? []);

    t.is(new Set(values).size, values.length);
  }
});

test('in scenarios that read under a leader lease, clock drift stays within the configured limit and no clock jumps back', (t) => {
  for (const { seed, operations, clockRates, options, faults } of scenarios) {
    if (!operations.some(({ consistency }) => consistency === 'lease')) continue;
    const fastest = Math.max(...clockRates);
    const slowest = Math.min(...clockRates);
    const ticksApart = options.electionTicksMin * (fastest / slowest - 1);

    t.true(ticksApart <= options.leaseDriftTicks, `seed ${seed}`);
    const jumps = faults.map(({ fault }) => (fault.kind === 'clock-jump' ? fault.byMs : 0));
    t.true(Math.min(0, ...jumps) === 0, `seed ${seed}`);
  }
});

soak(
  'a cluster that does not recover in time after the faults is reported as a violation, with the reason',
  async (t) => {
    const drawn = drawScenario(1);
    const crash = { at: 0, until: drawn.safetyMs, fault: { kind: 'crash', nodes: 'all' } } as const;

    const { violation } = await runScenario({ ...drawn, faults: [crash], livenessMs: 10 });

    t.is(violation?.invariant, 'the cluster comes to rest after the faults');
    t.regex(violation?.text ?? '', /ms after the last fault: there is no leader/);
  },
);

soak('a fault aimed at the leader is skipped if there is no leader yet', async (t) => {
  const lines: string[] = [];
  const transfer = { at: 0, until: 1, fault: { kind: 'crash', nodes: 'leader' } } as const;

  const { violation } = await runScenario(
    { ...drawScenario(2), faults: [transfer] },
    { trace: (line) => lines.push(line) },
  );

  t.is(violation, undefined);
  t.true(lines.some((line) => line.includes('has nobody')));
});
