/**
 * Tests shrinking, which reduces a failed simulator scenario to a minimal one that violates the
 * same invariant, and tests the regression test and timeline that are generated from the result. A
 * scenario is a list of calls, faults and options, and a timeline is a readable listing of its run.
 */
import { existsSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { testSource, timelineOf } from '../../../src/lab/sim/report.ts';
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { shrinkScenario } from '../../../src/lab/sim/shrink.ts';
import { type RunResult, runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { soak, test } from '../../support/soak.ts';

const nothing: Omit<RunResult, 'violation'> = {
  seed: 1,
  history: [],
  verdict: 'unknown',
  digest: '',
  counts: {
    simulatedMs: 0,
    events: 0,
    deliveries: 0,
    ok: 0,
    fail: 0,
    info: 0,
    elections: 0,
    committed: 0,
    agreedAfterMs: 0,
    reached: {},
  },
};

/** A fake simulator in which a scenario fails if and only if `breaks` returns true. */
function world(breaks: (scenario: Scenario) => boolean) {
  return (scenario: Scenario): Promise<RunResult> =>
    Promise.resolve(
      breaks(scenario)
        ? { ...nothing, violation: { invariant: 'i', text: 't', atMs: scenario.safetyMs } }
        : nothing,
    );
}

test('shrinking removes the calls, faults, nodes and clients that the failure does not need', async (t) => {
  const drawn = drawScenario(34);
  const culprit = drawn.operations[Math.floor(drawn.operations.length / 2)];
  const fault = drawn.faults.at(-1);
  const run = world(({ operations, faults, nodes }) => {
    const hasCulprit = operations.some(({ value, key }) => {
      return value === culprit?.value && key === culprit?.key;
    });
    return nodes >= 2 && hasCulprit && faults.some(({ at }) => at === fault?.at);
  });

  const shrunk = await shrinkScenario(drawn, { run });

  t.true(drawn.faults.length > 3 && drawn.nodes > 2);
  t.is(shrunk?.scenario.operations.length, 1);
  t.is(shrunk?.scenario.faults.length, 1);
  t.is(shrunk?.scenario.nodes, 2);
  t.is(shrunk?.scenario.clients, 1);
  t.true((shrunk?.scenario.safetyMs ?? 0) <= drawn.safetyMs);
});

test('if a lowered internal limit causes the failure, shrinking keeps it and the limit that it depends on, and drops the others', async (t) => {
  const { options, ...drawn } = drawScenario(1);
  const needed = { reportWindowBytes: 200, confirmBytes: 50 };
  const bounds = { pageLooksMax: 1, ...needed, batchMax: 2 };
  const scenario = { ...drawn, faults: [], operations: [], options: { ...options, bounds } };
  const run = world(({ options }) => options.bounds.reportWindowBytes === 200);

  const shrunk = await shrinkScenario(scenario, { run });

  t.deepEqual(shrunk?.scenario.options.bounds, needed);
});

test('shrinkScenario() returns undefined for a scenario that passes', async (t) => {
  t.is(await shrinkScenario(drawScenario(1), { run: world(() => false) }), undefined);
});

test('a smaller scenario is discarded if it violates a different invariant', async (t) => {
  const drawn = drawScenario(34);
  const run = (scenario: Scenario): Promise<RunResult> => {
    const invariant = scenario.operations.length === drawn.operations.length ? 'one' : 'other';
    return Promise.resolve({ ...nothing, violation: { invariant, text: '', atMs: 1e6 } });
  };

  const shrunk = await shrinkScenario(drawn, { run });

  t.is(shrunk?.scenario.operations.length, drawn.operations.length);
  t.is(shrunk?.scenario.faults.length, 0);
});

test('shrinking makes at most runsMax runs', async (t) => {
  let runs = 0;
  const run = world(() => {
    runs += 1;
    return true;
  });

  const shrunk = await shrinkScenario(drawScenario(34), { run, runsMax: 10 });

  t.true(runs <= 10);
  t.is(shrunk?.runs, runs);
});

soak(
  'a real failure shrinks to a scenario, a generated test and a timeline that all show the same violation',
  async (t) => {
    const drawn = drawScenario(2);
    const crash = { at: 5, until: drawn.safetyMs, fault: { kind: 'crash', nodes: 'all' } } as const;
    const scenario = { ...drawn, faults: [...drawn.faults, crash], livenessMs: 5 };

    const shrunk = await shrinkScenario(scenario, { runsMax: 200 });

    t.truthy(shrunk);
    if (shrunk === undefined) return;
    t.deepEqual((await runScenario(shrunk.scenario)).violation, shrunk.violation);
    t.true(shrunk.scenario.operations.length < drawn.operations.length / 4);
    const source = testSource(2, shrunk.scenario, shrunk.violation);
    const [, text = ''] = /const scenario: Scenario = (\{.*?\n\});\n/s.exec(source) ?? [];
    const written = runInNewContext(`JSON.stringify(${text})`) as string;
    t.deepEqual(JSON.parse(written), JSON.parse(JSON.stringify(shrunk.scenario)));
    t.regex(source, /Violated the invariant 'the cluster comes to rest/);
    const timeline = await timelineOf(2, shrunk.scenario);
    t.regex(
      timeline,
      /^Timeline of seed 2 after shrinking \(nodes: \d+, .*\nViolated the invariant 'the cluster comes/,
    );
    t.regex(await timelineOf(2, scenario), /fault \d+ begins: .*"crash","nodes":"all"\} \(n1 /);
    t.regex(timeline, /violation: the cluster comes to rest.*\n.* {2}then n1 /);
  },
);

test('the imports of a generated test resolve from test/lab/sim/', (t) => {
  const violation = { invariant: 'election safety', text: 'two leaders' } as never;

  const source = testSource(1, drawScenario(1), violation);

  const paths = source.match(/(?<=from ')\.[^']+/g) ?? [];
  t.deepEqual(
    paths.map((path) => existsSync(new URL(path, import.meta.url))),
    [true, true],
  );
});

test('a timeline keeps every PreVote request and response @slow', async (t) => {
  const scenario = { ...drawScenario(1), operations: [], faults: [], safetyMs: 500 };
  const trace: string[] = [];
  await runScenario(scenario, { trace: (line) => trace.push(line) });
  const isPreVote = (line: string) => /n\d+ > n\d+ {2}pre-vote/.test(line);

  const timeline = await timelineOf(1, scenario);

  t.true(trace.some(isPreVote));
  t.deepEqual(timeline.split('\n').filter(isPreVote), trace.filter(isPreVote));
});

test('an abort stops shrinking and returns the smallest scenario so far', async (t) => {
  const abort = new AbortController();
  let runs = 0;
  const breaks = world(() => {
    runs += 1;
    if (runs === 20) abort.abort();
    return true;
  });

  const shrunk = await shrinkScenario(drawScenario(34), { run: breaks, signal: abort.signal });

  t.is(runs, 20);
  t.true((shrunk?.scenario.operations.length ?? 0) < drawScenario(34).operations.length);
});
