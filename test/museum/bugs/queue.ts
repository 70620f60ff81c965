/** The job queue: claims, takeovers, `finish` and schedules. */
import type { Edit, Exhibit } from '../exhibit.js';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `queue/${file}.js`, find, replace });
const attempt = editOf('worker/attempt');
const claims = editOf('worker/claims');
const upkeep = editOf('worker/upkeep');
const schedules = editOf('schedules');
const committed = '(await write.commit()).succeeded';
const danger = 'a danger of this design';

const bugs: readonly Exhibit[] = [
  {
    id: 'job-outside-transaction',
    title: 'a job is added beside the transaction of its data',
    seen: 'every queue in a second store (dual write)',
    edits: [editOf('adder')('return await this.#addWithin(tx, jobs, call.signal);', ';')],
  },
  {
    id: 'claim-not-fenced',
    title: 'a claim that has timed out can still commit after its worker has looked',
    seen: danger,
    edits: [claims('this.#endings, this.#presence)', 'this.#endings)')],
  },
  {
    id: 'claim-not-reconciled',
    title: 'the jobs of a claim whose answer was lost never start',
    seen: danger,
    edits: [claims('this.#take(jobs.filter(({ key }) => !known.has(key)));', '')],
  },
  {
    id: 'claim-started-twice',
    title: 'after a failed commit, a worker starts its running jobs again',
    seen: danger,
    edits: [claims('jobs.filter(({ key }) => !known.has(key))', 'jobs')],
  },
  {
    id: 'dead-worker-keeps-jobs',
    title: 'nobody takes over the jobs of a dead worker',
    seen: 'the queue recipe of balsa 0.3.0',
    edits: [upkeep('for (const worker of dead)', 'for (const worker of [])')],
  },
  {
    id: 'living-worker-loses-jobs',
    title: 'a takeover also takes the jobs of living workers',
    seen: danger,
    edits: [
      upkeep('dead.delete(worker);', 'worker === this.#presence.name && dead.delete(worker);'),
    ],
  },
  {
    id: 'job-moved-unchecked',
    title: 'a job is moved although another worker has moved it since it was read',
    seen: danger,
    edits: [editOf('changes')('!owner || !isOwned', 'false')],
  },
  {
    id: 'finish-not-fenced',
    title: '`finish` commits although the job was taken over',
    seen: danger,
    edits: [attempt('(await tx.get(this.stored.key)) === undefined', 'false')],
  },
  {
    id: 'finish-in-two-commits',
    title: '`finish` commits its effect, and a later commit ends the job',
    seen: 'every queue in a second store (dual write)',
    edits: [
      attempt('writer.change({ job: this.stored });', ''),
      attempt('this.#isFinished ? undefined : change', 'change'),
    ],
  },
  {
    id: 'schedule-fires-unchecked',
    title: 'each worker that finds a schedule due adds its job',
    seen: 'the cron hint of balsa 0.3.0',
    edits: [schedules('write.check(schedule).set(', 'write.set(')],
  },
  {
    id: 'schedule-job-lost',
    title: 'a schedule moves on in one commit, and gets its job in the next',
    seen: danger,
    edits: [
      schedules(
        'write = ledger.store.atomic();',
        'write = ledger.store.atomic(), jobs = ledger.store.atomic();',
      ),
      schedules('new JobWriter(ledger, write)', 'new JobWriter(ledger, jobs)'),
      schedules(committed, `${committed} && (await jobs.commit()).succeeded`),
    ],
  },
  {
    id: 'schedule-job-first',
    title: 'a schedule gets its job in one commit, and moves on in the next',
    seen: danger,
    edits: [
      schedules(
        'write = ledger.store.atomic();',
        'write = ledger.store.atomic(), moving = ledger.store.atomic();',
      ),
      schedules('write.check(schedule).set(', 'write.check(schedule); moving.check(schedule).set('),
      schedules(committed, `${committed} && (await moving.commit()).succeeded`),
    ],
  },
  {
    id: 'declaration-skips-due-time',
    title: 'a process that declares a schedule again drops the due time of its downtime',
    seen: danger,
    edits: [schedules('isSame ? trusted.nextAt :', '')],
  },
  {
    id: 'worker-sleeps-after-failure',
    title: 'a worker whose job fails forgets the jobs that it has heard of in the turn of another',
    seen: 'balsa 0.4.0',
    edits: [claims('if (delayMs !== Infinity)\n', 'if (delayMs === 0)\n')],
  },
  {
    id: 'attempt-after-the-last',
    title: 'a job gets one attempt more than `attemptsMax`',
    seen: danger,
    edits: [editOf('changes')('counted.attempts >= job', 'counted.attempts > job')],
  },
  {
    id: 'retry-keeps-attempts',
    title: '`retry` gives a failed job only one attempt',
    seen: danger,
    edits: [editOf('queue')('{ dueAt, attempts: 0, losses: 0 }', '{ dueAt }')],
  },
  {
    id: 'running-job-removed',
    title: '`remove` takes a job that a living worker runs',
    seen: danger,
    edits: [editOf('queue')('name === job.group', 'false')],
  },
];

export const queue: readonly Exhibit[] = bugs.map((bug) => ({ ...bug, queue: true }));
