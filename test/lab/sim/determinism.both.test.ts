/**
 * Tests that the simulator is deterministic: a scenario always produces the same trace of events,
 * which is compared directly or by its digest. A scenario is a list of operations and faults that
 * is generated from a seed.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { soak, test } from '../../support/soak.ts';

const fixture = fileURLToPath(new URL('fixtures/digests.ts', import.meta.url));
/** Seeds of short runs: some in memory, some with a write-ahead log and disks that fail. */
const seeds = [4, 8, 50, ...seedsOnDisks(3)];

function seedsOnDisks(count: number): number[] {
  const found: number[] = [];
  for (let seed = 42; found.length < count; seed += 1) {
    const { options, faults } = drawScenario(seed);
    if (options.disk && faults.some(({ fault }) => fault.kind === 'disk')) found.push(seed);
  }
  return found;
}

async function traceOf(scenario: Scenario): Promise<{ trace: string; digest: string }> {
  const lines: string[] = [];
  const { digest } = await runScenario(scenario, { trace: (line) => lines.push(line) });
  return { trace: lines.join('\n'), digest };
}

soak('a scenario produces an identical trace after a round trip through JSON', async (t) => {
  for (const seed of seeds) {
    const scenario = drawScenario(seed);
    const copy = JSON.parse(JSON.stringify(scenario)) as Scenario;
    const first = await traceOf(scenario);
    const second = await traceOf(copy);

    t.deepEqual(copy, drawScenario(seed));
    t.true(first.trace.length > 10_000);
    t.true(first.trace === second.trace, `seed ${seed}`);
    t.is(first.digest, second.digest);
  }
});

soak('a seed produces the same trace in another process', async (t) => {
  const here: string[] = [];
  for (const seed of seeds) here.push((await runScenario(drawScenario(seed))).digest);

  const { stdout } = await promisify(execFile)(process.execPath, [fixture, ...seeds.map(String)]);

  t.deepEqual(stdout.trim().split('\n'), here);
  t.is(new Set(here).size, seeds.length);
});

test.serial('printing the trace does not change the run', async (t) => {
  const { digest } = await runScenario(drawScenario(4));

  t.is((await traceOf(drawScenario(4))).digest, digest);
});

soak('concurrent runs in one process do not affect each other', async (t) => {
  const alone = await runScenario(drawScenario(50));

  const [first, second] = await Promise.all([
    runScenario(drawScenario(50)),
    runScenario(drawScenario(50)),
  ]);

  t.is(first.digest, alone.digest);
  t.is(second.digest, alone.digest);
});

/** Every source of real time, timers or randomness, as an object and a property name. */
const entropy: readonly (readonly [object, string])[] = [
  [globalThis, 'Date'],
  [globalThis, 'setTimeout'],
  [globalThis, 'setInterval'],
  [globalThis, 'setImmediate'],
  [globalThis, 'queueMicrotask'],
  [Math, 'random'],
  [performance, 'now'],
  [process, 'hrtime'],
  [process, 'nextTick'],
  [crypto, 'getRandomValues'],
  [crypto, 'randomUUID'],
  [Atomics, 'wait'],
  [Atomics, 'waitAsync'],
];

for (const seed of [9, ...seedsOnDisks(1)]) {
  const register = seed === 9 ? test.serial : soak;
  register(
    `the run of seed ${seed} uses no real clock, timer or source of randomness @slow`,
    async (t) => {
      const clean = await traceOf(drawScenario(seed));
      const touched: string[] = [];
      const originals = entropy.map(([owner, name]) => {
        const descriptor = Object.getOwnPropertyDescriptor(owner, name);
        const poison = (): never => {
          touched.push(name);
          throw new Error(`${name} was reached`);
        };
        Object.defineProperty(owner, name, { configurable: true, writable: true, value: poison });
        return { owner, name, descriptor };
      });

      let digest = '';
      try {
        digest = (await runScenario(drawScenario(seed))).digest;
      } finally {
        for (const { owner, name, descriptor } of originals) {
          if (descriptor === undefined) Reflect.deleteProperty(owner, name);
          else Object.defineProperty(owner, name, descriptor);
        }
      }

      t.deepEqual(touched, []);
      t.is(digest, clean.digest);
    },
  );
}
