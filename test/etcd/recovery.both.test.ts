/**
 * Tests that open-loop clients recover on the simulated etcd, after an outage that outlasts their
 * timeout and after an overload. `recovery.soak.test.ts` repeats the outages on a real etcd.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RaftError } from '../../src/base/errors.ts';
import { etcdLimits } from '../../src/etcd/limits.ts';
import { simulate } from '../../src/lab/test/index.ts';
import { OpenLoop, type Workload, workloads } from '../support/open-loop.ts';
import { soak, test } from '../support/soak.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { type EtcdPlan, type EtcdStage, etcdStage } from './simulated/stage.ts';

/** An election of the simulated etcd takes up to 2 s. */
const recoveryMs = 4_000;
const requestTimeoutMs = 2_000;

interface Trial {
  readonly workload: (store, prefix: string) => Workload;
  readonly gapMs: number;
  /** Resolves when the trouble is over. */
  readonly trouble: (stage: EtcdStage, loop: OpenLoop) => Promise<void>;
  readonly options?: object;
  readonly plan?: EtcdPlan;
  /** How long the client keeps calling after the trouble. */
  readonly afterMs: number;
  readonly seed?: number;
}

/** Returns how long after the trouble the last call began that failed, and the last slow one. */
async function run({ workload, gapMs, trouble, options, plan, afterMs, seed = 1 }: Trial) {
  let result: { failedMs: number; slowMs: number; hiddenKeys: number };
  await simulate({ seed, faults: 'none', size: 1, shrink: false, stepsMax: 1e7 }, async (sim) => {
    const limits = { ...etcdLimits, ...plan?.limits };
    const stage = etcdStage(
      sim,
      { requestTimeoutMs, ...options },
      { latencyMs: 1, ...plan, limits },
    );
    const loop = await stage.run('a', (store) => new OpenLoop(workload(store, 'p/'), () => gapMs));
    await trouble(stage, loop);
    const healedMs = performance.now();
    await sleep(afterMs);
    await stage.run('a', () => loop.stop());
    const names = [...stage.etcd.keys.attached.values()].flatMap((keys) => [...keys]);
    result = {
      failedMs: loop.lastTroubleMs() - healedMs,
      slowMs: loop.lastTroubleMs(500) - healedMs,
      hiddenKeys: names.filter((name) => name.startsWith('\xff\xff\xff')).length,
    };
  });
  return result;
}

const cutOff =
  (forMs: number, afterMs = 500): Trial['trouble'] =>
  async (stage) => {
    await sleep(afterMs);
    await stage.hurt('a', 'cut off', forMs);
  };

const allMembers =
  (outage, forMs: number): Trial['trouble'] =>
  async ({ etcd }) => {
    await sleep(500);
    const heals = etcd.members.map((member) => etcd.takeOut(member, outage));
    await sleep(forMs);
    for (const heal of heals) heal();
  };

/** Calls three times as often, for longer than any timeout. */
const overload: Trial['trouble'] = async (_, loop) => {
  const { gapMs } = loop;
  loop.gapMs = () => gapMs() / 3;
  await sleep(7_000);
  loop.gapMs = gapMs;
};

/** The outages outlast a workload's wait for a lock, which ends after 5 s. */
const outages = {
  'cut off': cutOff(7_000),
  'cut off before the first response': cutOff(7_000, 0),
  'all members down': allMembers('down', 7_000),
  'all members hung': allMembers('hung', 7_000),
};

test('writes to one key recover after the client was cut off', async (t) => {
  const trial = { workload: workloads['writes of one key'], trouble: cutOff(3_000) };

  // The store needs 80 ms for each write.
  const { failedMs } = await run({ ...trial, plan: { latencyMs: 40 }, gapMs: 100, afterMs: 3_000 });

  t.true(failedMs < 1_000, `failures for ${failedMs} ms`);
});

test('a lock is free after an outage that outlasted the attempt to release it', async (t) => {
  const etcd = new DrivenEtcd();
  const store = await etcd.until(etcd.client().open());
  const lock = await etcd.until(store.lock('l', { ttlMs: 60_000 }));
  const heals = etcd.members.map((member) => etcd.takeOut(member, 'down'));
  await t.throwsAsync(etcd.until(lock.release()), { code: 'RAFT_TIMEOUT' });
  await etcd.pass(12_000);

  for (const heal of heals) heal();

  await t.notThrowsAsync(etcd.until(etcd.client().store().lock('l', { timeoutMs: recoveryMs })));
});

test('a store reconnects promptly if the connections of a long outage stay dead', async (t) => {
  for (let outageMs = 20_000; outageMs < 29_000; outageMs += 2_000) {
    const etcd = new DrivenEtcd();
    const [client, unreachable] = [etcd.client(), etcd.client()];
    unreachable.hazards.add(() => Infinity);
    const { dialerOf } = client.environment;
    const endMs = etcd.clock.nowMs() + outageMs;
    const dialers = () => (etcd.clock.nowMs() < endMs ? unreachable.environment : { dialerOf });
    client.environment.dialerOf = (...target) => ({
      dial: () =>
        dialers()
          .dialerOf(...target)
          .dial(),
    });

    await etcd.until(client.store({ retry: true }).get('a'));

    t.true(etcd.clock.nowMs() - endMs < recoveryMs, `${etcd.clock.nowMs() - endMs} ms`);
  }
});

for (const options of [{}, { retry: true }, { exactlyOnce: false }]) {
  for (const [name, workload] of Object.entries(workloads)) {
    soak(`${name} recover from every outage, with ${JSON.stringify(options)}`, async (t) => {
      // The pauses between retries last up to 100 ms, and a first attempt up to a second.
      const trials = Object.entries(outages).flatMap(([outage, trouble], at) =>
        [at === 0 ? 25 : 70, 1_300].map((gapMs) => ({ outage, trouble, gapMs })),
      );
      trials.push({ outage: 'cut off for 70 s', trouble: cutOff(70_000), gapMs: 400 });

      for (const [seed, { outage, ...trial }] of trials.entries()) {
        const { slowMs } = await run({ ...trial, workload, options, seed, afterMs: 7_000 });
        t.true(slowMs < recoveryMs, `${outage}, every ${trial.gapMs} ms: ${slowMs} ms`);
      }
    });
  }
}

const withDeadline =
  (options: () => object): Trial['workload'] =>
  (store, prefix) => ({
    call: (serial) => store.set(`${prefix}${serial}`, serial, options()),
  });

/**
 * A round trip takes 80 ms, so each of these clients uses more than half of the capacity. A call that
 * starts just before its deadline then fails, and leaves the next call no more time.
 */
const slow = { latencyMs: 40 };
const few = { ...slow, limits: { requestsMax: 4, runningMax: 8 } };
const retry = { retry: true };
const nearCapacity: Record<string, Omit<Trial, 'trouble' | 'afterMs'>> = {
  'writes of one key': { workload: workloads['writes of one key'], gapMs: 120, plan: slow },
  'writes of one key without exactlyOnce': {
    ...{ workload: workloads['writes of one key'], gapMs: 120, plan: slow },
    options: { exactlyOnce: false },
  },
  increments: { workload: workloads.increments, gapMs: 150, plan: slow },
  'transactions on one key': {
    workload: workloads['transactions on one key'],
    gapMs: 240,
    plan: slow,
  },
  // The lock gets so many waiters that a read of them takes several round trips of 20 ms.
  'locks with one name': {
    workload: workloads['locks with one name'],
    gapMs: 70,
    plan: { latencyMs: 10 },
  },
  'writes of many keys': { workload: workloads['writes of many keys'], gapMs: 28, plan: few },
  reads: { workload: workloads.reads, gapMs: 28, plan: few },
  'writes with retry and a timeout': {
    workload: withDeadline(() => ({ timeoutMs: requestTimeoutMs })),
    ...{ gapMs: 28, plan: few, options: retry },
  },
  'writes with retry and a signal': {
    workload: withDeadline(() => ({ signal: AbortSignal.timeout(requestTimeoutMs) })),
    ...{ gapMs: 28, plan: few, options: retry },
  },
};

const signalled = () => ({ signal: AbortSignal.timeout(requestTimeoutMs) });
for (const [name, call] of Object.entries({
  sets: (store, key) => store.set(key, 1, signalled()),
  increments: (store, key) => store.increment(key, 1, signalled()),
})) {
  test(`${name} of one key recover if only their signals limit the wait`, async (t) => {
    const workload = (store, key) => ({ call: () => call(store, key) });
    const trial = { workload, plan: slow, options: retry, trouble: cutOff(3_000) };

    const { failedMs } = await run({ ...trial, gapMs: 100, afterMs: 4_000 });

    t.true(failedMs < 1_000, `failures for ${failedMs} ms`);
  });
}

test('a write that is aborted in a backlog rejects at once, and precedes later writes', async (t) => {
  for (const lateMs of [0, 20_000]) {
    const etcd = new DrivenEtcd();
    const client = etcd.client(slow);
    const store = await etcd.until(client.open());
    const controller = new AbortController();
    const first = store.set('k', 1);
    const aborted = store.set('k', 2, { signal: controller.signal }).catch((error) => error);
    const last = store.delete('k');
    await etcd.until(first);
    const hazard = (way) => (way === 'request' ? lateMs : 0);
    client.hazards.add(hazard);
    await etcd.pass(10);
    client.hazards.delete(hazard);
    const abortedMs = etcd.clock.nowMs();

    controller.abort(new RaftError('RAFT_TIMEOUT', 'The deadline has passed.'));

    const error = await etcd.until(aborted);
    t.deepEqual([error.details.outcome, etcd.clock.nowMs()], ['unknown', abortedMs]);
    t.like(await etcd.until(last), { deleted: 1 });
    t.like(await etcd.until(error.settle()), { done: true });
    await etcd.pass(lateMs);
    t.false(await etcd.until(store.has('k')));
  }
});

for (const [name, trial] of Object.entries(nearCapacity)) {
  test(`${name} near capacity recover from an outage and from an overload @slow`, async (t) => {
    for (const trouble of [cutOff(7_000), overload]) {
      const { failedMs, slowMs, hiddenKeys } = await run({ ...trial, trouble, afterMs: 20_000 });

      t.true(failedMs < recoveryMs, `failures for ${failedMs} ms`);
      // Only the spare capacity is left for the backlog.
      t.true(slowMs < 16_000, `slow calls for ${slowMs} ms`);
      t.true(hiddenKeys < 64, `${hiddenKeys} hidden keys`);
    }
  });
}

test('the waiters of a lock recover after it was held for longer than they wait @slow', async (t) => {
  const trouble = async ({ store }) => {
    await using _ = await store.lock('p/');
    await sleep(12_000);
  };

  for (const gapMs of [50, 55, 60]) {
    const trial = { ...nearCapacity['locks with one name'], gapMs, trouble, afterMs: 6_000 };
    const { failedMs } = await run(trial);
    t.true(failedMs < 1_000, `every ${gapMs} ms: failures for ${failedMs} ms`);
  }
});
