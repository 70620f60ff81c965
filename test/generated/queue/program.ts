/** Random calls of a queue, with its workers, handlers and schedules. */
import { type Event, nowMs } from '../agent.js';
import { observer } from '../clients.js';
import type { Call } from '../dice.js';
import type { Made } from '../history.js';
import type { Program, Run } from '../rounds.js';
import { deadEndOf, type Moment } from '../search.js';
import { type Context, openCalls, queueCalls, states } from './calls.js';
import { faultOfRound } from './events.js';
import { identityOf, markPrefix } from './methods.js';
import { jobModel, scheduleModel } from './model.js';
import { addedBy, infosIn, jobOperations, scheduleOperations } from './operations.js';
import { faultOf, hasCalled, type Sight, stallsOf } from './rests.js';

export const queueProgram = (run: Run): Program => new QueueProgram(run);

class QueueProgram implements Program {
  readonly #run: Run;
  readonly #open: Call;
  readonly #failedMax: number;
  /** Those that have neither closed nor crashed, by handle. */
  readonly #workers = new Map();
  /** The runs of handlers, by handle. Each has its events by their type, and its worker. */
  readonly #runs = new Map();
  /** The key of each id, the latest last. */
  readonly #keys = new Map<string, string>();
  /** The ids that the observer has not found since they were last heard of. */
  readonly #gone = new Set<string>();
  /** That of each rest. */
  readonly #sights: Sight[] = [];
  readonly #opened = new Set<string>();
  #sight: Sight | undefined;
  #marks: object | undefined;

  constructor(run: Run) {
    this.#run = run;
    this.#open = run.dice.call(openCalls, undefined);
    this.#failedMax = this.#open.options.failedMax ?? Infinity;
  }

  async begin(): Promise<void> {
    await this.#run.look('openQueue');
  }

  draw(name: string): Call | undefined {
    const { dice, clients, send } = this.#run;
    if (clients.knows?.(name, { method: 'openQueue' }) === false) return undefined;
    if (!this.#opened.has(name)) {
      const isKnown = clients.knows?.(name, this.#open) !== false;
      const { callTimeoutMs, ...others } = this.#open.options;
      send(name, isKnown ? this.#open : { ...this.#open, options: others });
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
    // In real time, an idle worker may hear of it only in the next round.
    if (method === 'queue.clear' && clients.isRealTime) this.#run.history.noteFault();
    if (method === 'worker.close') this.#workers.get(handle).slots = 0;
    return call;
  }

  onEvent(_name: string, event: Event): void {
    const { type, handle, worker, id, key, atMs } = event;
    if (type === 'close') this.#workers.delete(handle);
    else if (type === 'start') {
      const dateMs = atMs - this.#run.history.dateToNowMs;
      const own = this.#workers.get(worker);
      const beside = own && this.#runningOn(own).length;
      this.#runs.set(handle, { start: { ...event, dateMs }, worker: own, beside });
      this.#learn(id, key);
    } else if (type !== 'error') this.#runs.get(handle)[type] = event;
  }

  onCrash(name: string): void {
    this.#opened.delete(name);
    for (const worker of this.#workers.values())
      if (worker.name === name) this.#workers.delete(worker.handle);
  }

  isOfModel({ call, outcome }: Made): boolean {
    return outcome.code === 'thrown' && call.options.tx === 'throws';
  }

  mayWait({ call }: Made): boolean {
    const { signal, timeoutMs = Infinity } = call.options ?? {};
    return call.method === 'worker.close' && typeof signal !== 'number' && timeoutMs > 1_000;
  }

  async stalls(): Promise<string[]> {
    const { look } = this.#run;
    const times = { atMs: Date.now(), nowMs: nowMs() };
    const [counts, schedules, ...pages] = await Promise.all([
      this.#readCounts(),
      look('queue.schedules'),
      ...states.map((state) => this.#readJobs(state)),
    ]);
    const lists = Object.fromEntries(states.map((state, at) => [state, pages[at]]));
    this.#sight = { ...lists, counts, schedules, ...times };
    const workers = [...this.#workers.values()].map((one) => ({
      ...one,
      running: this.#runningOn(one),
    }));
    const stalls = stallsOf(this.#sight, workers, this.#failedMax);
    const finishing = [...this.#runs.values()].filter((run) => this.#isFinishing(run));
    if (stalls.length === 0) await this.#readUnlisted(pages.flat());
    return [
      ...stalls,
      ...finishing.map(({ start }) => `no answer to the finish of ${start.handle}`),
    ];
  }

  rest(): boolean {
    const { history } = this.#run;
    const seen = new Set(this.#keys.values());
    const fault =
      faultOf(history, [this.#sights.at(-1), this.#sight], seen) ??
      faultOfRound(history, this.#runs);
    if (fault) history.fail(fault);
    this.#sights.push(this.#sight);
    return true;
  }

  async verify(): Promise<void> {
    const { history } = this.#run;
    this.#marks ??= await this.#readMarks();
    const marks = this.#marks;
    this.#learnFromCalls();
    const model = jobModel({
      mayLose: (moment) => history.roundsAt(moment).some(({ hasFaults }) => hasFaults),
      mayTrim: (moment) => this.#mayTrim(moment),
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
  }

  /** Each seed has one of the three ways. */
  async #readCounts(): Promise<object> {
    const { dice, look } = this.#run;
    const method = ['queue.counts', 'queue.metrics', 'queuePrometheus'][
      dice.taste('counts', [0, 0, 1, 2])
    ];
    const result = await look(method);
    const countIn = (state: string) => Number(result.match(`state="${state}"} (\\d+)`)?.[1] ?? 0);
    return typeof result === 'string'
      ? Object.fromEntries(states.map((one) => [one, countIn(one)]))
      : result;
  }

  async #readJobs(state: string, after?: string): Promise<object[]> {
    const { dice, look } = this.#run;
    const options = { limit: dice.taste('page', [5, 1_000, 1_000]), after };
    const { jobs, next } = await look('queue.jobs', [state], { options });
    return next ? [...jobs, ...(await this.#readJobs(state, next))] : jobs;
  }

  /** The workers go on meanwhile, so this read is an operation like any other. */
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
      const { result } = made.outcome;
      for (const info of infosIn(made)) this.#learn(info.id, identityOf(info).key);
      for (const [at, { key }] of result ? addedBy(made).entries() : [])
        this.#learn(result.id ?? result[at], key);
    }
  }

  /** A job that is lost is in no list. Only a read of its id tells the model. */
  async #readUnlisted(listed: readonly { id: string }[]): Promise<void> {
    this.#learnFromCalls();
    const unlisted = [...this.#keys.keys()].filter(
      (id) => !this.#gone.has(id) && !listed.some((one) => one.id === id),
    );
    for (const id of unlisted) this.#gone.add(id);
    await Promise.all(unlisted.map((id) => this.#run.look('queue.job', [id])));
  }

  #runningOn({ handle }): object[] {
    return [...this.#runs.values()].filter(({ start, stop }) => start.worker === handle && !stop);
  }

  #isFinishing({ start, finishing, finished }): boolean {
    const isCrash = ({ type, name, atMs }) =>
      type === 'crash' && name === start.name && atMs >= start.atMs;
    return finishing && !finished && !this.#run.history.events.some(isCrash);
  }

  #mayTrim(moment: Moment): boolean {
    const { history } = this.#run;
    return history.roundsAt(moment).some((round) => {
      const { failed = [] } = this.#sights[history.rounds.indexOf(round)] ?? {};
      const mayHaveLeft = this.#failedMax < Infinity && hasCalled(round, /clear|remove|retry/);
      return (
        failed.length >= this.#failedMax ||
        mayHaveLeft ||
        (round === history.round && this.#failedMax < Infinity)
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
      backlog: this.#sight?.waiting.length ?? 0,
      workerCount: [...this.#workers.values()].filter(({ slots }) => slots > 0).length,
      ids: [...this.#keys].slice(-8),
      workers: workers.filter(({ slots }) => slots > 0).map(({ handle }) => handle),
      running: [...this.#runs.values()].filter(isOpen).map(({ start }) => start.handle),
      cursors: pages.map(({ call, outcome }) => [call.args[0], outcome.result.next]),
    };
  }
}
