/**
 * `StoreQueue`, the job queue handle that `openQueue` returns. It implements the public
 * `Queue` interface, where each method is documented.
 *
 * The class is a thin layer. Each method validates its arguments, applies the call's timeout and
 * signal, and delegates: to `Adder` for new jobs, to `edit` for changes to an existing job, and to
 * `QueueWorker` for running jobs. All job state is in the store, so any number of handles in any
 * process can use the same queue.
 *
 * In the methods that change a job, `successor` is a replacement that was added with `replace`
 * while the job with its id was running.
 */

import { isRaftError, RaftError } from '../../base/errors.ts';
import {
  anyList,
  callback,
  checkOption,
  describe,
  group,
  optionError,
} from '../../base/options/options.ts';
import { unscoped } from '../../base/runtime/scope.ts';
import {
  type Call,
  CallLimit,
  type CallLimitOptions,
  orRejected,
  type Value,
} from '../../for-features.ts';
import { nowMs } from '../shared/ambient.ts';
import {
  type CheckedChange,
  checkCallOptions,
  checkChangeOptions,
  nameOption,
} from '../shared/arguments.ts';
import { withinTransaction, withoutTransaction } from '../shared/transactions.ts';
import { Adder, type NewJob } from './adder.ts';
import { retried } from './changes.ts';
import { type Decide, edit, editWithin, removalsOf } from './edits.ts';
import { checkCursor, jobInfo, jobPage, stateOf } from './job-info.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import { isPending, workerPath } from './keys.ts';
import type { FailedJobLimits } from './maintenance/trimming.ts';
import { metricsOf } from './metrics.ts';
import * as tables from './options.ts';
import { Replacer } from './replacer.ts';
import { resultOf, waitForFinishedJob } from './results.ts';
import { changeRules, readRules } from './rules.ts';
import { deleteSchedule, readSchedules, saveSchedule, scheduleInfoOf } from './schedules.ts';
import { keepsId } from './succession.ts';
import type * as api from './types/index.ts';
import { QueueWorker } from './worker/worker.ts';

const optionsOf = {
  add: group(tables.addOptions, {}),
  addMany: group(tables.addManyOptions, {}),
  work: group(tables.workOptions, {}),
  schedule: group(tables.scheduleOptions, {}),
  remove: group(tables.removeOptions, {}),
  page: group(tables.pageOptions, {}),
};

/** The options of an `add` without any, which are validated only once. */
const defaultAddOptions = checkOption(optionsOf.add, '', {});

/**
 * Waiting for a result takes as long as the job does, so the queue's default timeout does not
 * apply.
 */
const noDefaultTimeout = new CallLimit(undefined);

export class StoreQueue<T, R> implements api.Queue<T, R> {
  readonly name: string;
  readonly #jobStore: JobStore;
  readonly #adder: Adder;
  readonly #replacer: Replacer;
  readonly #failedLimits: FailedJobLimits;
  readonly #callLimit: CallLimit;

  constructor(jobStore: JobStore, { callTimeoutMs, ...failed }: Required<api.QueueOptions>) {
    this.name = jobStore.name;
    this.#jobStore = jobStore;
    this.#adder = new Adder(jobStore);
    this.#replacer = new Replacer(jobStore, this.#adder);
    this.#failedLimits = failed;
    this.#callLimit = new CallLimit(callTimeoutMs);
  }

  add(data: T, options?: api.AddOptions, extra?: unknown): Promise<api.AddResult> {
    return this.#within('add', options, () => orRejected(() => this.#addOne(data, options, extra)));
  }

  /** Not `async`, because the extra promises would slow down every call. */
  #addOne(data: T, options?: api.AddOptions, extra?: unknown): Promise<api.AddResult> {
    // Other queue libraries use `add(name, data, options)`. Reject such a call, so that its options
    // are not silently ignored.
    if (extra !== undefined) {
      throw optionError(
        'the third argument',
        `add() received a third argument, ${describe(extra)}. Call it as add(data, options): ` +
          'jobs do not have names.',
      );
    }
    const call =
      options === undefined ? defaultAddOptions : checkOption(optionsOf.add, '', options);
    if (call.replace) return this.#replace(data, call);
    return this.#add(this.#newJobs([data], call, call.id), call).then(first);
  }

  async #replace(data: T, call: tables.CheckedAdd): Promise<api.AddResult> {
    const { id, tx } = call;
    if (id === undefined) {
      throw optionError(
        'id',
        "The 'replace' option requires 'id'. Pass the id of the job to replace.",
      );
    }
    const job = this.#newJobs([data], call, id)[0] as NewJob;
    await this.#callLimit.run(
      (one) => this.#replacer.replace(id, job, tx, one),
      callLimitsOfAdd(call),
    );
    return { id, added: true };
  }

  addMany(list: Iterable<T>, options?: api.AddManyOptions): Promise<string[]> {
    return this.#within('addMany', options, () => this.#addMany(list, options));
  }

  async #addMany(list: Iterable<T>, options?: api.AddManyOptions): Promise<string[]> {
    const all = checkOption(anyList<T>('job data values, one per job'), 'list', list);
    const call = checkOption(optionsOf.addMany, '', options);
    return (await this.#add(this.#newJobs(all, call), call)).map(({ id }) => id);
  }

  work(handler: api.JobHandler<T, R>, options?: api.WorkOptions): api.Worker<T> {
    checkOption(callback, 'handler', handler);
    const { concurrency, leaseTtlMs } = checkOption(optionsOf.work, '', options);
    const parts = {
      jobStore: this.#jobStore,
      adder: this.#adder,
      handler: handler as api.JobHandler<Value>,
      concurrency,
      // Only on etcd does the lease need renewals, and therefore a long TTL. In other stores, the
      // TTL counts down only while the worker is dead or disconnected.
      leaseTtlMs: leaseTtlMs ?? (this.#jobStore.traits.isEtcd ? 10_000 : 1_000),
      failed: this.#failedLimits,
      callTimeoutMs: this.#callLimit.timeoutMs,
    };
    return unscoped(() => new QueueWorker<T>(parts));
  }

  async schedule(name: string, cron: string, options?: api.ScheduleOptions<T>): Promise<void> {
    checkOption(nameOption, 'name', name);
    const call = checkOption(optionsOf.schedule, '', options);
    await this.#run('schedule', callLimitsOfAdd(call), (jobStore) =>
      saveSchedule(jobStore, { name, cron }, call),
    );
  }

  async unschedule(name: string, options?: api.QueueCallOptions): Promise<boolean> {
    checkOption(nameOption, 'name', name);
    return await this.#run('unschedule', checkCallOptions(options), (jobStore) =>
      deleteSchedule(jobStore, name),
    );
  }

  async schedules(options?: api.QueueCallOptions): Promise<api.ScheduleInfo[]> {
    return (await this.#run('schedules', checkCallOptions(options), readSchedules)).map(
      scheduleInfoOf,
    );
  }

  async counts(options?: api.QueueCallOptions): Promise<api.JobCounts> {
    const counts = await this.#run('counts', checkCallOptions(options), (jobStore) =>
      jobStore.counts(),
    );
    const { waiting, delayed, active, failed } = counts;
    return { waiting, delayed, active, failed };
  }

  async metrics(options?: api.QueueCallOptions): Promise<api.QueueMetrics> {
    return await this.#run('metrics', checkCallOptions(options), metricsOf);
  }

  async job(id: string, options?: api.QueueCallOptions): Promise<api.JobInfo<T, R> | undefined> {
    checkOption(tables.idOption, 'id', id);
    return await this.#run('job', checkCallOptions(options), (jobStore) =>
      jobInfo<T, R>(jobStore, id),
    );
  }

  async jobs(
    state: api.JobState | 'completed',
    options?: api.PageOptions,
  ): Promise<api.JobPage<T, R>> {
    checkOption(tables.anyStateOption, 'state', state);
    const { limit, after, reverse, ...bounds } = checkOption(optionsOf.page, '', options);
    checkCursor(state, after);
    const page = { limit, after, reverse };
    return await this.#run('jobs', bounds, (jobStore) => jobPage<T, R>(jobStore, state, page));
  }

  async result(id: string, options?: api.QueueCallOptions): Promise<R> {
    checkOption(tables.idOption, 'id', id);
    const watches = this.#jobStore;
    const wait = (call: Call): ReturnType<typeof waitForFinishedJob> =>
      waitForFinishedJob({ jobStore: watches.boundTo(call), watches }, id, call.signal);
    const job = await withoutTransaction(watches.traits, { method: 'queue.result' }, () =>
      noDefaultTimeout.run(wait, checkCallOptions(options)),
    );
    // Throw the job's error outside the timed call. Inside it, the job's own `RAFT_TIMEOUT` would
    // be mistaken for a timeout of the call.
    return resultOf<R>(watches, job);
  }

  retry(id: string, options?: api.JobChangeOptions): Promise<boolean> {
    return this.#within('retry', options, () => this.#retry(id, options));
  }

  async #retry(id: string, options?: api.JobChangeOptions): Promise<boolean> {
    return await this.#edit(id, checkChangeOptions(options), () => ({ job, successor }) => {
      const change = job && keepsId(job, successor) ? retried(job) : undefined;
      return change && { changes: [change] };
    });
  }

  remove(id: string, options?: api.RemoveOptions): Promise<boolean> {
    return this.#within('remove', options, () => this.#remove(id, options));
  }

  async #remove(id: string, options?: api.RemoveOptions): Promise<boolean> {
    const { state, ...call } = checkOption(optionsOf.remove, '', options);
    return await this.#edit(id, call, (jobStore) => async ({ job, successor }) => {
      const visible = keepsId(job, successor) ? job : successor;
      if (visible === undefined || (state ?? stateOf(visible)) !== stateOf(visible))
        return undefined;
      return (await isRunning(jobStore, job)) ? undefined : { changes: removalsOf(successor, job) };
    });
  }

  cancel(id: string, options?: api.JobChangeOptions): Promise<boolean> {
    return this.#within('cancel', options, () => this.#cancel(id, options));
  }

  async #cancel(id: string, options?: api.JobChangeOptions): Promise<boolean> {
    return await this.#edit(
      id,
      checkChangeOptions(options),
      (jobStore) =>
        async ({ job, successor }) => {
          if (!successor && !isPending(job)) return undefined;
          const isCancelled = await isRunning(jobStore, job);
          const hasGrace = isCancelled && job?.record.group !== undefined;
          return {
            changes: removalsOf(successor, job).map((one) => ({ ...one, isCancelled, hasGrace })),
          };
        },
    );
  }

  async pause(options?: api.QueueCallOptions): Promise<void> {
    await this.#run('pause', checkCallOptions(options), (jobStore) =>
      changeRules(jobStore, (rules) => ({ ...rules, isPaused: true })),
    );
  }

  async resume(options?: api.QueueCallOptions): Promise<void> {
    await this.#run('resume', checkCallOptions(options), (jobStore) =>
      changeRules(jobStore, ({ isPaused: _, ...limits }) => limits),
    );
  }

  async isPaused(options?: api.QueueCallOptions): Promise<boolean> {
    return (await this.#run('isPaused', checkCallOptions(options), readRules)).isPaused === true;
  }

  async setLimits(limits: api.WorkLimits, options?: api.QueueCallOptions): Promise<void> {
    const checked = tables.limitsOf(limits);
    await this.#run('setLimits', checkCallOptions(options), (jobStore) =>
      changeRules(jobStore, ({ isPaused }) => ({ ...checked, ...(isPaused && { isPaused }) })),
    );
  }

  async limits(options?: api.QueueCallOptions): Promise<api.WorkLimits> {
    const { isPaused: _, ...limits } = await this.#run(
      'limits',
      checkCallOptions(options),
      readRules,
    );
    return limits;
  }

  async clear(options?: api.QueueCallOptions): Promise<void> {
    if (typeof options === 'string') {
      throw optionError(
        'options',
        `clear() deletes all jobs and schedules, so it does not accept ${describe(options)}. To ` +
          'delete only some jobs, list them with jobs(), and call remove() for each.',
      );
    }
    await this.#run('clear', checkCallOptions(options), ({ store, prefix }) =>
      store.delete({ prefix }),
    );
  }

  /** Runs a call that has no `tx` option. */
  #run<V>(
    name: string,
    bounds: CallLimitOptions,
    work: (jobStore: JobStore) => Promise<V>,
  ): Promise<V> {
    return withoutTransaction(this.#jobStore.traits, { method: `queue.${name}` }, () =>
      this.#callLimit.run((call) => work(this.#jobStore.boundTo(call)), bounds),
    );
  }

  /** Runs a call that takes the `tx` option. */
  #within<V>(name: string, options: unknown, call: () => Promise<V>): Promise<V> {
    return withinTransaction(this.#jobStore.traits, { method: `queue.${name}`, options }, call);
  }

  #add(jobs: readonly NewJob[], options: tables.CheckedAddMany): Promise<api.AddResult[]> {
    const { tx } = options;
    return this.#callLimit.run((call) => this.#adder.add(jobs, tx, call), callLimitsOfAdd(options));
  }

  #newJobs(list: readonly T[], call: tables.CheckedAddMany, id?: string): NewJob[] {
    const { priority, delayMs } = call;
    const addedAt = nowMs();
    const isDelayed = delayMs > 0;
    const fields: { addedAt: number; id?: string; dueAt?: number } = { addedAt };
    if (id !== undefined) fields.id = id;
    if (isDelayed) fields.dueAt = addedAt + delayMs;
    return list.map((data, at) => {
      try {
        const { body, bytes } = this.#jobStore.records.bodyOf(data, call);
        return { body, bytes, priority, fields, isDelayed };
      } catch (error) {
        if (list.length === 1 || !isRaftError(error)) throw error;
        const details = { ...error.details, index: at };
        throw new RaftError(error.code, `Cannot add the job at list[${at}]. ${error.message}`, {
          details,
        });
      }
    });
  }

  #edit(
    id: string,
    { tx, ...bounds }: CheckedChange,
    decideIn: (jobStore: JobStore) => Decide,
  ): Promise<boolean> {
    checkOption(tables.idOption, 'id', id);
    const run = async (call: Call): Promise<boolean> => {
      const { late } = this.#adder;
      // The edit could otherwise find no job, and a failed `add` would create it afterwards.
      if (!late.isEmpty) await late.settled(call.signal);
      const jobStore = this.#jobStore.boundTo(call);
      if (tx === undefined) return await edit(jobStore, id, decideIn(jobStore));
      return await editWithin({ tx, signal: call.signal }, jobStore, id, decideIn(jobStore));
    };
    return this.#callLimit.run(run, bounds);
  }
}

/** Whether a live worker is running the job. */
async function isRunning(jobStore: JobStore, job?: StoredJob): Promise<boolean> {
  return job?.state === 'active' && (await jobStore.read(workerPath + job.section)).revision > 0;
}

function callLimitsOfAdd({ callTimeoutMs, signal }: tables.CheckedAddCall): CallLimitOptions {
  return { timeoutMs: callTimeoutMs, signal };
}

function first(results: readonly api.AddResult[]): api.AddResult {
  return results[0] as api.AddResult;
}
