/**
 * Tests groups, limits, results, cancel, pause and debouncing with real worker processes that are
 * killed and frozen. The jobs of a group run one at a time, in order. `activeMax` limits how many
 * jobs run at a time, and `startsMax` is a rate limit.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { trials } from '../../support/seeds.ts';
import { until } from '../../support/until.ts';
import { kept, peakOf, upTo } from './cases.ts';
import { etcd, shared } from './fixtures/engines.ts';
import type { Fleet, Member } from './fixtures/fleet.ts';
import { none } from './helpers.ts';

const patient = { attemptsMax: 1_000, backoffMs: 5 };

/**
 * Kills and freezes four processes that add and run jobs. Resolves to a live one after the last
 * job.
 */
async function underFaults(fleet: Fleet, lines: object, limits = {}): Promise<Member> {
  const start = async (): Promise<Member> => {
    const member = await fleet.start();
    await fleet.ask(member, 'q', 'setLimits', limits);
    await Promise.all([fleet.ask(member, 'work'), fleet.ask(member, 'sell', lines)]);
    return member;
  };
  let members = await Promise.all(upTo(4).map(start));
  const kill = async (victims: Member[]): Promise<void> => {
    await Promise.all(victims.map((victim) => fleet.kill(victim)));
    const others = members.filter((member) => !victims.includes(member));
    members = [...others, ...(await Promise.all(victims.map(start)))];
  };
  /** This sleep is the duration of the fault. On etcd, the longer freeze outlasts a lease. */
  const freeze = async ({ child }: Member, forMs: number): Promise<void> => {
    child.kill('SIGSTOP');
    await sleep(forMs);
    child.kill('SIGCONT');
  };
  const faults = [
    (busy) => kill([busy]),
    (busy) => freeze(busy, 3_000),
    (_, host) => kill([host]),
    (_, host) => freeze(host, 300),
    () => kill(members),
  ];
  for (let round = 0; round < trials(1, 10); round += 1) {
    for (const fault of faults) {
      await fleet.more(5, { event: 'finished' });
      const [host] = await fleet.byRole(members);
      await fleet.more(1, { event: 'started' });
      await fault(fleet.all({ event: 'started' }).at(-1).by, host);
    }
  }
  await fleet.more(5, { event: 'finished' });
  await fleet.ask(members[0], 'store', 'set', 'closed', true);
  await fleet.ask(members[0], 'drain');
  return members[0];
}

for (const { name, test, crewOf } of [shared, etcd]) {
  test(`groups keep their order and activeMax is respected while processes are killed, on ${name}`, async (t) => {
    const fleet = await crewOf(t, 4);
    const lines = Object.fromEntries([...'abcde'].map((group) => [group, { group }]));
    lines.a = { ...lines.a, ...kept };

    const member = await underFaults(fleet, lines, { activeMax: 3 });

    const valuesOf = (prefix: string) => fleet.ask(member, 'values', prefix);
    const [added, done, sent] = await Promise.all(['added/', 'done/', 'sent/'].map(valuesOf));
    const names = Object.entries(added).flatMap(([line, count]) => {
      return upTo(count).map((at) => [`${line} ${at + 1}`, 1]);
    });
    t.deepEqual([done, sent], [added, Object.fromEntries(names)]);
    const early = fleet.all({ event: 'started' }).filter(({ before, place }) => before < place - 1);
    t.deepEqual(early, []);
    // A run whose `finish` committed must have owned its job from start to end.
    t.is(peakOf(fleet.all({ event: 'finished' })), 3);
    t.deepEqual(await fleet.ask(member, 'q', 'counts'), none);
  });

  test(`the last version of a frequently replaced job runs while processes are killed, on ${name}`, async (t) => {
    const fleet = await crewOf(t, 4);

    const member = await underFaults(fleet, { hot: { id: 'hot', replace: true } });

    const valuesOf = (prefix: string) => fleet.ask(member, 'values', prefix);
    const [added, done, sent] = await Promise.all(['added/', 'done/', 'sent/'].map(valuesOf));
    t.deepEqual([done, new Set(Object.values(sent))], [added, new Set([1])]);
    const runs = fleet.all({ event: 'finished' }).sort((a, b) => a.began - b.began);
    const backwards = runs.filter(({ place }, at) => place <= runs[at - 1]?.place);
    t.deepEqual([peakOf(runs), backwards], [1, []]);
    t.deepEqual(await fleet.ask(member, 'q', 'counts'), none);
  });

  test(`a pause and startsMax survive a host failover and a restart on ${name}`, async (t) => {
    const [startsMax, windowMs] = [6, 700];
    const fleet = await crewOf(t, 4);
    const startAll = () => Promise.all(upTo(4).map(() => fleet.start('work')));
    const [host, ...guests] = await fleet.byRole(await startAll());
    await fleet.ask(host, 'q', 'setLimits', { startsMax, windowMs });
    await fleet.ask(host, 'q', 'pause');
    const jobs = upTo(5 * startsMax).map((name) => ({ name }));
    await fleet.ask(host, 'q', 'addMany', jobs, patient);
    // Only a worker moves a due job to `waiting`, so that shows that one has checked the queue.
    const untilWorkersLook = async (member: Member, name: string): Promise<void> => {
      await fleet.ask(member, 'q', 'add', { name }, { ...patient, delayMs: 200 });
      await until(async () => (await fleet.ask(member, 'q', 'counts')).delayed === 0);
    };

    await fleet.kill(host);
    await untilWorkersLook(guests[0], 'after the takeover');
    await Promise.all(guests.map((guest) => fleet.kill(guest)));
    const [victim, heir] = await fleet.byRole(await startAll());
    await untilWorkersLook(heir, 'after the restart');
    t.deepEqual(fleet.all({ event: 'started' }), []);
    const resumedMs = await fleet.ask(heir, 'nowMs');
    await fleet.ask(heir, 'q', 'resume');
    await fleet.until(() => fleet.all({ event: 'started' }).length > startsMax);
    await fleet.kill(victim);
    await fleet.ask(heir, 'drain');

    // A busy machine can only make a start later.
    const times = fleet.all({ event: 'started' }).map(({ began }) => began - resumedMs);
    const earliestMs = (at: number): number => Math.floor(at / startsMax) * (windowMs - 2);
    const early = times.sort((a, b) => a - b).filter((ms, at) => ms < earliestMs(at));
    const sent = Object.values(await fleet.ask(heir, 'values', 'sent/'));
    t.deepEqual([early, sent], [[], Array(jobs.length + 2).fill(1)]);
  });

  test(`result() in another process keeps waiting when the job's worker is killed, on ${name}`, async (t) => {
    const fleet = await crewOf(t, 2);
    const host = await fleet.start('work');
    const [waiter, heir] = await Promise.all([fleet.start(), fleet.start()]);
    const results = [];
    for (const [name, attemptsMax] of Object.entries({ survives: 2, dies: 1 })) {
      const options = { ...kept, attemptsMax };
      const { id } = await fleet.ask(heir, 'q', 'add', { name, isHeld: true }, options);
      results.push(fleet.ask(waiter, 'q', 'result', id));
    }
    await fleet.until(() => fleet.all({ event: 'started' }).length === 2);

    waiter.child.kill('SIGSTOP');
    await fleet.kill(host);
    await fleet.ask(heir, 'work');
    await fleet.heard({ event: 'started', by: heir });
    waiter.child.kill('SIGCONT');
    await fleet.ask(heir, 'release');

    t.deepEqual(await Promise.all(results), ['result of survives', 'RAFT_LEASE_ENDED']);
  });

  test(`cancel() aborts a job in another process, even a frozen one, on ${name}`, async (t) => {
    const fleet = await crewOf(t, 1);
    const [other, worker] = [await fleet.start(), await fleet.start()];
    await fleet.ask(worker, 'work', { leaseTtlMs: 600_000 });

    for (const name of ['awake', 'frozen']) {
      const { id } = await fleet.ask(other, 'q', 'add', { name, isHeld: true }, { group: 'g' });
      await fleet.heard({ event: 'started', name });
      if (name === 'frozen') worker.child.kill('SIGSTOP');
      t.true(await fleet.ask(other, 'q', 'cancel', id));
      t.deepEqual(await fleet.ask(other, 'q', 'counts'), none);
      if (name === 'awake') await fleet.heard({ event: 'aborted', name });
      // The frozen worker reads this message when it resumes, possibly before it sees the cancel.
      const releasing = fleet.ask(worker, 'release');
      worker.child.kill('SIGCONT');
      await releasing;
      for (const event of ['refused', 'aborted']) {
        t.like(await fleet.heard({ event, name }), { code: 'RAFT_JOB_CANCELLED' });
      }
    }
    await fleet.ask(other, 'q', 'add', { name: 'next' }, { group: 'g' });
    await fleet.ask(other, 'drain');

    t.deepEqual(await fleet.ask(other, 'values', 'sent/'), { next: 1 });
    t.deepEqual([fleet.all({ event: 'started' }).length, fleet.all({ event: 'error' })], [3, []]);
  });
}
