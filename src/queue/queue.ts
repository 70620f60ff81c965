/** The methods of a queue. They check their arguments, and leave the rest to the other files. */

import { type Bounds, CallLimit } from '../api/bounds/call-limit.js';
import { isRaftError, orNothing, RaftError } from '../errors.js';
import { anyList, callback, checkOption, group, invalidValue } from '../options/options.js';
import { Adder, type NewJob } from './adder.js';
import { nowMs } from './ambient.js';
import { type Change, commitAll, moved } from './changes.js';
import { priorityIn, timeIn } from './keys.js';
import type { Ledger, StoredJob } from './ledger.js';
import { metricsOf } from './metrics.js';
import * as tables from './options.js';
import { declare, readSchedules, undeclare } from './schedules.js';
import type * as api from './types.js';
import { QueueWorker } from './worker/worker.js';

const known = {
  add: group(tables.addOptions, {}),
  addMany: group(tables.addManyOptions, {}),
  work: group(tables.workOptions, {}),
  schedule: group(tables.scheduleOptions, {}),
  remove: group(tables.removeOptions, {}),
  page: group(tables.pageOptions, {}),
};

export class StoreQueue<T> implements api.Queue<T> {
  readonly name: string;
  readonly #ledger: Ledger;
  readonly #adder: Adder;
  readonly #failedMax: number;
  readonly #limit: CallLimit;

  constructor(ledger: Ledger, { failedMax, callTimeoutMs }: Required<api.QueueOptions>) {
    this.name = ledger.name;
    this.#ledger = ledger;
    this.#adder = new Adder(ledger);
    this.#failedMax = failedMax;
    this.#limit = new CallLimit(callTimeoutMs);
  }

  async add(data: T, options?: api.AddOptions, extra?: unknown): Promise<api.AddResult> {
    // In other queues a name comes first. Its options must not be ignored.
    if (extra !== undefined) throw invalidValue('the third argument', extra, 'add(data, options)');
    const call = checkOption(known.add, '', options);
    return this.#add(this.#newJobs([data], call, call.id), call).then(first);
  }

  async addMany(list: Iterable<T>, options?: api.AddManyOptions): Promise<string[]> {
    const all = checkOption(anyList<T>('the data of each job'), 'list', list);
    const call = checkOption(known.addMany, '', options);
    return (await this.#add(this.#newJobs(all, call), call)).map(({ id }) => id);
  }

  work(handler: api.JobHandler<T>, options?: api.WorkOptions): api.Worker<T> {
    checkOption(callback, 'handler', handler);
    const { concurrency, leaseTtlMs } = checkOption(known.work, '', options);
    return new QueueWorker<T>({
      ledger: this.#ledger,
      adder: this.#adder,
      handler: handler as api.JobHandler,
      concurrency,
      // Only etcd needs renewals. Elsewhere the time passes only for a worker that is dead or cut off.
      leaseTtlMs: leaseTtlMs ?? (this.#ledger.traits.isEtcd ? 10_000 : 1_000),
      failedMax: this.#failedMax,
      callTimeoutMs: this.#limit.timeoutMs,
    });
  }

  async schedule(name: string, cron: string, options?: api.ScheduleOptions<T>): Promise<void> {
    checkOption(tables.nameOption, 'name', name);
    const call = checkOption(known.schedule, '', options);
    await this.#run(boundsOfAdd(call), (ledger) => declare(ledger, { name, cron }, call));
  }

  async unschedule(name: string, options?: api.QueueCallOptions): Promise<boolean> {
    checkOption(tables.nameOption, 'name', name);
    return await this.#run(tables.boundsOf(options), (ledger) => undeclare(ledger, name));
  }

  async schedules(options?: api.QueueCallOptions): Promise<api.ScheduleInfo[]> {
    return (await this.#run(tables.boundsOf(options), readSchedules)).map(({ name, record }) => {
      return { name, cron: record.cron, timeZone: record.timeZone, nextAt: record.nextAt };
    });
  }

  async counts(options?: api.QueueCallOptions): Promise<api.JobCounts> {
    return await this.#run(tables.boundsOf(options), (ledger) => ledger.counts());
  }

  async metrics(options?: api.QueueCallOptions): Promise<api.QueueMetrics> {
    return await this.#run(tables.boundsOf(options), metricsOf);
  }

  async job(id: string, options?: api.QueueCallOptions): Promise<api.JobInfo<T> | undefined> {
    checkOption(tables.idOption, 'id', id);
    const job = await this.#run(tables.boundsOf(options), (ledger) => ledger.find(id));
    return job && this.#infoOf(job);
  }

  async jobs(state: api.JobState, options?: api.PageOptions): Promise<api.JobPage<T>> {
    const prefix = `${checkOption(tables.stateOption, 'state', state)}/`;
    const { limit, after, ...bounds } = checkOption(known.page, '', options);
    if (after !== undefined && !after.startsWith(prefix)) {
      throw invalidValue('after', after, `the next of a page of ${state} jobs`);
    }
    const found = await this.#run(bounds, (ledger) =>
      ledger.jobs({ prefix, gt: after, limit: limit + 1 }),
    );
    const last = found.length > limit ? found[limit - 1] : undefined;
    const jobs = found.slice(0, limit).map((job) => this.#infoOf(job));
    return { jobs, next: last && this.#ledger.pathOf(last.key) };
  }

  async retry(id: string, options?: api.QueueCallOptions): Promise<boolean> {
    return await this.#change(id, tables.boundsOf(options), (job) => {
      const dueAt = nowMs();
      if (job.state === 'failed') return moved(job, 'waiting', { dueAt, attempts: 0, losses: 0 });
      return job.state === 'delayed' ? moved(job, 'waiting', { dueAt }) : undefined;
    });
  }

  async remove(id: string, options?: api.RemoveOptions): Promise<boolean> {
    const { state, ...bounds } = checkOption(known.remove, '', options);
    return await this.#change(id, bounds, async (job, ledger) => {
      if (state !== undefined && job.state !== state) return undefined;
      const workers = job.state === 'active' ? await ledger.workers() : [];
      return workers.some(({ name }) => name === job.group) ? undefined : { job };
    });
  }

  async clear(options?: api.QueueCallOptions): Promise<void> {
    await this.#run(tables.boundsOf(options), ({ store, prefix }) => store.delete({ prefix }));
  }

  #run<R>(bounds: Bounds, work: (ledger: Ledger) => Promise<R>): Promise<R> {
    return this.#limit.run((call) => work(this.#ledger.boundTo(call)), bounds);
  }

  #add(jobs: readonly NewJob[], options: tables.CheckedAddMany): Promise<api.AddResult[]> {
    return this.#limit.run((call) => this.#adder.add(jobs, options.tx, call), boundsOfAdd(options));
  }

  #newJobs(list: readonly T[], call: tables.CheckedAddMany, id?: string): NewJob[] {
    const { priority, delayMs } = call;
    const [addedAt, isDelayed] = [nowMs(), delayMs > 0];
    const fields = {
      addedAt,
      ...(id !== undefined && { id }),
      ...(isDelayed && { dueAt: addedAt + delayMs }),
    };
    return list.map((data, at) => {
      try {
        const { body, bytes } = this.#ledger.records.bodyOf(data, call);
        return { body, bytes, priority, fields, isDelayed };
      } catch (error) {
        if (list.length === 1 || !isRaftError(error)) throw error;
        const details = { ...error.details, index: at };
        throw new RaftError(error.code, `list[${at}]: ${error.message}`, { details });
      }
    });
  }

  /** Decides again if the job has moved meanwhile. */
  async #change(
    id: string,
    bounds: Bounds,
    decide: (job: StoredJob, ledger: Ledger) => Promise<Change | undefined> | Change | undefined,
  ): Promise<boolean> {
    checkOption(tables.idOption, 'id', id);
    return await this.#run(bounds, async (ledger) => {
      for (;;) {
        const job = await ledger.find(id);
        const change = job && (await decide(job, ledger));
        if (change === undefined) return false;
        if (await commitAll(ledger, [change])) return true;
      }
    });
  }

  #infoOf(job: StoredJob): api.JobInfo<T> {
    const { id, state, rank, record } = job;
    const { attempts = 0, attemptsMax, addedAt, dueAt = addedAt, error, schedule } = record;
    return {
      id,
      state,
      // Data that this Node.js cannot create must not hide the other jobs.
      data: orNothing(() => this.#ledger.records.dataOf<T>(record)) as T,
      priority: priorityIn(rank),
      attempts,
      attemptsMax,
      addedAt,
      dueAt,
      failedAt: state === 'failed' ? timeIn(job) : undefined,
      error,
      schedule,
    };
  }
}

function boundsOfAdd({ callTimeoutMs, signal }: tables.CheckedAddCall): Bounds {
  return { timeoutMs: callTimeoutMs, signal };
}

function first(results: readonly api.AddResult[]): api.AddResult {
  return results[0] as api.AddResult;
}
