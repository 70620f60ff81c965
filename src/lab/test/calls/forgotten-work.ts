/**
 * Detects a missing `await` in a test that runs under `simulate`. If the test returns while a
 * `sim.run` or a call to a store, queue or cache is still pending, the test could pass although
 * that work was never checked. This file fails such a run.
 *
 * A correct test can leave work pending too, such as a heartbeat or the loser of a race, so the
 * check has two steps:
 *
 * First it picks the _suspects_. In a run without random faults, pending work is suspect no matter
 * when it started. A fault can delay work that would normally have finished, so in a run with
 * faults, only work that started just as the test returned is suspect.
 *
 * Then the simulation continues for a while. A suspect was forgotten if it finishes and its result
 * reaches a _floating_ promise, one that nothing awaits, catches or races (`floating-promises.ts`).
 * An endless task such as a worker or a watch never finishes, and so is never reported.
 */
import { RaftError } from '../../../base/errors.ts';
import type { FeatureObserver } from '../../../base/runtime/simulated.ts';
import { nextTurn } from '../../../base/time/clock.ts';
import type { World } from '../../sim/world.ts';
import { type Call, callText, clientSubject, clientText, featureOf } from './call.ts';
import { type CallSite, callSiteOf } from './call-site.ts';
import { caught, type Floating, FloatingPromises, markDirect } from './floating-promises.ts';

type Method = (...args: unknown[]) => Promise<unknown>;

/** What this file needs from a simulated process. `SimThread` implements it. */
interface Process {
  readonly id: string;
  readonly isSilent: boolean;
  readonly timersFired: number;
  readonly runs: ReadonlySet<unknown>;
  readonly calls: ReadonlySet<unknown>;
  readonly timers: ReadonlySet<{ readonly isRef: () => boolean }>;
}

export interface Work {
  readonly thread: Process;
  /** `undefined` for a `sim.run`. */
  readonly call: Call | undefined;
  readonly site: CallSite;
  readonly begunAtMs: number;
  /** Whether the process made the same call before it last slept, as a polling loop does. */
  readonly isRepeated: boolean;
  hasFailed: boolean;
}

/** The state of the check while the simulation continues after the test has returned. */
interface Inquiry {
  readonly promises: FloatingPromises<Work>;
  readonly suspects: readonly Work[];
  /** The work that was pending when the test returned, or has begun since. */
  readonly late: Work[];
}

/** The steps for which a suspect may run before it counts as a background task. */
const stepsMax = 10_000;
const shownMax = 8;
/**
 * For each call of `simulate`, the suspects that turned out not to be forgotten. Later seeds skip
 * them instead of waiting for them again.
 */
const cleared = new WeakMap<object, Set<string>>();

export class ForgottenWork {
  /** The async ids of the promises that timer callbacks have created, which no test can await. */
  readonly timerPromises: Set<number> = new Set();
  readonly #world: World;
  /** The pending work, with the promise that the application has for it. */
  readonly #pending = new Map<Work, object>();
  /**
   * For each call site in each process, the process's `timersFired` at the first call from there.
   */
  readonly #firstUses = new Map<string, number>();
  #inquiry: Inquiry | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Starts tracking a call, or a `sim.run` if `call` is omitted. Returns the promise that the
   * application gets in place of `result`.
   */
  watch<T>(thread: Process, site: CallSite, result: Promise<T>, call?: Call): Promise<T> {
    if (call && featureOf(call)) return result;
    const id = idOf({ thread, site });
    const firstUse = this.#firstUses.getOrInsert(id, thread.timersFired);
    const [begunAtMs, isRepeated] = [this.#world.time.nowMs(), firstUse < thread.timersFired];
    const work: Work = { thread, call, site, begunAtMs, isRepeated, hasFailed: false };
    this.#inquiry?.late.push(work);
    const watched = result.then(
      (value) => {
        this.#end(work);
        return value;
      },
      (error: unknown) => {
        work.hasFailed = true;
        this.#end(work);
        throw error;
      },
    );
    this.#pending.set(work, watched);
    return markDirect(watched);
  }

  /** Extends the observer of a queue or cache, so that the calls of its methods are watched. */
  observing(thread: Process, observer: FeatureObserver): FeatureObserver {
    const methods: FeatureObserver['methods'] = (object, label, names) => {
      observer.methods(object, label, names);
      for (const name of names) {
        const original = Reflect.get(object, name) as Method;
        const method = `${label}.${name}`;
        const entry: Method = (...args) =>
          this.watch(thread, callSiteOf(entry), original(...args), { method, args });
        Reflect.set(object, name, entry);
      }
    };
    return { ...observer, methods };
  }

  /**
   * Returns the work that the test, which has just returned, may have forgotten. `simulation`
   * identifies the call of `simulate`.
   */
  suspects({ hadFaults, simulation }: { hadFaults: boolean; simulation: object }): Work[] {
    const nowMs = this.#world.time.nowMs();
    const known = cleared.get(simulation);
    return [...this.#pending].flatMap(([work, promise]) => {
      if (caught.has(promise) || work.thread.isSilent || known?.has(idOf(work))) return [];
      return work.begunAtMs === nowMs || !hadFaults ? work : [];
    });
  }

  /**
   * Continues the simulation, and resolves to an error if any of the suspects was forgotten.
   * `unhandled` collects the unhandled rejections of the run.
   */
  async finish(
    suspects: readonly Work[],
    { unhandled, simulation }: { unhandled: ReadonlyMap<object, unknown>; simulation: object },
  ): Promise<RaftError | undefined> {
    using promises = new FloatingPromises<Work>();
    const [late, endMs] = [[...this.#pending.keys()], this.#world.time.nowMs()];
    this.#inquiry = { promises, suspects, late };
    const isForgotten = ({ id, cause, isDirect }: Floating<Work>): boolean => {
      const { thread, call, begunAtMs, hasFailed } = cause;
      if (this.timerPromises.has(id)) return false;
      if (call && isDirect) return true;
      // The floating promise is not the call's own, but may be that of an async function. In a busy
      // process, that function may be an event handler, which is not meant to be awaited.
      if (call && !isIdle(thread)) return false;
      return begunAtMs === endMs || hasFailed || !hasOnlyStopped(thread, late);
    };
    const found = (): Floating<Work>[] => promises.list(unhandled).filter(isForgotten);
    const isOpen = (): boolean =>
      found().length === 0 && !suspects.every(({ thread }) => isIdle(thread));
    let steps = 0;
    await this.#world.runWhile(() => steps++ < stepsMax && isOpen());
    await nextTurn();
    this.#inquiry = undefined;
    const causes = found();
    const forgotten = suspects.filter((work) => causes.some(({ cause }) => cause === work));
    if (forgotten.length > 0) return forgottenError(forgotten);
    const known = cleared.getOrInsert(simulation, new Set());
    for (const work of suspects) known.add(idOf(work));
    return undefined;
  }

  #end(work: Work): void {
    this.#pending.delete(work);
    if (this.#inquiry === undefined) return;
    const { promises, suspects } = this.#inquiry;
    if (suspects.includes(work)) promises.attribute(work);
    else if (work.call === undefined) promises.attribute(undefined);
  }
}

/**
 * Whether the process's calls since the test returned could be just the last iteration of a polling
 * loop: each one repeats an earlier call, and no call site occurs twice.
 */
function hasOnlyStopped(process: Process, late: readonly Work[]): boolean {
  const calls = late.filter(({ thread, call }) => call && thread === process);
  const sites = new Set(calls.map(({ site }) => site));
  return sites.size === calls.length && calls.every(({ isRepeated }) => isRepeated);
}

function idOf({ thread, site }: Pick<Work, 'thread' | 'site'>): string {
  return `${site.id} ${thread.id}`;
}

function isIdle({ runs, calls, timers }: Process): boolean {
  return runs.size + calls.size === 0 && ![...timers].some(({ isRef }) => isRef());
}

function forgottenError(forgotten: readonly Work[]): RaftError {
  // If a `sim.run` is reported, omit the pending calls of its client.
  const running = forgotten.filter(({ call }) => call === undefined).map(({ thread }) => thread);
  const lines = forgotten
    .filter(({ call, thread }) => call === undefined || !running.includes(thread))
    .map(({ thread, call, site }) => {
      const at = site.line === undefined ? '' : ` (at ${site.line})`;
      return call === undefined
        ? `The sim.run() of ${clientText(thread.id)}${at} was still running.`
        : `${clientSubject(thread.id)} had called ${callText(call)}${at}, which was still pending.`;
    });
  const more = lines.length - shownMax;
  const text = [
    'The test returned before all of its work had finished. An await is probably missing.',
    ...lines.slice(0, shownMax),
    ...(more > 0 ? [`There are ${more} more.`] : []),
    'Await the work, and every async function that leads to it. If the result does not matter, ' +
      'add .catch(() => {}) to the outermost call.',
  ];
  return new RaftError('RAFT_SIMULATION_STUCK', text.join('\n  '));
}
