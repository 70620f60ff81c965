/**
 * Fails a seed of `simulate` whose test has returned without awaiting a `sim.run`, or a call to a
 * store, queue or cache. Whatever that work would have checked or written was never tested.
 *
 * A correct test may leave work pending too, so pending work is only a suspect if:
 *
 * - it began at the very instant at which the test returned, so that nothing can have waited for
 *   it, whichever faults were injected; or
 * - no random fault has slowed it down, and nothing handles its promise. For a `sim.run`, a plain
 *   `await` does not count, because the test would then not have returned.
 *
 * A suspect that never finishes is a background task, such as a worker, a watch or a heartbeat. To
 * tell, the simulation runs on for a while. Work with a `catch` handler, calls from a timer
 * callback, and clients that are crashed, paused or cut off are never suspects.
 */
import { RaftError } from '../../../base/errors.js';
import type { FeatureObserver } from '../../../base/runtime/simulated.js';
import type { World } from '../../sim/world.js';
import { type Call, callText, clientSubject, clientText, featureOf } from './call.js';
import { type CallSite, callSiteOf } from './call-site.js';

type Method = (...args: unknown[]) => Promise<unknown>;

/** What this file needs from a simulated process. `SimThread` implements it. */
interface Process {
  readonly id: string;
  readonly isSilent: boolean;
  readonly isInTimer: boolean;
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
  /** What the application has done with the promise. Combinators such as `race` call `then`. */
  use: 'none' | 'await' | 'then' | 'catch';
}

/** The steps for which a suspect may run before it counts as a background task. */
const stepsMax = 10_000;
const shownMax = 8;
/** The background tasks of each simulation, so that only the first seed has to wait for them. */
const backgroundTasks = new WeakMap<object, Set<string>>();

const workKey = Symbol('work');
type Watched = Promise<unknown> & { [workKey]?: Work };

/**
 * The prototype of a watched promise. `await` reads a promise's `constructor`, and calls no method
 * if that is `Promise`, so the getter notices an `await` without changing the order of callbacks.
 */
const watchedPrototype: object = Object.create(Promise.prototype, {
  constructor: {
    get(this: Watched): PromiseConstructor {
      const work = this[workKey];
      if (work?.use === 'none') work.use = 'await';
      return Promise;
    },
  },
  // biome-ignore lint/suspicious/noThenProperty: this is the prototype of real promises
  then: {
    writable: true,
    value(this: Watched, ...handlers: Parameters<Watched['then']>): Promise<unknown> {
      const work = this[workKey];
      if (work && work.use !== 'catch') work.use = handlers[0] ? 'then' : 'catch';
      return Promise.prototype.then.apply(this, handlers);
    },
  },
});

export class ForgottenWork {
  readonly #world: World;
  readonly #pending = new Set<Work>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns the promise to give to the application for a call, or without one for a `sim.run`. */
  watch<T>(thread: Process, site: CallSite, result: Promise<T>, call?: Call): Promise<T> {
    if (call && (thread.isInTimer || featureOf(call))) return result;
    const work: Work = { thread, call, site, begunAtMs: this.#world.time.nowMs(), use: 'none' };
    this.#pending.add(work);
    const watched = result.then(
      (value) => {
        this.#pending.delete(work);
        return value;
      },
      (error: unknown) => {
        this.#pending.delete(work);
        throw error;
      },
    );
    Object.defineProperty(watched, workKey, { value: work });
    return Object.setPrototypeOf(watched, watchedPrototype);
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
    const known = backgroundTasks.get(simulation);
    return [...this.#pending].filter((work) => {
      const { use, thread, call, begunAtMs } = work;
      if (use === 'catch' || thread.isSilent || known?.has(idOf(work))) return false;
      const isUnhandled = use === 'none' || (use === 'await' && call === undefined);
      return begunAtMs === nowMs || (isUnhandled && !hadFaults);
    });
  }

  /** Runs the simulation on, and resolves to an error if any of the suspects finishes. */
  async finish(
    suspects: readonly Work[],
    { test, simulation }: { test: Process; simulation: object },
  ): Promise<RaftError | undefined> {
    // Work whose promise is handled is part of a larger task, which must finish as a whole.
    const isFinished = (work: Work): boolean =>
      !this.#pending.has(work) &&
      (work.use === 'none' || (isIdle(work.thread) && (work.call !== undefined || isIdle(test))));
    let steps = 0;
    await this.#world.runWhile(() => steps++ < stepsMax && !suspects.some(isFinished));
    const forgotten = suspects.filter(isFinished);
    if (forgotten.length > 0) return forgottenError(forgotten);
    const known = backgroundTasks.get(simulation) ?? new Set();
    for (const work of suspects) known.add(idOf(work));
    backgroundTasks.set(simulation, known);
    return undefined;
  }
}

function idOf({ thread, site }: Work): string {
  return `${site.id} ${thread.id}`;
}

function isIdle({ runs, calls, timers }: Process): boolean {
  return runs.size + calls.size === 0 && ![...timers].some(({ isRef }) => isRef());
}

function forgottenError(forgotten: readonly Work[]): RaftError {
  // A run explains the calls that its client was making.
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
      'add .catch(() => {}) directly to the call.',
  ];
  return new RaftError('RAFT_SIMULATION_STUCK', text.join('\n  '));
}
