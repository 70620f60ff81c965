/**
 * A generated program that makes random calls on a queue with workers, handlers and schedules. A
 * "rest" is the quiet state at the end of a round, and a "sight" is what the observer reads then.
 */

import { type Event, nowMs } from '../agent.ts';
import { observer } from '../clients.ts';
import type { Call } from '../dice.ts';
import type { Made } from '../history.ts';
import type { Program, Run } from '../rounds.ts';
import { deadEndOf, type Moment } from '../search.ts';
import { type Context, has, openCalls, paddingMax, queueCalls, states, statesOf } from './calls.ts';
import { Commits } from './commits.ts';
import { faultOfCrash, faultOfRound } from './events.ts';
import { faultOfGroups, graceEndOf } from './groups.ts';
import { identityOf, markPrefix } from './handlers.ts';
import { jobModel, roundingMs, scheduleModel } from './model.ts';
import { addedBy, infosIn, jobOperations, scheduleOperations } from './operations.ts';
import { faultOf, hasCalled, type Sight } from './rests.ts';
import { faultOfRules } from './rules.ts';
import { holdMsOf, stallsOf } from './stalls.ts';

/** The maximum size of a failed job, including its error's stack but not its padding. */
const failedBytes = 4_000;
/** Without a fault, a handler starts within this time after its job is claimed. */
const momentMs = 150;
/** The default transaction timeout, which applies to calls with `tx`. */
const transactionTimeoutMs = 5_000;

export const queueProgram = (run: Run): Program => new QueueProgram(run);

class QueueProgram implements Program {
  readonly storesStacks = true;
  readonly #run: Run;
  readonly #open: Call;
  /** The workers that have neither closed nor crashed, by handle. */
  readonly #workers = new Map();
  /** The runs of handlers, by handle. Each has its events by their type, and its worker. */
  readonly #runs = new Map();
  /** The key of each id, the latest last. */
  readonly #keys = new Map<string, string>();
  /** The ids that the observer has found missing since they were last used. */
  readonly #gone = new Set<string>();
  readonly #storedAt = new Map<string, number>();
  /** The observer's view at each rest. */
  readonly #sights: Sight[] = [];
  readonly #opened = new Set<string>();
  #sight: Sight | undefined;
  #marks: object | undefined;
  #commits: Commits | undefined;
  #fault: string | undefined;

  constructor(run: Run) {
    this.#run = run;
    this.#open = run.dice.call(openCalls, undefined);
  }

  async begin(): Promise<void> {
    await this.#run.look('openQueue');
    if (!this.#run.clients.isRealTime) this.#commits = new Commits(this.#run);
  }

  draw(name: string): Call | undefined {
    const { dice, clients, history, send } = this.#run;
    if (!this.#opened.has(name)) {
      send(name, this.#open);
      this.#opened.add(name);
    }
    const call = dice.call(queueCalls, this.#contextOf(name));
    if (clients.knows?.(name, call) === false) return undefined;
    const { method, handle, options } = call;
    if (method === 'queue.work') {
      const { concurrency = 1 } = options;
      const times = { beginMs: nowMs(), lagMs: clients.isRealTime ? 1_000 : 0 };
      this.#workers.set(handle, { name, handle, concurrency, slots: concurrency, ...times });
    }
    // In real time, an idle worker may notice the `clear` only in the next round.
    if (method === 'queue.clear' && clients.isRealTime) history.noteFault();
    if (method === 'worker.close') this.#workers.get(handle).slots = 0;
    return call;
  }

  onEvent(name: string, event: Event): void {
    const { type, handle, worker, id, key, atMs, outcome } = event;
    const { history } = this.#run;
    const run = this.#runs.get(handle);
    if (type === 'close') {
      if (this.#runningOn({ handle }).length > 0)
        this.#fault ??= `${handle} has closed beside a handler that it has not aborted`;
      this.#workers.delete(handle);
    } else if (type === 'start') {
      const dateMs = atMs - history.dateToNowMs;
      const own = this.#workers.get(worker);
      const beside = own && this.#runningOn(own).length;
      const fields = {
        worker: own,
        beside,
        progress: [],
        holdMs: holdMsOf(event, this.#runs.values(), history),
      };
      this.#runs.set(handle, { start: { ...event, dateMs }, ...fields });
      this.#learn(id, key);
    } else if (type === 'taken') {
      event.sinceMs = this.#workers.get(handle)?.beginMs ?? 0;
      this.#learn(id, key);
    } else if (type === 'seen') {
      // Record a listener's read as a call. It follows the event, even if the clock hasn't
      // advanced.
      outcome.beginMs = Math.min(outcome.endMs, outcome.beginMs + 0.0001);
      history.calls.push({
        name,
        call: { method: 'queue.job', args: [id] },
        sentMs: outcome.beginMs,
        outcome,
      });
    } else if (type === 'progress') run.progress.push({ ...event });
    else if (type === 'progressed') run.progress[event.serial - 1].outcome = outcome;
    else if (type === 'error') {
      const calls = this.#runningOn({ handle }).flatMap(({ progress }) => progress);
      for (const call of calls.filter((one) => !one.outcome)) call.hasMetError = true;
    } else {
      if (run[type]) this.#fault ??= `${handle} has the event ${type} twice`;
      run[type] = event;
    }
  }

  onCrash(name: string): void {
    this.#opened.delete(name);
    const crashMs = this.#run.history.events.at(-1).atMs;
    for (const worker of [...this.#workers.values()].filter((one) => one.name === name)) {
      for (const run of this.#runningOn(worker)) run.crashMs = crashMs;
      this.#workers.delete(worker.handle);
    }
  }

  isOfModel(made: Made): boolean {
    const {
      call: { method, options },
      outcome: { code, beginMs, endMs },
    } = made;
    if (method === 'queue.result')
      return code === 'RAFT_TIMEOUT' && endMs + roundingMs >= beginMs + options.timeoutMs;
    // With tiny limits, a call can take seconds. `awaitProgress` decides whether it was stuck.
    if (code === 'RAFT_TIMEOUT' && this.#run.clients.hasSmallLimits) {
      // In the methods that create jobs, `timeoutMs` limits the handler and not the call.
      const createsJobs = /^queue\.(?:add|addMany|schedule)$/.test(method);
      const ownLimitMs = createsJobs ? options?.callTimeoutMs : options?.timeoutMs;
      const limitMs = options?.tx ? transactionTimeoutMs : ownLimitMs;
      return endMs + roundingMs >= beginMs + limitMs;
    }
    return code === 'thrown' && options.tx === 'throws';
  }

  mayWait({ call }: Made): boolean {
    const { signal, timeoutMs = Infinity } = call.options ?? {};
    return (
      /^(?:worker.close|queue.result)$/.test(call.method) &&
      typeof signal !== 'number' &&
      timeoutMs > 1_000
    );
  }

  async stalls(): Promise<string[]> {
    const {
      clients: { openQueue },
      history,
    } = this.#run;
    const sight = await this.#readSight();
    this.#sight = sight;
    const workers = [...this.#workers.values()].map((one) => ({
      ...one,
      running: this.#runningOn(one),
      stopping: [...this.#runs.values()].filter(
        (run) => run.worker === one && graceEndOf(run) > sight.nowMs,
      ),
    }));
    const runs = [...this.#runs.values()];
    const { options } = this.#open;
    this.#learnFromCalls();
    const storedAt = this.#storedAt;
    const stalls = stallsOf({
      sight,
      history,
      workers,
      runs,
      storedAt,
      options,
      mergedStarts: openQueue && this.#commits?.startsAfter(sight.atMs - sight.limits.windowMs),
    });
    const waiting = runs.filter((run) => this.#awaitsResponse(run));
    if (stalls.length === 0)
      await this.#readUnlisted([...states, 'completed'].flatMap((state) => sight[state]));
    return [...stalls, ...waiting.map(({ start }) => `no response to a call of ${start.handle}`)];
  }

  workers() {
    return [...this.#workers.values()];
  }

  rest(): boolean {
    const { history, clients } = this.#run;
    const sight = this.#sight;
    const seen = new Set(this.#keys.values());
    for (const run of [...this.#workers.values()].flatMap((worker) => this.#runningOn(worker)))
      if (!run.finishing && run.start.atMs < sight.nowMs) run.restMs = sight.nowMs;
    const sinceLastRest = { sinceMs: this.#sights.at(-1)?.nowMs, untilMs: sight.endMs };
    const mayTrim = ({ failedAt }) => this.#mayTrim(sinceLastRest, failedAt + history.dateToNowMs);
    const fault =
      this.#fault ??
      this.#commits?.fault ??
      faultOf(history, [this.#sights.at(-1), sight], { seen, mayTrim }) ??
      faultOfRound(history, this.#runs) ??
      (clients.isRealTime ? undefined : faultOfCrash(history, this.#runs, sight));
    if (fault) history.fail(fault);
    this.#sights.push(sight);
    return true;
  }

  async verify(): Promise<void> {
    this.#commits?.close();
    const { history, clients } = this.#run;
    this.#marks ??= await this.#readMarks();
    const marks = this.#marks;
    this.#learnFromCalls();
    for (const run of this.#runs.values()) run.claimMs = this.#earliestClaimOf(run);
    const model = jobModel({
      mayLose: (moment) => history.roundsAt(moment).some(({ hasFaults }) => hasFaults),
      mayTrim: (moment, failedMs) => this.#mayTrim(moment, failedMs),
    });
    const searches = [
      [model, jobOperations(history, { keys: this.#keys, runs: this.#runs, marks })],
      [scheduleModel, scheduleOperations(history)],
    ];
    for (const [model, operations] of searches) {
      for (const [key, own] of operations) {
        const deadEnd = deadEndOf(model, own);
        if (deadEnd) history.failAt(key, deadEnd);
      }
    }
    const { isRealTime } = clients;
    const past = { history, runs: this.#runs, sights: this.#sights, isRealTime };
    const fault = faultOfRules(past) ?? faultOfGroups(past);
    if (fault) history.fail(fault.text, fault.atMs);
  }

  /** Reads the queue's state, omitting the features that this seed does not use. */
  async #readSight(): Promise<Sight> {
    const { dice, look } = this.#run;
    const times = { atMs: Date.now(), nowMs: nowMs() };
    const listed = statesOf(dice);
    const [counts, schedules, isPaused, limits, ...pages] = await Promise.all([
      this.#readCounts(),
      look('queue.schedules'),
      has(dice, 'pause') && look('queue.isPaused'),
      has(dice, 'limits') ? look('queue.limits') : {},
      ...listed.map((state) => this.#readJobs(state)),
    ]);
    const lists = Object.fromEntries(listed.map((state, at) => [state, pages[at]]));
    return {
      completed: [],
      ...lists,
      counts,
      schedules,
      isPaused,
      limits,
      ...times,
      endMs: nowMs(),
    };
  }

  /** Reads the job counts. Each seed uses one of the three methods that report them. */
  async #readCounts(): Promise<object> {
    const { dice, look } = this.#run;
    const method = ['queue.counts', 'queue.metrics', 'queuePrometheus'][
      dice.taste('counts', [0, 1, 1, 2])
    ];
    const result = await look(method);
    if (typeof result !== 'string') return result;
    const sample = (end: string) => Number(result.match(`${end}} (\\S+)`)?.[1] ?? 0);
    const named = (name: string) => sample(`\nbalsa_queue_${name}\\{[^}]*`);
    return {
      ...Object.fromEntries(states.map((state) => [state, sample(`state="${state}"`)])),
      ...{ completedTotal: named('completed_total'), failedTotal: named('failed_total') },
      oldestDueMs: 1_000 * named('oldest_due_seconds'),
    };
  }

  async #readJobs(state: string, after?: string): Promise<object[]> {
    const { dice, look } = this.#run;
    const options = { limit: dice.taste('page', [5, 1_000, 1_000]), after };
    const { jobs, next } = await look('queue.jobs', [state], { options });
    return next ? [...jobs, ...(await this.#readJobs(state, next))] : jobs;
  }

  /** Reads the marker keys. Workers keep running, so the model treats this as a concurrent read. */
  async #readMarks(): Promise<object> {
    const { history, look } = this.#run;
    const entries = await look('entries', [{ prefix: markPrefix }]);
    const { beginMs, endMs } = history.calls.findLast(({ name }) => name === observer).outcome;
    const list = entries.flatMap(({ key, value }) =>
      Array(value).fill(key.slice(markPrefix.length)),
    );
    return { list, times: { beginMs, endMs } };
  }

  #learn(id: string, key: string): void {
    this.#keys.delete(id);
    this.#keys.set(id, key);
    this.#gone.delete(id);
  }

  #learnFromCalls(): void {
    for (const made of this.#run.history.calls.filter((one) => one.outcome && !one.isLearnt)) {
      made.isLearnt = true;
      const { result, endMs } = made.outcome;
      const jobs = [...infosIn(made).map(identityOf), ...(result ? addedBy(made) : [])];
      for (const { token } of jobs.filter((one) => !this.#storedAt.has(one.token)))
        this.#storedAt.set(token, endMs - this.#run.history.dateToNowMs);
      for (const info of infosIn(made)) this.#learn(info.id, identityOf(info).key);
      for (const [at, { key }] of result ? addedBy(made).entries() : [])
        this.#learn(result.id ?? result[at], key);
    }
  }

  /** Reads unlisted jobs by id, because only such a read shows the model that a job was lost. */
  async #readUnlisted(listed: readonly { id: string }[]): Promise<void> {
    const unlisted = [...this.#keys.keys()].filter(
      (id) => !this.#gone.has(id) && !listed.some((one) => one.id === id),
    );
    for (const id of unlisted) this.#gone.add(id);
    await Promise.all(unlisted.map((id) => this.#run.look('queue.job', [id])));
  }

  #runningOn({ handle }): object[] {
    return [...this.#runs.values()].filter(({ start, stop }) => start.worker === handle && !stop);
  }

  #earliestClaimOf({ start: { atMs, name }, worker }): number {
    const { history, clients } = this.#run;
    // A job that must run alone also holds back the other jobs of its claim.
    const hasHeld = (run) =>
      run.holdMs > 0 &&
      run.start.name === name &&
      run.start.atMs <= atMs &&
      atMs <= run.start.atMs + run.holdMs + momentMs;
    if (clients.isRealTime || [...this.#runs.values()].some(hasHeld)) return worker.beginMs;
    const [round] = history.roundsAt({ sinceMs: atMs - momentMs, untilMs: atMs });
    const isHurt = history
      .roundsAt({ sinceMs: round.beginMs, untilMs: atMs })
      .some((one) => one.hasFaults);
    return Math.max(worker.beginMs, (isHurt ? round.beginMs : atMs) - momentMs);
  }

  #awaitsResponse({ start, finishing, finished, progress }): boolean {
    const isCrash = ({ type, name, atMs }) =>
      type === 'crash' && name === start.name && atMs >= start.atMs;
    const isOpen = (finishing && !finished) || progress.some(({ outcome }) => !outcome);
    return isOpen && !this.#run.history.events.some(isCrash);
  }

  #mayTrim(moment: Moment, failedMs: number): boolean {
    const { history } = this.#run;
    const { failedMax = Infinity, failedBytesMax = Infinity, failedKeepMs } = this.#open.options;
    if (failedMs + failedKeepMs - roundingMs <= moment.untilMs) return true;
    if (failedMax === Infinity && failedBytesMax === Infinity) return false;
    return history.roundsAt(moment).some((round) => {
      const index = history.rounds.indexOf(round);
      if (round === history.round || hasCalled(round, /clear|remove|retry|replace/)) return true;
      const { failed } = this.#sights[index];
      // Trimming is allowed if the remaining failed jobs leave no space for the largest job.
      const bytes = failed.map(({ data }) => failedBytes + (data?.padding?.length ?? 0));
      return (
        failed.length >= failedMax ||
        bytes.reduce((sum, own) => sum + own, failedBytes + paddingMax) > failedBytesMax
      );
    });
  }

  #contextOf(name: string): Context {
    this.#learnFromCalls();
    const { calls } = this.#run.history;
    const workers = [...this.#workers.values()].filter((worker) => worker.name === name);
    const isOpen = ({ start, stop, finishing }) =>
      workers.some(({ handle }) => handle === start.worker) &&
      !finishing &&
      // A handler that has lost its job may still end.
      (!stop || (stop.how.startsWith('RAFT_') && stop.atMs > nowMs() - 500));
    const pages = calls.filter(({ outcome }) => outcome?.result?.next).slice(-2);
    return {
      isPaused: this.#sight?.isPaused ?? false,
      failed: this.#sight?.failed.map(({ id }) => [id]) ?? [],
      backlog: this.#sight?.waiting.length ?? 0,
      workerCount: [...this.#workers.values()].filter(({ slots }) => slots > 0).length,
      ids: [...this.#keys].slice(-8),
      workers: workers.filter(({ slots }) => slots > 0).map(({ handle }) => handle),
      running: [...this.#runs.values()].filter(isOpen).map(({ start }) => start.handle),
      cursors: pages.map(({ call, outcome }) => [call.args[0], outcome.result.next]),
    };
  }
}
