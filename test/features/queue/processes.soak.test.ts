/**
 * Tests the queue's guarantees with real processes and threads that are killed, frozen or blocked.
 * In a shared store, the host is the process that runs the nodes, and a guest is any other process.
 * A worker holds its jobs under a lease with a TTL. `job.finish()` commits a handler's writes
 * together with the job's completion.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import ava from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { createCluster, openStore } from '../../../src/index.ts';
import { urlOf, withEtcd } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { trials } from '../../support/seeds.ts';
import { until } from '../../support/until.ts';
import { etcdOf } from './fixtures/etcd.ts';
import { Fleet, type Member } from './fixtures/fleet.ts';
import { drained, gate, none } from './helpers.ts';

const test = ava.serial;
/** Longer than any test, which proves that a takeover did not wait for a lease to expire. */
const leaseTtlMs = 86_400_000;
const patient = { requestTimeoutMs: 60_000 };

function sharedFleet(t, work, options = {}) {
  const shared = { dataDir: directoryOf(t), shared: true, ...patient };
  const fleet = new Fleet(t, [{ ...shared, ...options }], work);
  return { fleet, open: () => openStore(shared) };
}

test('no job is lost, and each finish() commits once, under SIGKILL and SIGSTOP', async (t) => {
  const { fleet } = sharedFleet(t, { concurrency: 4, leaseTtlMs }, { requestTimeoutMs: 1_000 });
  const start = () => fleet.start('work', 'declare', 'sell');
  let members = [await start(), ...(await Promise.all([start(), start()]))];
  const kill = async (victims: Member[]): Promise<void> => {
    await Promise.all(victims.map((victim) => fleet.kill(victim)));
    const others = members.filter((member) => !victims.includes(member));
    members = [...others, ...(await Promise.all(victims.map(start)))];
  };
  const freeze = async ({ child }: Member, meanwhile: () => Promise<void>): Promise<void> => {
    child.kill('SIGSTOP');
    await meanwhile();
    child.kill('SIGCONT');
  };
  const timeouts = () => fleet.more(4, { event: 'error', code: 'RAFT_TIMEOUT' });
  const faults = [
    ([, guest]) => kill([guest]),
    ([host]) => kill([host]),
    ([host, guest, other]) => freeze(guest, () => fleet.progress([host, other])),
    ([host]) => freeze(host, timeouts),
    ([host]) => freeze(host, () => timeouts().then(() => kill([host]))),
    (all) => kill(all),
  ];

  for (let round = 0; round < trials(1, 20); round += 1) {
    for (const fault of faults) {
      await fleet.progress(members);
      await fault(await fleet.byRole(members));
    }
  }

  await fleet.checkBooks(t, members[0]);
});

for (const role of ['guest', 'host']) {
  test(`the jobs of a killed ${role} are taken over without waiting for a TTL`, async (t) => {
    const { fleet } = sharedFleet(t, { concurrency: 2, leaseTtlMs });
    const members = [await fleet.start(), await fleet.start()];
    const [victim, heir] = role === 'host' ? members : members.reverse();
    await fleet.ask(victim, 'work');
    for (const name of ['a', 'b']) {
      await fleet.ask(heir, 'add', { kind: 'hold', name }, { backoffMs: leaseTtlMs });
    }
    await fleet.until(() => fleet.all({ event: 'started' }).length === 2);
    await fleet.ask(heir, 'work');
    await fleet.ask(heir, 'add', { name: 'joined' });
    await fleet.heard({ event: 'finished', by: heir });

    await fleet.kill(victim);

    const taken = () => fleet.all({ event: 'started', by: heir, attempt: 2 });
    await fleet.until(() => taken().length === 2);
    t.like(taken(), [{ key: 'sent/a' }, { key: 'sent/b' }]);
    t.deepEqual(fleet.all({ event: 'error' }), []);
  });
}

test('the job of a terminated thread is taken over without waiting for a TTL', async (t) => {
  await using cluster = await createCluster(patient);
  const queue = openQueue(cluster, 'q');
  const workerData = { port: await cluster.port(), work: { leaseTtlMs } };
  const thread = new Worker(new URL('fixtures/thread.ts', import.meta.url), { workerData });
  t.teardown(() => thread.terminate());
  await Promise.all([once(thread, 'message'), queue.add('held', { backoffMs: leaseTtlMs })]);
  const started = { joined: gate(), held: gate() };
  await using _ = queue.work(({ data, attempt }) => started[data].open(attempt));
  await queue.add('joined');
  await started.joined;

  await thread.terminate();

  t.is(await started.held, 2);
});

const stalls = [
  ['frozen guest', 'hold', 1],
  ['blocked guest', 'block', 1],
  ['blocked host', 'block', 0],
] as const;

for (const [who, kind, place] of stalls) {
  test(`a ${who} keeps its job, while another worker runs delayed and scheduled jobs`, async (t) => {
    const { fleet } = sharedFleet(t, { concurrency: 2, leaseTtlMs: 100 });
    const file = join(directoryOf(t), 'go on');
    const members = [await fleet.start(), await fleet.start()];
    const [stalled, other] = place === 0 ? members : members.reverse();
    await fleet.ask(stalled, 'work');
    await fleet.ask(other, 'add', { kind, file, name: 'long' });
    await fleet.heard({ event: 'started' });
    if (kind === 'hold') stalled.child.kill('SIGSTOP');

    await fleet.ask(other, 'work');
    await fleet.ask(other, 'add', { name: 'delayed' }, { delayMs: 200 });
    await fleet.heard({ event: 'finished', key: 'sent/delayed' });
    await fleet.ask(other, 'declare');
    // Two ticks take at least ten times the lease's TTL.
    await fleet.until(() => fleet.ticks.length >= 2);
    stalled.child.kill('SIGCONT');
    writeFileSync(file, '');
    await fleet.ask(stalled, 'release');

    t.like(await fleet.heard({ event: 'finished', key: 'sent/long' }), { attempt: 1 });
    t.is(fleet.all({ event: 'started', key: 'sent/long' }).length, 1);
    t.is(fleet.ticks[1] - fleet.ticks[0], 1_000);
    t.deepEqual(fleet.all({ event: 'error' }), []);
  });
}

test('a schedule that three processes declare adds exactly one job per due time', async (t) => {
  const { fleet } = sharedFleet(t, {});
  const members = await Promise.all([1, 2, 3].map(() => fleet.start('work')));
  // A worker merges the due times from before its start into one job, so start all workers first.
  for (const member of members) await fleet.ask(member, 'add', { kind: 'hold', name: 'joined' });
  await fleet.until(() => fleet.all({ event: 'started' }).length === 3);
  const askAll = (command) => Promise.all(members.map((member) => fleet.ask(member, command)));
  await askAll('release');

  await askAll('declare');
  await fleet.until(() => fleet.ticks.length > 0);
  await askAll('declare');
  // Freeze the host, so that all workers find the next two times due at the same moment.
  const [{ child: host }] = await fleet.byRole(members);
  const dueAt = fleet.ticks.at(-1) + 2_000;
  host.kill('SIGSTOP');
  await until(() => Date.now() > dueAt);
  host.kill('SIGCONT');
  await fleet.until(() => fleet.ticks.includes(dueAt));

  const { ticks } = await fleet.ask(members[0], 'closeBooks');
  const jobs = Object.entries(ticks);
  const first = Number(jobs[0][0]);
  t.deepEqual(
    jobs,
    jobs.map((_, at) => [`${first + 1_000 * at}`, 1]),
  );
});

test('a job that kills its process is marked as failed, and the jobs running with it complete', async (t) => {
  const { fleet, open } = sharedFleet(t, { concurrency: 3, leaseTtlMs });
  await using store = await open();
  const queue = openQueue(store, 'q');
  const jobs = ['poison', 'order', 'order'].map((kind, name) => ({ kind, name }));
  const [poison] = await queue.addMany(jobs);

  for (let life = 0; life < 3; life += 1) {
    const { child, exited } = await fleet.start();
    child.send({ command: 'work', args: [] });
    await exited;
  }
  await fleet.start('work');
  await drained(queue);

  t.deepEqual(await queue.counts(), { ...none, failed: 1 });
  t.like(await queue.job(poison), { attempts: 3, error: { code: 'RAFT_LEASE_ENDED' } });
  t.deepEqual(await store.getMany(['sent/0', 'sent/1', 'sent/2']), [undefined, 1, 1]);
});

test('jobs in an unshared on-disk store resume after the process is killed and restarted', async (t) => {
  const options = { dataDir: directoryOf(t), ...patient };
  const fleet = new Fleet(t, [options], { concurrency: 4 });

  for (let life = 0; life < trials(2, 20); life += 1) {
    const member = await fleet.start('work', 'declare', 'sell');
    await fleet.progress([member]);
    await fleet.more(1, { event: 'started' });
    await fleet.kill(member);
  }

  await fleet.checkBooks(t, await fleet.start('work'));
});

test('a worker that is closed while it is starting reports no error', async (t) => {
  await using store = await openStore({ size: 1, ...patient });
  const errors = [];

  for (let turns = 0; turns < 10; turns += 1) {
    const worker = openQueue(store, 'q').work(() => {});
    worker.on('error', (error) => errors.push(error));
    for (let turn = 0; turn < turns; turn += 1) await undefined;
    await worker.close();
  }

  t.deepEqual(errors, []);
});

const idlers = [
  ['embedded', test, () => [{ size: 1 }]],
  ['connect', test, () => 'connect'],
  ['the host of a shared store', test, (t) => [{ dataDir: directoryOf(t), shared: true }]],
  ['a guest of a shared store', test, guestOf],
  ['etcd', withEtcd, async (t) => [urlOf(await etcdOf(t)), patient]],
] as const;

async function guestOf(t) {
  const options = { dataDir: directoryOf(t), shared: true, ...patient };
  const host = await openStore(options);
  t.teardown(() => host.close());
  return [options];
}

for (const [kind, register, argumentsOf] of idlers) {
  register(`an idle worker keeps its process alive until it is closed (${kind})`, async (t) => {
    const program = fileURLToPath(new URL('fixtures/idle.ts', import.meta.url));
    const args = [program, JSON.stringify(await argumentsOf(t))];

    const said = await promisify(execFile)(process.execPath, args, { timeout: hangMs });

    t.deepEqual({ ...said }, { stdout: 'first\nlast\nclosed\n', stderr: '' });
  });
}
