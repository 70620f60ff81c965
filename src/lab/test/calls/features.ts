/**
 * Connects `simulate`, the deterministic simulation tester, to features: the libraries on top of
 * the store, such as the queue and the cache. Each feature reports to a `FeatureObserver` from this
 * file.
 *
 * The report of a failed run then shows the feature's own calls, events and warnings, such as a
 * call of `exports.add`, instead of the store calls behind them. Faults still affect those store
 * calls.
 *
 * A feature can also ask to _spare_ a piece of work, that is, to protect it from further faults, if
 * one more fault would fail it permanently. An example is a job on its last attempt. In most seeds,
 * random faults are then suspended for the whole run until the feature releases that work, or until
 * `sparedPointsMax` injection points have passed. An _injection point_ is an event at which a
 * random fault may begin, such as a store call.
 */
import { outcomeClaimedBy } from '../../../api/write-outcome.ts';
import { isRaftError } from '../../../base/errors.ts';
import { isRecord } from '../../../base/options/fields.ts';
import type { Feature, FeatureObserver } from '../../../base/runtime/simulated.ts';
import type { SimThread } from '../thread.ts';
import {
  type BegunCall,
  type Call,
  callText,
  type EndedCall,
  endedCall,
  errorText,
  featureOf,
  type OuterCall,
  type Step,
  valueText,
} from './call.ts';
import { callSiteOf } from './call-site.ts';
import { keysOf } from './call-table.ts';

type Method = (...args: unknown[]) => Promise<unknown>;

/** The part of the current run's shared state (the `TestBed`, or `bed`) that `Features` uses. */
export interface FeatureHost {
  /** Whether completed calls and events are recorded in `calls`. */
  readonly isTraced: boolean;
  readonly calls: EndedCall[];
  /** For each error, the call that the failure report names as its source. */
  readonly failedCalls: WeakMap<object, BegunCall>;
}

/**
 * The maximum number of fault injection points for which a piece of work is spared, so that work
 * which never finishes cannot suppress all faults.
 */
const sparedPointsMax = 250;
/**
 * One in this many seeds ignores requests to spare work. These are odd seeds, which inject
 * combinations of faults.
 */
const unsparedEvery = 4;
const warningsMax = 3;

interface Running {
  readonly feature: Feature;
  readonly outer?: OuterCall;
  steps?: Call['steps'];
}

export class Features {
  readonly #bed: FeatureHost;
  readonly #spares: boolean;
  /** The features in use, by the prefix of their keys. */
  readonly #known = new Map<string, Feature>();
  readonly #warnings = new Set<{ readonly text: string }>();
  /** The number of injection points for which each piece of work is still spared, by id. */
  readonly #spared = new Map<string, number>();
  /**
   * The feature whose code is on the call stack, and the steps of any transaction that it has
   * started in that time. This covers only synchronous execution, so it ends at the feature's first
   * `await`. Later store calls are recognized by their keys.
   */
  #running: Running | undefined;
  /** The pending calls of features, by the client that made them. */
  readonly #outerCalls = new Map<SimThread, Set<OuterCall>>();

  constructor(bed: FeatureHost, seed: number) {
    this.#bed = bed;
    this.#spares = seed % unsparedEvery !== 3;
  }

  observerOf(thread: SimThread, feature: Feature): FeatureObserver {
    this.#known.set(feature.prefix, feature);
    const call: FeatureObserver['call'] = (method, args, run) =>
      this.#track(thread, feature, { method, args, site: callSiteOf(call) }, run);
    return {
      call,
      methods: (object, label, names) => this.#trackMethods(object, label, names, feature, thread),
      hide: (run) => this.#within({ feature }, run),
      event: (words, values, how) => this.#recordEvent(thread, () => eventText(words, values), how),
      warn: (words, values) => {
        const warning = { text: eventText(words, values) };
        this.#warnings.add(warning);
        return () => this.#warnings.delete(warning);
      },
      spare: (id) => {
        if (this.#spares) this.#spared.set(id, sparedPointsMax);
      },
      release: (id) => this.#spared.delete(id),
    };
  }

  /**
   * Returns a store call, marked with a feature's name if that feature is `#running` or owns all
   * the keys in the call.
   *
   * As a side effect, a transaction's list of steps is saved in `#running`, so that `#track` can
   * show the steps as part of the feature's call.
   */
  mark<Made extends Call>(call: Made): Made {
    if (this.#known.size === 0) return call;
    if (this.#running && call.method === 'transaction') this.#running.steps = call.steps;
    const feature = this.#running?.feature ?? this.#ownerOf(call);
    return feature === undefined ? call : { ...call, feature: feature.name };
  }

  /**
   * Returns the application's call that an internal store call of this client probably serves: the
   * one that is starting, or else the oldest pending one of that feature.
   */
  outerCallOf(thread: SimThread, feature: string): OuterCall | undefined {
    const pending = this.#outerCalls.get(thread) ?? [];
    if (this.#running?.outer) return this.#running.outer;
    for (const outer of pending) if (outer.feature === feature) return outer;
    return undefined;
  }

  /** The features' current warnings, as lines for the error of a failed run. */
  get warnings(): string[] {
    return [...new Set(Array.from(this.#warnings, ({ text }) => text))].slice(0, warningsMax);
  }

  /**
   * Whether some work is being spared. If so, no client, node or network fault may begin at random,
   * and no connection is lost.
   */
  get isSparing(): boolean {
    return this.#spared.size > 0;
  }

  /** Counts a fault injection point against each piece of spared work. */
  countInjectionPoint(): void {
    for (const [id, left] of this.#spared) {
      if (left > 0) this.#spared.set(id, left - 1);
      else this.#spared.delete(id);
    }
  }

  /** Returns the feature whose prefix covers all the keys and ranges of a call, if there is one. */
  #ownerOf(step: Step): Feature | undefined {
    // `check`, a precondition step, has its key inside an object, where `keysOf` does not look.
    const keys = step.method === 'check' ? [Object(step.args[0]).key] : keysOf(step);
    const starts = keys.map((key) => (typeof key === 'string' ? key : Object(key).prefix));
    const owns = ({ prefix }: Feature): boolean =>
      starts.every((start) => typeof start === 'string' && start.startsWith(prefix));
    return starts.length === 0 ? undefined : [...this.#known.values()].find(owns);
  }

  #within<T>(running: Running, run: () => T): T {
    const outer = this.#running;
    this.#running = running;
    try {
      return run();
    } finally {
      this.#running = outer;
    }
  }

  #trackMethods(
    object: object,
    label: string,
    names: readonly string[],
    feature: Feature,
    thread: SimThread,
  ): void {
    for (const name of names) {
      const original = Reflect.get(object, name) as Method;
      const entry: Method = (...args) => {
        const made = { method: `${label}.${name}`, args, site: callSiteOf(entry) };
        return this.#track(thread, feature, made, () => original.apply(object, args));
      };
      Object.defineProperty(object, name, { value: entry, writable: true, configurable: true });
    }
  }

  /** Runs one call of a feature's API, and records it from start to completion. */
  #track<T>(
    thread: SimThread,
    feature: Feature,
    { method, args, site }: Pick<BegunCall, 'method' | 'args' | 'site'>,
    run: () => Promise<T>,
  ): Promise<T> {
    const bed = this.#bed;
    const outer: OuterCall = { method, site, feature: feature.name };
    const running: Running = { feature, outer };
    const outerCalls = this.#outerCalls.getOrInsertComputed(thread, () => new Set());
    outerCalls.add(outer);
    const result = this.#within(running, run);
    const { steps } = running;
    const [client, begunAt] = [thread.id, thread.nowMs()];
    // An `untilMs` of 0 means that no timeout is recorded for the call.
    const call = { method, args: args.map(withoutTx), steps, client, site, begunAt, untilMs: 0 };
    // Format the call now, because the application may mutate its arguments later. A transaction
    // must wait until the end, when its steps are known.
    const early = bed.isTraced && steps === undefined ? callText(call) : undefined;
    // As in Jepsen, `info` means that it is unknown whether the call took effect.
    const end = (outcome: 'ok' | 'fail' | 'info', outcomeText: () => string): void => {
      thread.featureCalls.delete(call);
      outerCalls.delete(outer);
      if (!bed.isTraced) return;
      const asked = early ?? callText(call);
      bed.calls.push(
        endedCall(call, { at: thread.nowMs(), asked, outcomeText: outcomeText(), outcome }),
      );
    };
    thread.featureCalls.add(call);
    return result.then(
      (value) => {
        const isVoid = value === undefined && !method.endsWith('.get');
        end('ok', () => (isVoid ? '' : `: ${valueText(value)}`));
        return value;
      },
      (error: unknown) => {
        if (isRaftError(error)) {
          // Attribute the error to this call instead of one of the feature's internal store calls.
          // If it came from a store call of the application, keep that call.
          const inner = bed.failedCalls.get(error);
          if (inner === undefined || featureOf(inner)) bed.failedCalls.set(error, call);
        }
        end(outcomeClaimedBy(error) === 'unknown' ? 'info' : 'fail', () => errorText(error));
        throw error;
      },
    );
  }

  #recordEvent(thread: SimThread, text: () => string, outcome: 'ok' | 'fail'): void {
    const { isTraced, calls } = this.#bed;
    if (!isTraced) return;
    const at = thread.nowMs();
    calls.push({ at, client: thread.id, text: text(), begunAt: at, outcome, isEvent: true });
  }
}

function eventText(words: string, values: readonly unknown[]): string {
  return `${words}: ${values.map(valueText).join(', ')}`;
}

/** Abbreviates the `tx` option, because a transaction would be printed as a list of its methods. */
function withoutTx(arg: unknown): unknown {
  const hasTx = isRecord(arg) && typeof Object(Object(arg).tx).get === 'function';
  return hasTx ? { ...arg, tx: '…' } : arg;
}
