/**
 * Tests poison jobs that kill their process with SIGKILL, which a supervisor restarts. Only the
 * poison jobs may fail. `fixtures/crew.ts` explains the fields of a job's data.
 */
import { upTo } from './cases.ts';
import { etcd, shared } from './fixtures/engines.ts';
import type { Fleet, Member } from './fixtures/fleet.ts';

/** Enough slots for one process to run all jobs of a queue together. */
const concurrency = 4;

/**
 * A harmless job runs for longer than the one second by which retries after a crash are staggered,
 * so that staggering alone does not keep it away from the next crash.
 */
const harmlessMs = 1_300;

const harmless = { queue: 'q', name: 'harmless', ms: harmlessMs };
const harmlessElsewhere = { queue: 'other', name: 'harmless elsewhere', ms: harmlessMs };
/** Uses up two of its three attempts immediately, so that the first crash hits its last one. */
const inLastAttempt = { queue: 'q', name: 'in last attempt', ms: harmlessMs, throws: 2 };
/** The poison jobs crash at different times, and both before a harmless job can finish. */
const poison = { queue: 'q', name: 'poison', ms: 100, isPoison: true };
const poisonElsewhere = { queue: 'other', name: 'poison elsewhere', ms: 400, isPoison: true };

const onePoisonJob = {
  alongside: 'long jobs of two queues',
  jobs: [harmless, poison, harmlessElsewhere],
};
const twoPoisonJobs = {
  alongside: 'another one, and a job in its last attempt',
  jobs: [harmless, poison, inLastAttempt, poisonElsewhere, harmlessElsewhere],
};

const cases = [
  { engine: shared, processes: 1, ...onePoisonJob },
  { engine: shared, processes: 1, ...twoPoisonJobs },
  { engine: shared, processes: 4, ...twoPoisonJobs },
  { engine: etcd, processes: 1, ...twoPoisonJobs },
];

/** A poison job fails because its worker died. A harmless job finishes once, and is removed. */
const failed = { state: 'failed', code: 'RAFT_LEASE_ENDED', finishes: 0 };
const completed = { state: undefined, code: undefined, finishes: 1 };

/** Adds the jobs from a process that has no worker, so that the first worker finds them all. */
async function addAll(fleet: Fleet, jobs): Promise<void> {
  const producer = await fleet.start();
  for (const { queue, ...data } of jobs)
    await fleet.ask(producer, queue, 'add', data, { id: data.name, backoffMs: 0 });
  await fleet.kill(producer);
}

/** Restarts a process until one of them drains the queues, and resolves to that one. */
async function supervise(fleet: Fleet): Promise<Member> {
  for (;;) {
    const member = await fleet.start();
    const asked = ['work', 'workOther', 'drain'].map((command) => fleet.ask(member, command));
    const drained = Promise.all(asked).then(() => 'drained');
    const crashed = member.exited.then(() => 'crashed');
    if ((await Promise.race([drained, crashed])) === 'drained') return member;
  }
}

for (const { engine, processes, alongside, jobs } of cases) {
  const title = `only poison jobs fail when one runs alongside ${alongside} (processes: ${processes}, on ${engine.name})`;
  engine.test(title, async (t) => {
    const fleet = await engine.crewOf(t, concurrency);
    await addAll(fleet, jobs);

    const [survivor] = await Promise.all(upTo(processes).map(() => supervise(fleet)));

    const finishes = await fleet.ask(survivor, 'values', 'sent/');
    for (const { queue, name, isPoison } of jobs) {
      const job = await fleet.ask(survivor, queue, 'job', name);
      const actual = { state: job?.state, code: job?.error.code, finishes: finishes[name] ?? 0 };
      t.deepEqual(actual, isPoison ? failed : completed, name);
    }
    // A single process runs all jobs together, so a crash must have interrupted a harmless one.
    const wasRestarted = ({ name }) => fleet.all({ event: 'started', name }).length > 1;
    if (processes === 1) t.true([harmless, harmlessElsewhere].some(wasRestarted));
  });
}
