/** The job queue: claims, takeovers, `finish`, schedules, and the rules that make jobs wait. */
import type { Edit, Mutant } from '../mutant.js';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `features/queue/${file}.js`, find, replace });
const attempt = editOf('worker/attempt');
const claims = editOf('worker/claim-loop');
const finish = editOf('worker/finish');
const recovery = editOf('maintenance/recovery');
const changes = editOf('changes');
const schedules = editOf('schedules');
const writer = editOf('writer');
const limiter = editOf('worker/limits/limiter');
const exchange = editOf('worker/claim-committer');
const progress = editOf('worker/progress');
const committed = '(await write.commit()).succeeded';
const danger = 'a danger of this design';

const bugs: readonly Mutant[] = [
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
    edits: [exchange('[presence, fence]', '[fence]')],
  },
  {
    id: 'claim-not-reconciled',
    title: 'the jobs of a claim whose answer was lost never start',
    seen: danger,
    edits: [claims('jobs.filter(({ key }) => !known.has(key))', '[]')],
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
      finish('writer.change({ job, isCompleted: true, hasProgress, keepsAloneKey });', ''),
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
        'write = jobStore.store.atomic();',
        'write = jobStore.store.atomic(), jobs = jobStore.store.atomic();',
      ),
      schedules('new JobWriter(jobStore, write)', 'new JobWriter(jobStore, jobs)'),
      schedules(committed, `${committed} && (await jobs.commit()).succeeded`),
    ],
  },
  {
    id: 'schedule-job-first',
    title: 'a schedule gets its job in one commit, and moves on in the next',
    seen: danger,
    edits: [
      schedules(
        'write = jobStore.store.atomic();',
        'write = jobStore.store.atomic(), moving = jobStore.store.atomic();',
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
    edits: [
      exchange('if (isWaiting ||', 'if (true ||'),
      exchange('return allowed > 0 ||', 'return false ||'),
    ],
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
    edits: [editOf('queue')('(await workerOf(jobStore, job)) ?', 'false ?')],
  },
  {
    id: 'group-freed-by-retry',
    title: 'the next job of a group starts while the one before it is in its backoff',
    seen: danger,
    edits: [writer('!keepsGroup(to)', "to?.state !== 'waiting'")],
  },
  {
    id: 'group-not-woken',
    title: 'a group becomes free, and no worker hears of it',
    seen: danger,
    edits: [writer('this.#groups.add(group);', '')],
  },
  {
    id: 'claim-ignores-pause',
    title: 'a worker claims jobs of a paused queue',
    seen: danger,
    edits: [claims('|| this.#isPaused ||', '||')],
  },
  {
    id: 'limit-not-fenced',
    title: 'two workers count the same room under a limit, and both take it',
    seen: danger,
    edits: [editOf('worker/limits/start-log')('write.check({ key, revision }).set(', 'write.set(')],
  },
  {
    id: 'room-not-noticed',
    title: 'under `activeMax`, a worker does not hear that the job of another has ended',
    seen: danger,
    edits: [limiter('meta/entered/`', 'meta/a`')],
  },
  {
    id: 'window-ends-early',
    title: 'a start leaves the window of `startsMax` after half of its time',
    seen: danger,
    edits: [
      editOf('worker/limits/start-log')('(time) + windowMs > atMs', '(time) + windowMs / 2 > atMs'),
    ],
  },
  {
    id: 'progress-not-fenced',
    title: '`progress` succeeds although the worker has lost the job',
    seen: danger,
    edits: [
      progress('atomic().check(job)', 'atomic()'),
      attempt("this.checkOwned('progress');", ''),
      attempt('this.#controller?.signal.throwIfAborted()', '{}'),
    ],
  },
  {
    id: 'cancel-not-told',
    title: '`cancel` removes a running job, and its worker does not hear of it',
    seen: danger,
    edits: [editOf('queue')('isCancelled = worker !== undefined', 'isCancelled = false')],
  },
  {
    id: 'event-before-commit',
    title: 'the event `failed` comes before its commit',
    seen: 'balsa 0.4.0',
    edits: [
      attempt(
        'this.#outcomeOf(change, onCommit, { error }), hasGrace);',
        'this.#outcomeOf(change, ignore, { error }), hasGrace); onCommit();',
      ),
    ],
  },
  {
    id: 'replaced-job-retried',
    title: 'a job that was replaced while it ran gets another attempt',
    seen: 'a generated program, before the release of `replace`',
    edits: [changes("job.state === 'active' && (to?.state", 'false && (to?.state')],
  },
  {
    id: 'result-before-handler-ends',
    title: '`result` resolves after `finish`, before the handler has returned',
    seen: danger,
    edits: [editOf('results')('record.worker === undefined', 'true')],
  },
  {
    id: 'snooze-uses-attempt',
    title: '`snooze` uses up an attempt',
    seen: danger,
    edits: [changes('{ snoozes: (', '{ attempts: (record.attempts ?? 0) + 1, snoozes: (')],
  },
];

export const queue: readonly Mutant[] = bugs.map((bug) => ({ ...bug, queue: true }));
