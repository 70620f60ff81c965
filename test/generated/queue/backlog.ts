/**
 * Generates and checks runs in which up to twelve workers drain a backlog: in a full store, under
 * limits, across a jump of the wall clock, and on etcd. These need separate checks, because the job
 * model assumes a single clock and doesn't measure costs.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.ts';
import { etcdLimits } from '../../../src/etcd/limits.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { current } from '../../../src/lab/test/ambient/context.ts';
import { etcdStage } from '../../etcd/simulated/stage.ts';
import { simulateEach } from '../../lab/test/many-seeds.ts';
import { nowMs } from '../agent.ts';

const hourMs = 3_600_000;
const storeBytesMax = 2 ** 18;
/** The size of the first part of a small store's reserved space. */
const reserveBytes = 2 ** 20;

/** A throttled worker that has started no job for 6 s starts the next one within this time. */
const throttleMs = 10_000;

type Backlog = ReturnType<typeof drawBacklog>;

function drawBacklog(seed: number) {
  const prng = new Prng(seed).fork('backlog');
  return {
    store: prng.pick(['roomy', 'full', 'reserve used', 'reserve exhausted', 'etcd']),
    jobs: 150,
    workers: prng.pick([1, 3, 12, 12]),
    concurrency: prng.pick([1, 2, 8]),
    groups: prng.pick([0, 0, 3, 40]),
    priorities: prng.pick([1, 1, 3]),
    limits: {
      ...prng.pick([{}, {}, { activeMax: 5 }, { activeMax: 20 }, { activeMax: 1_000 }]),
      ...prng.pick([{}, ...[20, 100, 10_000].map((startsMax) => ({ startsMax, windowMs: 2_000 }))]),
    },
    ending: prng.pick(['returns', 'returns', 'finishes', 'throws once', 'throws always']),
    isKept: prng.chance(0.5),
    stepMs: prng.pick([0, 0, -hourMs, -50_000, hourMs]),
    /** The time between the starts of two workers. */
    gapMs: prng.pick([0, 0, 40]),
  };
}

/**
 * Throws if a guarantee is violated. Resolves to the time and the commits that the workers took.
 */
export async function runBacklog(seed: number, given: Partial<Backlog> = {}) {
  const plan = { ...drawBacklog(seed), ...given };
  const options = { seeds: [seed], faults: 'none', shrink: false, size: 1, stepsMax: 5_000_000 };
  const isFull = /full|reserve/.test(plan.store);
  let cost: { ms: number; commits: number };
  await simulateEach({ ...options, sizes: isFull ? { storeBytesMax } : {} }, async (sim) => {
    const stage =
      plan.store === 'etcd'
        ? etcdStage(sim, {}, { limits: etcdLimits })
        : { store: sim.cluster, run: sim.run };
    await addJobs(stage.store, plan);
    if (isFull) await fill(stage.store, plan.store === 'full' ? undefined : reserveBytes);
    if (plan.store === 'reserve exhausted') await exhaustReserve(stage.store);
    cost = await drain(stage, plan).catch((error) => {
      throw new Error(`${error.message} with ${JSON.stringify(plan)}`);
    });
  });
  return cost;
}

async function addJobs(
  store,
  { jobs, groups, priorities, limits, isKept, ending }: Backlog,
): Promise<void> {
  const queue = openQueue(store, 'q');
  await queue.setLimits(limits);
  const optionsOf = (at: number) => ({
    ...{ backoffMs: 0, priority: (at % 7) % priorities },
    ...(ending === 'throws always' && { attemptsMax: 2 }),
    ...(groups && { group: `${at % groups}` }),
    ...(isKept && { keepMs: 24 * hourMs }),
  });
  await Promise.all(Array.from({ length: jobs }, (_, at) => queue.add(at, optionsOf(at))));
}

/** Fills the store. With `reserveBytes`, it also uses up the first part of the reserved space. */
export async function fill(store, reserveBytes: number | undefined): Promise<void> {
  const isStored = (key: string, bytes: number) =>
    store
      .atomic()
      .set(key, 'x'.repeat(bytes))
      .commit({ reserveBytes })
      .catch((error) => assert.equal(error.code, 'RAFT_OVERLOADED'));
  for (const bytes of [60_000, 6_000, 1_100])
    for (let at = 0; at < 30 && (await isStored(`~${bytes}/${at}`, bytes)); at += 1);
}

/** After `fill`, uses up the second part of the reserve, so that no failure or kept job fits. */
export async function exhaustReserve(store, askedBytes = reserveBytes): Promise<void> {
  const isStored = (key: string, bytes: number) =>
    store
      .atomic()
      .set(key, 'x'.repeat(bytes))
      .commit({ reserveBytes: askedBytes })
      .catch((error) => assert.equal(error.code, 'RAFT_OVERLOADED'));
  for (const bytes of [900, 0])
    for (let at = 0; await isStored(`~${askedBytes}/${bytes}/${at}`, bytes); at += 1);
}

/** Wraps a store to count its atomic writes. */
function counting(store, cost: { commits: number }) {
  const atomic = () => {
    const write = store.atomic();
    const commit = write.commit.bind(write);
    return Object.assign(write, { commit: (options) => ++cost.commits && commit(options) });
  };
  return new Proxy(
    {},
    { get: (_, name) => (name === 'atomic' ? atomic : store[name]?.bind(store)) },
  );
}

async function drain({ store, run }, plan: Backlog) {
  const { jobs, concurrency, ending, isKept, stepMs } = plan;
  const [runs, threads, errors] = [[], [], []];
  const cost = { ms: 0, commits: 0 };
  let [failures, isOutageOver] = [0, false];
  async function handler(job) {
    const one = { data: job.data, group: job.group, beginMs: nowMs(), endMs: Infinity };
    if (runs.push(one) === 20) setTimeout(stepClocks, 500);
    await sleep(20 + 40 * Math.random());
    if (isKept) void job.progress('x'.repeat(4_000));
    one.endMs = nowMs();
    if (ending === 'throws once' && job.attempt === 1 && !isOutageOver) {
      failures += 1;
      throw new Error('x'.repeat(2_000));
    }
    if (ending === 'throws always') throw new Error('x'.repeat(40 * job.attempt));
    if (ending === 'finishes') await job.finish(() => {});
    return 'x'.repeat(800);
  }
  function stepClocks(): void {
    for (const thread of threads) thread.skewMs = (thread.skewMs ?? 0) + stepMs;
  }
  let [ended, isWaitingForSpace, hasFreedSpace] = [0, false, false];
  function noteError({ code, message }): void {
    if (code !== 'RAFT_OVERLOADED') errors.push(message);
    isWaitingForSpace ||= message.includes('until there is space');
  }
  for (let at = 0; at < plan.workers; at += 1) {
    await run(`w${at}`, (own) => {
      threads.push(current());
      openQueue(counting(own, cost), 'q')
        .work(handler, { concurrency })
        .on('completed', () => (ended += 1))
        .on('failed', (_job, _error, state) => (ended += Number(state === 'failed')))
        .on('error', noteError);
    });
    if (plan.gapMs) await sleep(plan.gapMs);
  }
  // No start waits for longer than two windows, whatever the clock does.
  for (let sinceMs = nowMs(); ended < jobs; await sleep(50)) {
    if (nowMs() < Math.max(runs.at(-1)?.beginMs ?? 0, sinceMs) + 6_000) continue;
    // Jobs may wait for space if the reserve is used up and a worker has reported it.
    const mayWait = /reserve/.test(plan.store) && isWaitingForSpace && !hasFreedSpace;
    assert.ok(mayWait, `stalled after ${ended} jobs`);
    if (ending === 'throws once' && !isKept && !isOutageOver) {
      [sinceMs, isOutageOver] = [nowMs() + throttleMs, true];
      continue;
    }
    await checkStall(store, plan);
    await store.delete({ prefix: '~' });
    [sinceMs, hasFreedSpace] = [nowMs(), true];
  }
  assert.deepEqual(errors, []);
  checkRuns(runs, plan, ending === 'throws always' ? jobs : failures);
  await checkStore(store, plan, hasFreedSpace);
  return { ...cost, ms: runs.at(-1).endMs - runs[0].beginMs };
}

/** A queue must not wait for space while it has a job that would succeed and so free some. */
async function checkStall(store, { isKept, ending }: Backlog): Promise<void> {
  if (isKept || ending === 'throws always') return;
  const waiting = await store.count({ prefix: 'balsa-queue/v1/q/waiting/' });
  assert.equal(waiting, 0, `stalled although ${waiting} jobs would free space`);
}

function checkRuns(runs, { jobs, limits, stepMs }: Backlog, retries: number): void {
  const { activeMax = Infinity, startsMax, windowMs } = limits;
  assert.equal(runs.length, jobs + retries);
  // A window that a clock jump has split may contain the starts of two windows.
  const most = stepMs === 0 ? startsMax : 2 * startsMax;
  for (const [at, { data, group, beginMs }] of runs.entries()) {
    const before = runs.slice(0, at);
    const last = group && before.findLast((one) => one.group === group);
    assert.ok(!last || (last.data <= data && last.endMs <= beginMs), `${data} is out of turn`);
    assert.ok(
      before.filter((one) => one.endMs > beginMs).length < activeMax,
      'activeMax is passed',
    );
    assert.ok(!(beginMs - runs[at - most]?.beginMs < windowMs - 3), 'startsMax is passed');
  }
}

async function checkStore(store, plan: Backlog, hasFreedSpace: boolean): Promise<void> {
  const queue = openQueue(store, 'q');
  const failed = plan.ending === 'throws always' ? plan.jobs : 0;
  assert.deepEqual(await queue.counts(), { waiting: 0, delayed: 0, active: 0, failed });
  assert.equal((await queue.jobs('failed', { limit: 1_000 })).jobs.length, failed);
  const { jobs } = await queue.jobs('completed', { limit: 1_000 });
  const results = jobs.filter(({ result }) => result).length;
  assert.equal(jobs.length, plan.isKept ? plan.jobs - failed : 0);
  if (/roomy|etcd/.test(plan.store)) assert.equal(results, jobs.length);
  else if (!hasFreedSpace)
    assert.ok(results < plan.jobs / 2, `a full store has taken ${results} results`);
}
