/**
 * Tests poison jobs that kill their process with SIGKILL, which a supervisor restarts. Only the
 * poison jobs may fail.
 */
import { upTo } from './cases.ts';
import { etcd, shared } from './fixtures/engines.ts';
import type { Fleet, Member } from './fixtures/fleet.ts';

/**
 * Harmless jobs run for longer than the one second by which retries after a crash are staggered.
 */
const long = (name: string, more = {}) => ({ name, ms: 1_300, ...more });
const poison = (name: string, ms = 100) => ({ name, ms, isPoison: true });
/** A job that throws twice, so that the first crash hits its last attempt. */
const tired = long('tired', { throws: 2 });

const all = { q: [long('a'), poison('p'), tired], other: [poison('r', 400), long('b')] };
const cases = [
  [shared, 1, 'long jobs of two queues', { q: [long('a'), poison('p')], other: [long('b')] }],
  [shared, 1, 'another one, and a job in its last attempt', all],
  [shared, 4, 'another one, and a job in its last attempt', all],
  [etcd, 1, 'another one, and a job in its last attempt', all],
] as const;

/** Restarts a process until one of them drains the queues. */
async function supervise(fleet: Fleet): Promise<Member> {
  for (;;) {
    const member = await fleet.start();
    const asked = ['work', 'workOther', 'drain'].map((command) => fleet.ask(member, command));
    if (await Promise.race([Promise.all(asked), member.exited.then(() => false)])) return member;
  }
}

for (const [{ name, test, crewOf }, processes, beside, jobs] of cases) {
  test(`only poison jobs fail when one runs alongside ${beside} (processes: ${processes}, on ${name})`, async (t) => {
    const fleet = await crewOf(t, 4);
    const first = await fleet.start();
    const each = Object.entries(jobs).flatMap(([queue, list]) => list.map((job) => [queue, job]));
    for (const [queue, job] of each) {
      await fleet.ask(first, queue, 'add', job, { id: job.name, backoffMs: 0 });
    }
    await fleet.kill(first);

    const [member] = await Promise.all(upTo(processes).map(() => supervise(fleet)));

    const sent = await fleet.ask(member, 'values', 'sent/');
    for (const [queue, { name, isPoison }] of each) {
      const job = await fleet.ask(member, queue, 'job', name);
      const expected = isPoison
        ? ['failed', 'RAFT_LEASE_ENDED', undefined]
        : [undefined, undefined, 1];
      t.deepEqual([job?.state, job?.error.code, sent[name]], expected, name);
    }
    const isHit = ({ name }) => fleet.all({ event: 'started', name }).length > 1;
    t.true(each.some(([, job]) => !job.isPoison && !job.throws && isHit(job)) || processes > 1);
  });
}
