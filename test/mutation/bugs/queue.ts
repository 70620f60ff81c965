/** Bugs in the job queue: claims, job recovery, `finish`, schedules, groups and limits. */
import type { Edit, Mutant } from '../mutant.ts';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `features/queue/${file}.ts`, find, replace });
const attempt = editOf('worker/attempt');
const claims = editOf('worker/claim-loop');
const finish = editOf('worker/finish');
const recovery = editOf('maintenance/recovery');
const changes = editOf('changes');
const schedules = editOf('schedules');
const writer = editOf('writer');
const progress = editOf('worker/progress');
const committed = '(await write.commit()).succeeded';
const danger = "a risk of balsa's design";

const bugs: readonly Mutant[] = [
  {
    id: 'job-outside-transaction',
    title: 'a job that is added within a transaction is committed separately from that transaction',
    seen: 'any queue that is stored separately from the data (dual write)',
    edits: [editOf('adder')('return this.#addWithin(tx, jobs, call);', ';')],
  },
  {
    id: 'claim-not-fenced',
    title:
      'a timed-out claim for jobs can still commit after the worker has checked which jobs it owns',
    seen: danger,
    edits: [claims('[presence, this.#fence as Check]', '[this.#fence as Check]')],
  },
  {
    id: 'claim-not-reconciled',
    title: 'a worker never starts the jobs that it claimed if the response to the claim is lost',
    seen: danger,
    edits: [claims('jobs.filter(({ key }) => !known.has(key))', '[]')],
  },
  {
    id: 'claim-started-twice',
    title: 'after a failed commit, a worker starts jobs that it is already running a second time',
    seen: danger,
    edits: [claims('jobs.filter(({ key }) => !known.has(key))', 'jobs')],
  },
  {
    id: 'dead-worker-keeps-jobs',
    title: 'the jobs of a dead worker are never recovered by another worker',
    seen: 'the queue recipe in balsa 0.3.0',
    edits: [recovery('for (const worker of dead)', 'for (const worker of [])')],
  },
  {
    id: 'living-worker-loses-jobs',
    title: 'recovering the jobs of dead workers also takes jobs away from live workers',
    seen: danger,
    edits: [recovery('dead.delete(worker);', 'worker === presence.name && dead.delete(worker);')],
  },
  {
    id: 'job-moved-unchecked',
    title:
      "a worker changes a job's state without checking that no other worker changed " +
      'it since it was read',
    seen: danger,
    edits: [changes('!fences || !change.isOwned', 'false')],
  },
  {
    id: 'finish-not-fenced',
    title: '`finish` commits even though another worker has taken over the job',
    seen: danger,
    edits: [finish('(await tx.get(job.key)) === undefined', 'false')],
  },
  {
    id: 'finish-in-two-commits',
    title:
      "`finish` commits the handler's writes and the job's completion separately " +
      'instead of atomically',
    seen: 'any queue that is stored separately from the data (dual write)',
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
    title: 'every worker that sees a due schedule adds the scheduled job, which creates duplicates',
    seen: 'the advice on cron jobs in balsa 0.3.0',
    edits: [schedules('write.check(schedule).set(', 'write.set(')],
  },
  {
    id: 'schedule-job-lost',
    title: 'a schedule advances in one commit and adds its job in the next, so the job can be lost',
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
    title:
      'a schedule adds its job in one commit and advances in the next, ' +
      'so the job can be duplicated',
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
    title:
      'declaring a schedule again after a restart skips the run that became ' +
      'due during the downtime',
    seen: danger,
    edits: [schedules('isSame ? trusted.nextAt :', '')],
  },
  {
    id: 'worker-sleeps-after-failure',
    title: 'after one of its jobs fails, a worker goes idle even though other jobs are waiting',
    seen: 'balsa 0.4.0',
    edits: [
      editOf('worker/commit')('if (isWaiting ||', 'if (true ||'),
      claims('response.hasMore === true : mayClaim', 'response.hasMore === true : false'),
    ],
  },
  {
    id: 'attempt-after-the-last',
    title: 'a job gets one more attempt than `attemptsMax` allows',
    seen: danger,
    edits: [changes('counted.attempts >= record', 'counted.attempts > record')],
  },
  {
    id: 'retry-keeps-attempts',
    title:
      "`queue.retry` does not reset a failed job's attempt count, " +
      'so the job gets only one more attempt',
    seen: danger,
    edits: [changes('dueAt, attempts: 0, losses: 0 }', 'dueAt }')],
  },
  {
    id: 'running-job-removed',
    title: '`queue.remove` removes a job that a live worker is running',
    seen: danger,
    edits: [editOf('queue')('(await isRunning(jobStore, job)) ?', 'false ?')],
  },
  {
    id: 'group-freed-by-retry',
    title: 'the next job in a group starts while the previous job is still waiting to be retried',
    seen: danger,
    edits: [writer('!keepsGroup(to)', "to?.state !== 'waiting'")],
  },
  {
    id: 'group-not-woken',
    title: 'no worker is notified when the next job in a group becomes ready to run',
    seen: danger,
    edits: [writer('this.#groups.add(group);', '')],
  },
  {
    id: 'claim-ignores-pause',
    title: 'a worker claims jobs from a paused queue',
    seen: danger,
    edits: [editOf('worker/policies')('when: () => isPaused', 'when: () => false')],
  },
  {
    id: 'limit-not-fenced',
    title:
      "two workers both use the same remaining quota of a queue's limit, " +
      'and together exceed the limit',
    seen: danger,
    edits: [editOf('worker/limits/start-log')('write.check({ key, revision }).set(', 'write.set(')],
  },
  {
    id: 'room-not-noticed',
    title:
      "a worker that is blocked by `activeMax` is not notified when another worker's job finishes",
    seen: danger,
    edits: [editOf('worker/limits/capacity-watch')('counters.freesCapacity(key)', 'false')],
  },
  {
    id: 'window-ends-early',
    title: 'the `startsMax` rate limit counts each job start for only half of the time window',
    seen: danger,
    edits: [
      editOf('worker/limits/start-log')('(time) + windowMs > atMs', '(time) + windowMs / 2 > atMs'),
    ],
  },
  {
    id: 'progress-not-fenced',
    title: '`job.progress` succeeds even though the worker no longer owns the job',
    seen: danger,
    edits: [
      progress('atomic().check(job)', 'atomic()'),
      attempt("this.checkOwned('progress');", ''),
      attempt('this.#controller?.signal.throwIfAborted()', '{}'),
    ],
  },
  {
    id: 'cancel-not-told',
    title: '`queue.cancel` removes a running job without notifying its worker',
    seen: danger,
    edits: [editOf('queue')('isCancelled = await isRunning(jobStore, job)', 'isCancelled = false')],
  },
  {
    id: 'event-before-commit',
    title: "a worker emits the `failed` event before the job's failure is committed",
    seen: 'balsa 0.4.0',
    edits: [
      editOf('worker/outcome')(
        'return outcomeOf(attempt, change, () => parts.emit(',
        "parts.emit('failed', attempt.job, error, state); return outcomeOf(attempt, change, () => noEvent(",
      ),
    ],
  },
  {
    id: 'replaced-job-retried',
    title: 'a job that was replaced while it was running is still retried',
    seen: 'balsa, found by a generated program before `replace` was released',
    edits: [changes("job.state === 'active' && (to?.state", 'false && (to?.state')],
  },
  {
    id: 'result-before-handler-ends',
    title:
      "`queue.result` resolves as soon as `finish` commits, before the job's handler has returned",
    seen: danger,
    edits: [editOf('results')('record.worker === undefined', 'true')],
  },
  {
    id: 'snooze-uses-attempt',
    title: "`snooze` uses up one of the job's attempts",
    seen: danger,
    edits: [changes('{ snoozes: (', '{ attempts: (record.attempts ?? 0) + 1, snoozes: (')],
  },
];

export const queue: readonly Mutant[] = bugs.map((bug) => ({ ...bug, queue: true }));
