/**
 * Tests the workloads that generate histories for the linearizability checker. Each workload must
 * pass on a correct fake store, and must expose the defects that are deliberately built into a
 * faulty one. A workload is a mix of random calls, and a history is the record of those calls and
 * their results. As in Jepsen, a process is a logical client that makes one call at a time.
 */
import { Prng } from '../../../src/base/prng.ts';
import type { HistoryEvent } from '../../../src/lab/check/event.ts';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { HistoryRecorder } from '../../../src/lab/faults/recorder.ts';
import { type WorkloadName, workloadNames } from '../../../src/lab/faults/workload.ts';
import { soak, test } from '../../support/soak.ts';
import { type Defect, defects, faultyStore } from './faulty-store.ts';
import { HurriedClock } from './hurried-clock.ts';

interface Run {
  readonly workload: WorkloadName;
  readonly seed?: number;
  readonly defect?: Defect;
  readonly signal?: AbortSignal;
}

/** Runs a workload with eight logical clients for two seconds of virtual time. */
async function record({ workload, seed = 1, defect, signal }: Run): Promise<HistoryEvent[]> {
  const clock = new HurriedClock();
  const events: HistoryEvent[] = [];
  const store = faultyStore({ clock, prng: new Prng(seed), defect });
  const recorder = new HistoryRecorder({
    stores: new Array(8).fill(store),
    workload,
    seed,
    clock,
    endMs: clock.nowMs() + 2_000,
    signal: signal ?? new AbortController().signal,
    onEvent: (event) => events.push(event),
  });
  const observing = recorder.observe();
  await recorder.run();
  await Promise.all([recorder.finish(), observing]);
  return events;
}

for (const workload of workloadNames) {
  const register = workload === 'register' || workload === 'transactions' ? test : soak;
  register(
    `the ${workload} workload produces a linearizable history on a correct store @slow`,
    async (t) => {
      const events = await record({ workload });
      const { verdict, keys } = await checkHistory(operationsOf(events));

      t.is(verdict, 'linearizable', keys[0]?.reason);
      const count = (type: HistoryEvent['type']): number =>
        events.filter((event) => event.type === type).length;
      t.true(count('ok') > 300);
      t.true(count('fail') > 10);
      t.is(count('invoke'), count('ok') + count('fail') + count('info'));
      if (workload === 'locks') return;
      t.true(count('info') > 3, 'writes whose outcome stays unknown');
      const settled = new Set(events.flatMap(({ isSettled, type }) => (isSettled ? type : [])));
      t.deepEqual([...settled].sort(), ['fail', 'ok']);
    },
  );
}

/** The workloads that can detect each defect. */
const workloadsOf: { readonly [name in Defect]: readonly WorkloadName[] } = {
  'stale read': ['register', 'cas', 'bank', 'transactions', 'leases'],
  'lost update': ['register', 'append', 'bank', 'transactions', 'leases', 'locks'],
  'dirty cas': ['cas', 'append', 'bank'],
  'duplicate apply': ['register', 'append', 'transactions'],
  'ghost of a refused write': ['register', 'bank', 'transactions'],
  'half a transaction': ['transactions', 'watches'],
  'half a range delete': ['bursts'],
  'gap in a watch': ['watches'],
  'early end of a key': ['leases'],
  'second holder of a lock': ['locks', 'bursts'],
  'settled as done, but lost': ['register', 'outcomes'],
  'settled as not done, but done': ['bank', 'outcomes'],
  'settled with another revision': ['cas', 'outcomes'],
  'commit of a transaction that threw': ['transactions', 'outcomes'],
  'outcome of an abort reason': ['outcomes'],
  'named write done again': ['outcomes'],
  'idempotency key forgotten': ['outcomes'],
  'another write under a used key': ['outcomes'],
  'fence ignored': ['outcomes'],
  phantom: ['outcomes'],
  'own write unseen': ['outcomes'],
  'TTL not kept': ['outcomes'],
  'absent key set': ['outcomes'],
  'prefix ignored beside bounds': ['outcomes'],
};

for (const defect of defects) {
  for (const workload of workloadsOf[defect]) {
    const register = workload === 'register' ? test : soak;
    register(
      `the ${workload} workload detects a store with the defect '${defect}' @slow`,
      async (t) => {
        const { verdict } = await checkHistory(operationsOf(await record({ workload, defect })));

        t.is(verdict, 'illegal');
      },
    );
  }
}

soak('the same seed produces the same history, and a different seed a different one', async (t) => {
  const first = await record({ workload: 'cas', seed: 5 });

  t.deepEqual(await record({ workload: 'cas', seed: 5 }), first);
  t.notDeepEqual(await record({ workload: 'cas', seed: 6 }), first);
});

test('a process records no more events after an operation with an unknown outcome', async (t) => {
  const events = await record({ workload: 'register' });

  for (const [at, { process, type }] of events.entries()) {
    if (type === 'info') t.false(events.slice(at + 1).some((event) => event.process === process));
  }
});

test('a workload whose signal is already aborted records no operations', async (t) => {
  const abort = new AbortController();
  abort.abort();

  t.deepEqual(await record({ workload: 'bank', signal: abort.signal }), []);
});

soak(
  'each cas of the append workload adds one element, and each cas of the bank workload preserves the total',
  async (t) => {
    const casOf = async (workload: WorkloadName): Promise<HistoryEvent[]> =>
      (await record({ workload })).filter(({ op, type }) => op === 'cas' && type === 'invoke');

    for (const { expected, value } of await casOf('append')) {
      t.deepEqual((value as number[]).slice(0, -1), expected ?? []);
    }
    for (const { value } of await casOf('bank')) {
      const total = Object.values(value as Record<string, number>).reduce(
        (sum, one) => sum + one,
        0,
      );
      t.is(total, 500);
    }
  },
);

soak("every acquired lock is released, even if the run's time is up in the meantime", async (t) => {
  const events = await record({ workload: 'locks' });

  const taken = events.filter(({ op, type }) => op === 'lock' && type === 'ok');
  const released = events.filter(({ op, type }) => op === 'unlock' && type === 'invoke');
  t.is(released.length, taken.length);
});
