/** The job queue: claims, takeovers, `finish` and schedules. */
import type { Edit, Exhibit } from '../exhibit.js';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `queue/${file}.js`, find, replace });
const attempt = editOf('worker/attempt');
const claims = editOf('worker/claims');
const finish = editOf('worker/finish');
const recovery = editOf('upkeep/recovery');
const changes = editOf('changes');
const schedules = editOf('schedules');
const committed = '(await write.commit()).succeeded';
const danger = 'a danger of this design';

const bugs: readonly Exhibit[] = [
  {
    id: 'job-outside-transaction',
    title: 'a job is added beside the transaction of its data',
    seen: 'every queue in a second store (dual write)',
    edits: [editOf('adder')('return await this.#addWithin(tx, jobs, call);', ';')],
  },
  {
    id: 'claim-not-fenced',
    title: 'a claim that has timed out can still commit after its worker has looked',
    seen: danger,
    edits: [claims('[this.#presence, this.#fence]', '[this.#fence]')],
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
    edits: [recovery('for (const worker of dead)', 'for (const worker of [])')],
  },
  {
    id: 'living-worker-loses-jobs',
    title: 'a takeover also takes the jobs of living workers',
    seen: danger,
    edits: [recovery('dead.delete(worker);', 'worker === presence.name && dead.delete(worker);')],
  },
  {
    id: 'job-moved-unchecked',
    title: 'a job is moved although another worker has moved it since it was read',
    seen: danger,
    edits: [changes('!fences || !change.isOwned', 'false')],
  },
  {
    id: 'finish-not-fenced',
    title: '`finish` commits although the job was taken over',
    seen: danger,
    edits: [finish('(await tx.get(job.key)) === undefined', 'false')],
  },
  {
    id: 'finish-in-two-commits',
    title: '`finish` commits its effect, and a later commit ends the job',
    seen: 'every queue in a second store (dual write)',
    edits: [
      finish('writer.change({ job, isCompleted: true, hasProgress });', ''),
      attempt(
        'onEnd(this, undefined);\n',
        'onEnd(this, { job: this.stored, isCompleted: true });\n',
      ),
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
    edits: [changes('counted.attempts >= record', 'counted.attempts > record')],
  },
  {
    id: 'retry-keeps-attempts',
    title: '`retry` gives a failed job only one attempt',
    seen: danger,
    edits: [changes('dueAt, attempts: 0, losses: 0 }', 'dueAt }')],
  },
  {
    id: 'running-job-removed',
    title: '`remove` takes a job that a living worker runs',
    seen: danger,
    edits: [editOf('queue')('(await workerOf(ledger, job)) ?', 'false ?')],
  },
];

export const queue: readonly Exhibit[] = bugs.map((bug) => ({ ...bug, queue: true }));
