/** Real workers of 0.4.0 beside the features that they do not know. Throws if a promise is broken. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Fleet, type Member } from '../../features/queue/fixtures/fleet.js';
import { hangMs } from '../../support/hang.js';
import { until } from '../../support/until.js';

interface Stage {
  readonly fleet: Fleet;
  /** A process of each release. Neither has a worker yet. */
  readonly old: Member;
  readonly young: Member;
  /** Calls a method of the queue in the young process. An error gives its code. */
  call(method: string, ...args: unknown[]): Promise<unknown>;
}

const kept = { keepMs: 3_600_000 };
const waitingKeys = { prefix: 'balsa-queue/v1/q/waiting/' };
const none = { waiting: 0, delayed: 0, active: 0, failed: 0 };

async function plainJobs({ fleet, old, young, call }: Stage, older: string): Promise<void> {
  const members = [old, young, await fleet.startOf(older), await fleet.start()];
  for (const [at, member] of members.entries()) {
    await fleet.ask(member, 'work');
    await fleet.ask(member, 'sell', { [`p${at}`]: at % 2 ? { delayMs: 20 } : {} });
  }
  for (const victim of [members[2], members[3], old]) {
    await fleet.more(10, { event: 'finished', by: victim });
    await fleet.more(1, { event: 'started', by: victim });
    await fleet.kill(victim);
  }
  await fleet.ask(young, 'store', 'set', 'closed', true);
  await fleet.ask(young, 'drain');

  const added = Object.values(await fleet.ask(young, 'values', 'added/'));
  const sent = Object.values(await fleet.ask(young, 'values', 'sent/'));
  assert.deepEqual(sent, Array(added.reduce((sum, count) => sum + count)).fill(1));
  assert.deepEqual(await call('counts'), none);
}

async function refusals({ fleet, old, young, call }: Stage): Promise<void> {
  await fleet.ask(old, 'work', { concurrency: 1 });
  await call('add', { name: 'held', isHeld: true }, { id: 'held' });
  await fleet.heard({ event: 'started' });
  const calls = [
    ...[kept, { group: 'g' }, { id: 'x', replace: true }].map((one) => ['add', {}, one]),
    ...[kept, { group: 'g' }].map((one) => ['addMany', [{}], one]),
    ...[kept, { group: 'g' }, { overlap: 'skip' }].map((one) => ['schedule', 's', '@yearly', one]),
    ...[{ activeMax: 1 }, { startsMax: 1, windowMs: 1 }].map((one) => ['setLimits', one]),
    ...[['add', {}, { id: 'held', replace: true }], ['pause'], ['cancel', 'held']],
  ];
  const stored = () => fleet.ask(young, 'values', 'balsa-queue');
  const before = await stored();

  for (const one of calls) assert.equal(await call(...one), 'RAFT_OLD_WORKER', JSON.stringify(one));

  assert.deepEqual(await stored(), before);
  await fleet.ask(old, 'release');
  await fleet.ask(old, 'stop');
  for (const one of calls) assert.notEqual(await call(...one), 'RAFT_OLD_WORKER');
}

/** What the old process does with the job `first`, which has two attempts. */
const deeds: Record<string, (stage: Stage) => Promise<unknown>> = {
  runs: (stage) => attempts(stage, 'finish'),
  'runs twice': (stage) => attempts(stage, 'throw', 'finish'),
  fails: (stage) => attempts(stage, 'throw', 'throw'),
  'fails and retries': async (stage) => {
    await attempts(stage, 'throw', 'throw');
    await stage.fleet.ask(stage.old, 'q', 'retry', 'first');
  },
  removes: ({ fleet, old }) => fleet.ask(old, 'q', 'remove', 'first'),
  'dies with': async ({ fleet, old }) => {
    await fleet.ask(old, 'work');
    await fleet.heard({ event: 'started', by: old, name: 'first' });
    await fleet.kill(old);
  },
};

/** The old worker ends so many attempts of `first` in these ways, and then closes. */
async function attempts({ fleet, old }: Stage, ...ends: string[]): Promise<void> {
  const starts = () => fleet.all({ event: 'started', by: old, name: 'first' }).length;
  await fleet.ask(old, 'work');
  for (const [at, end] of ends.entries()) {
    await fleet.until(() => starts() > at);
    const stopped = at === ends.length - 1 && fleet.ask(old, 'stop');
    await Promise.all([stopped, fleet.ask(old, 'release', end)]);
  }
}

const first = [
  { name: 'first', isHeld: true },
  { ...kept, id: 'first', attemptsMax: 2, backoffMs: 0 },
] as const;

/** Lets the young process do all that is left. Resolves to the names of the finished jobs. */
async function finishAll({ fleet, young, call }: Stage): Promise<string[]> {
  await fleet.ask(young, 'work');
  await until(async () => {
    await fleet.ask(young, 'release');
    const { waiting, delayed, active } = await call('counts');
    return waiting + delayed + active === 0;
  });
  await fleet.ask(young, 'stop');
  const sent = await fleet.ask(young, 'values', 'sent/');
  assert.deepEqual(new Set(Object.values(sent)), new Set([1]));
  for (const [state, count] of Object.entries(await call('counts'))) {
    assert.equal((await call('jobs', state)).jobs.length, count, state);
  }
  return Object.keys(sent);
}

async function firstOfGroup(stage: Stage, deed: string): Promise<void> {
  const { fleet, young, call } = stage;
  await call('add', first[0], { ...first[1], group: 'g' });
  const ids = await call('addMany', [{ name: 'second' }, { name: 'third' }], {
    ...kept,
    group: 'g',
  });
  const results = ['first', ...ids].map((id) => call('result', id));
  // Only a young worker gives the first job its turn. The pause keeps it from running the job.
  await call('pause');
  await fleet.ask(young, 'work');
  await until(async () => (await fleet.ask(young, 'store', 'count', waitingKeys)) > 0);
  await fleet.ask(young, 'stop');
  await call('resume');

  await deeds[deed](stage);
  const names = await finishAll(stage);

  const isGone = deed === 'fails' || deed === 'removes';
  assert.deepEqual(names, [...(isGone ? [] : ['first']), 'second', 'third']);
  assert.deepEqual((await Promise.all(results)).slice(1), ['result of second', 'result of third']);
}

/** The old worker finds the job when the young one that has run it is dead. */
async function replaced(stage: Stage, deed: string): Promise<void> {
  const { fleet, call } = stage;
  const doomed = await fleet.start('work');
  await call('add', first[0], { ...first[1], attemptsMax: 3 });
  await fleet.heard({ event: 'started' });
  await call('add', { name: 'update' }, { ...kept, id: 'first', replace: true });
  const result = call('result', 'first');
  await fleet.kill(doomed);

  await deeds[deed](stage);
  const names = await finishAll(stage);

  assert.ok(names.includes('update'), `${names}`);
  await result;
}

const checks = {
  'plain jobs run once': plainJobs,
  'new calls are refused': refusals,
  ...Object.fromEntries(
    Object.keys(deeds).flatMap((deed) => [
      [`it ${deed} the first job of a group`, (stage) => firstOfGroup(stage, deed)],
      [`it ${deed} a job with a replacement`, (stage) => replaced(stage, deed)],
    ]),
  ),
};

/** `older`: a checkout of 0.4.0 that is built. `only` chooses checks by their titles. */
export async function checkOldWorkers(older: string, only = /^/): Promise<void> {
  for (const [title, check] of Object.entries(checks).filter(([title]) => only.test(title))) {
    process.stdout.write(`beside an old worker, ${title}: `);
    const dataDir = mkdtempSync(join(tmpdir(), 'balsa-old-workers-'));
    const teardowns = [];
    const open = [{ dataDir, shared: true, size: 1, retry: true }];
    const fleet = new Fleet(
      { teardown: (end) => teardowns.push(end) },
      open,
      { concurrency: 4 },
      'crew',
    );
    const hang = new Promise((_, reject) => {
      const timer = setTimeout(reject, hangMs, new Error('it hangs'));
      teardowns.push(() => clearTimeout(timer));
    });
    try {
      const [young, old] = [await fleet.start(), await fleet.startOf(older)];
      const call = (...args: unknown[]) => fleet.ask(young, 'q', ...args);
      await Promise.race([check({ fleet, old, young, call }, older), hang]);
    } finally {
      await Promise.all(teardowns.map((end) => end()));
      rmSync(dataDir, { recursive: true, force: true });
    }
    console.log('passed');
  }
}
