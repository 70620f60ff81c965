/**
 * Runs one seed of a generated program with an open-loop client on an embedded store. The seed
 * chooses the rate, the network's delays, an outage, and whether the client starts during it.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from '../../src/api/store.ts';
import { Prng } from '../../src/base/prng.ts';
import { type Sim, simulate } from '../../src/lab/test/index.ts';
import { OpenLoop, type TimedCall, type WorkloadName, workloads } from '../support/open-loop.ts';

/** Five of the longest election timeouts. Calls that start later than this must succeed. */
const recoveryMs = 1_500;
/** The time for working off the calls that were made during the outage. */
const drainMs = 4_000;
const prefix = 'calls/';

async function lasting(ms: number, ...faults: Disposable[]): Promise<void> {
  await sleep(ms);
  for (const fault of faults) fault[Symbol.dispose]();
}

export const outages = {
  'majority down': async ({ cluster }, ms) => {
    const down = await cluster.crash('majority', { restart: false });
    await sleep(ms);
    await cluster.restart(down);
  },
  'nodes split': ({ cluster }, ms) =>
    lasting(
      ms,
      ...cluster.nodes.map((from) => cluster.link({ between: { from, to: 'nodes' }, lossRate: 1 })),
    ),
  'client cut off': (sim, ms) => lasting(ms, sim.cutOff('web')),
  'client briefly cut off': (sim) => lasting(50, sim.cutOff('web')),
  'heavy loss': ({ cluster }, ms) => lasting(ms, cluster.link({ lossRate: 0.7 })),
  'leader crash': ({ cluster }) => cluster.crash('leader'),
} satisfies Record<string, (sim: Sim, ms: number) => Promise<unknown>>;

export interface OpenLoopPlan {
  readonly workload: WorkloadName;
  readonly outage: keyof typeof outages;
  /** The mean time between calls. The client's retry delays are 5 to 100 ms, and 500 ms. */
  readonly gapMs: number;
  readonly isIrregular?: boolean;
  readonly startsInOutage?: boolean;
  readonly requestTimeoutMs: number;
  readonly retry?: boolean;
  /** The one-way delay between the nodes, and between the client and the nodes. */
  readonly nodeDelayMs?: number;
  readonly clientDelayMs?: number;
}

export function drawPlan(seed: number, workload: WorkloadName): OpenLoopPlan {
  const prng = new Prng(seed).fork(workload);
  // Calls that take turns on one key or lock, and jobs, would be overloaded by long round trips.
  const takesTurns = /transactions on one|one name|jobs/.test(workload);
  const delayMs = (): number => prng.pick([0, 0, takesTurns ? 0.25 : 15]);
  // On one key or lock, a turn takes up to 10 ms. With a shorter gap than this, too little capacity
  // is left to work off a timeout's backlog within `drainMs`.
  const gapMsMin = /transactions on one|one name/.test(workload) ? 30 : 0;
  return {
    workload,
    outage: prng.pick(Object.keys(outages)),
    gapMs: Math.max(gapMsMin, prng.pick([takesTurns ? 12 : 4, 12, 20, 40, 150, 700])),
    isIrregular: prng.chance(0.5),
    startsInOutage: prng.chance(0.3),
    requestTimeoutMs: prng.pick([400, 1_000, 5_000]),
    retry: prng.chance(0.15),
    nodeDelayMs: delayMs(),
    clientDelayMs: delayMs(),
  };
}

/** Rejects unless the client recovers, and the store's contents explain its results. */
export async function runOpenLoop(seed: number, plan: OpenLoopPlan): Promise<void> {
  const { requestTimeoutMs, retry = false } = plan;
  const options = { seed, requestTimeoutMs, retry, stepsMax: 5_000_000 };
  await simulate({ ...options, faults: 'none', shrink: false, checkRepeat: false }, (sim) =>
    play(sim, plan).catch((error) => {
      error.message += `\nwith ${JSON.stringify(plan)}`;
      throw error;
    }),
  );
}

async function play(sim: Sim, plan: OpenLoopPlan): Promise<void> {
  const { workload, gapMs, isIrregular, startsInOutage, nodeDelayMs, clientDelayMs } = plan;
  const { cluster } = sim;
  const prng = new Prng(sim.seed).fork('gaps');
  const gap = () => gapMs * (isIrregular ? 2 * prng.next() : 1);
  const start = (keys: string) =>
    sim.run('web', (store) => new OpenLoop(workloads[workload](store, keys), gap));
  // A read creates the client, but not its session.
  await sim.run('web', (store) => store.has(prefix, { timeoutMs: 5_000 }));
  if (nodeDelayMs) cluster.link({ delayMs: nodeDelayMs });
  for (const [from, to] of clientDelayMs ? [clientLink, clientLink.toReversed()] : [])
    cluster.link({ between: { from, to }, delayMs: clientDelayMs });

  const starting = sleep(startsInOutage ? 320 : 0).then(() => start(prefix));
  await sleep(300);
  // Locks and jobs have a timeout of their own, which is 5 seconds.
  const timeoutMs = /locks|jobs/.test(workload) ? 5_000 : plan.requestTimeoutMs;
  await outages[plan.outage](sim, timeoutMs + 600);
  const healedMs = performance.now();
  const loop = await starting;
  await sleep(drainMs + 5 * gapMs);
  await sim.run('web', () => loop.stop());

  const failed = loop.calls.filter(
    ({ startMs, error }) => error && startMs > healedMs + recoveryMs,
  );
  assert.equal(failed.length, 0, `calls still fail after the outage: ${failed[0]?.error.message}`);
  // The same calls without a backlog show the normal latency.
  await sleep(1_000);
  const fresh = await start('fresh/');
  await sleep(Math.max(1_000, 5 * gapMs));
  await sim.run('web', () => fresh.stop());
  const [lateMs, normalMs] = [Math.min(...latencies(loop)), Math.max(...latencies(fresh))];
  assert.ok(lateMs <= normalMs + 1, `calls still take ${lateMs} ms instead of ${normalMs} ms`);
  await models[workload]?.(cluster, loop.calls);
}

const clientLink = ['web', 'nodes'];

/** The latencies of a client's last calls. */
function latencies({ calls }: OpenLoop): number[] {
  return calls.slice(-5).map(({ startMs, endMs }) => endMs - startMs);
}

const isRejected = ({ error }: TimedCall) => error?.details.outcome === 'rejected';

async function checkCounter(store: Store, calls: readonly TimedCall[]): Promise<void> {
  const count = await store.get<number>(prefix);
  assert.ok(count >= calls.filter(({ error }) => !error).length, 'an update was lost');
  assert.ok(count <= calls.filter((call) => !isRejected(call)).length, 'too many were applied');
}

/** Checks that the writes were applied in call order, and that rejected ones were not applied. */
async function checkKeys(store: Store, calls: readonly TimedCall[]): Promise<void> {
  const entries = await Array.fromAsync(store.entries({ prefix }));
  const revisions = new Map(entries.map(({ key, revision }) => [key, revision]));
  let newest = 0;
  for (const call of calls) {
    const revision = revisions.get(`${prefix}${call.serial}`);
    if (isRejected(call)) assert.equal(revision, undefined, `call ${call.serial} was applied`);
    if (call.error) continue;
    assert.ok(revision > newest, `call ${call.serial} was lost, or overtook an earlier one`);
    newest = revision;
  }
}

const models: Partial<Record<WorkloadName, typeof checkKeys>> = {
  'writes of many keys': checkKeys,
  'writes with a TTL': checkKeys,
  'writes of one key': async (store, calls) =>
    assert.equal(await store.get(prefix), calls.length - 1),
  increments: checkCounter,
  'transactions on one key': checkCounter,
};
