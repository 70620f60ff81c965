/**
 * Derives from the history where each cached value came from, and which calls may have removed it.
 */
import type { Call } from '../dice.ts';
import type { History, Made, Round } from '../history.ts';
import type { LoadSpec } from './calls.ts';
import { bytesOf, fingerprintOf, valueFrom } from './values.ts';

/** The options of a handle, with the defaults of the guide. */
export interface Handle {
  readonly bytesMax: number;
  readonly ttlMs: number;
  readonly timeoutMs: number;
  readonly storeWaitMs: number;
  readonly loadWaitMs: number;
  readonly hasOnError: boolean;
  readonly hasSmallLimits: boolean;
}

/** A call that may remove entries. It takes effect within this interval, if at all. */
export interface Change {
  readonly made: Made;
  readonly beginMs: number;
  readonly endMs: number;
}

/** The origin of a value: a `set`, or a load that has started. The times are those of either. */
export interface Source extends Change {
  readonly key: string;
  readonly spec: LoadSpec;
  /** The value's fingerprint, as an agent reports it. */
  readonly value: string;
  readonly tags: readonly string[];
  /** 0 for an error or `undefined`, which must not be cached. */
  readonly ttlMs: number;
  readonly isLoad: boolean;
  /** Whether the load started because another call's load took too long or left no value. */
  isSecond: boolean;
}

/** How long after its round a write with an unknown outcome can still be in flight. */
const lateMs = 700;
const fingerprints = new WeakMap<LoadSpec, string>();

export function handleOf({ args, options }: Call): Handle {
  const { ttlMs = Infinity, timeoutMs = Infinity, loadWaitMs = 30_000 } = options;
  const { storeWaitMs = options.timeoutMs ?? 1_000, onError: hasOnError = false } = options;
  const waits = { timeoutMs, storeWaitMs, loadWaitMs };
  return { bytesMax: args[0], ttlMs, ...waits, hasOnError, hasSmallLimits: !!args[1] };
}

export function beginOf({ outcome, sentMs }: Made): number {
  return outcome?.beginMs ?? sentMs;
}

/** Returns the most bytes that a `set` or `getOrLoad` adds, including its load lock and tags. */
export function costOf({ call }: Made): number {
  const textBytes = (text: string) =>
    3 * (text.length > 200 ? 45 : Buffer.byteLength(JSON.stringify(text)));
  const tags = (call.options?.tags ?? []).map((tag) => 200 + textBytes(tag));
  const own = 250 + textBytes(call.args[0]) + 1.5 * bytesOf(call.args[1]).max;
  return tags.reduce((sum, bytes) => sum + bytes, own);
}

export class Sources {
  readonly all: Source[] = [];
  readonly #changes: Change[] = [];
  readonly #possibleTags = new Map<Source, readonly string[]>();
  readonly #history: History;
  readonly #isRealTime: boolean;

  constructor(history: History, handles: ReadonlyMap<string, Handle>, isRealTime: boolean) {
    this.#history = history;
    this.#isRealTime = isRealTime;
    const times = new Map(history.events.map((one) => [`${one.type} ${one.serial}`, one.atMs]));
    for (const made of history.calls) {
      const { method, args, serial, handle } = made.call;
      const beginMs = times.get(`committing ${serial}`) ?? beginOf(made);
      const change = { made, beginMs, endMs: this.#endOf(made) };
      if (/^cache\.(?:set|delete|invalidate|clear)$/.test(method) && !isRefused(made)) {
        // The first attempts of a transaction may end later than its events say.
        this.#changes.push(
          made.outcome?.kind === 'ok' ? change : { ...change, beginMs: made.sentMs },
        );
        if (method === 'cache.set') this.all.push(sourceOf(change, handles.get(handle)));
      }
      const loadMs = method === 'cache.getOrLoad' ? times.get(`load ${args[1].serial}`) : undefined;
      if (loadMs === undefined) continue;
      const endMs = times.get(`loaded ${args[1].serial}`) ?? this.#crashAfter(made);
      this.all.push(sourceOf({ made, beginMs: loadMs, endMs }, handles.get(handle)));
    }
    for (const source of this.all) source.isSecond ||= source.isLoad && this.#isLetDown(source);
  }

  /**
   * Whether the call may have waited for another handle's load, and then found yet another load.
   */
  #isLetDown({ made, key, beginMs }: Source): boolean {
    const met = this.loadsDuring(key, beginOf(made), beginMs).filter((one) => one.made !== made);
    return met.length > 1 && met.some((one) => one.made.call.handle !== made.call.handle);
  }

  /** Returns the loads that may have held the key's load lock in the given interval. */
  loadsDuring(key: string, sinceMs: number, untilMs: number): Source[] {
    const endOf = ({ made, endMs }: Source) =>
      made.outcome?.kind === 'ok' ? made.outcome.endMs : endMs + lateMs;
    return this.of(key).filter(
      (one) => one.isLoad && beginOf(one.made) <= untilMs && endOf(one) >= sinceMs,
    );
  }

  of(key: string): Source[] {
    return this.all.filter((source) => source.key === key);
  }

  /** The tags of a source and, for a load, those of every entry or claim that it may have replaced. */
  possibleTagsOf(source: Source): readonly string[] {
    if (this.#possibleTags.has(source)) return this.#possibleTags.get(source);
    const tags = new Set(source.tags);
    // A load lock can outlive a call that never loaded, so check calls rather than loads.
    const calls = this.#history.calls.filter(
      ({ call }) => /^cache\.(?:set|getOrLoad)$/.test(call.method) && call.args[0] === source.key,
    );
    const chain = new Set(source.isLoad ? [source.made] : []);
    for (const load of chain) {
      for (const earlier of calls.filter((one) => this.#mayReplace(load, one))) {
        for (const tag of earlier.call.options?.tags ?? []) tags.add(tag);
        if (earlier.call.method === 'cache.getOrLoad') chain.add(earlier);
      }
    }
    this.#possibleTags.set(source, [...tags]);
    return [...tags];
  }

  /** False if `earlier` began too late, or if a change between the two calls ended its entry. */
  #mayReplace(load: Made, earlier: Made): boolean {
    const endOf = ({ outcome }: Made) => (outcome?.kind === 'ok' ? outcome.endMs : Infinity);
    if (earlier.sentMs > endOf(load)) return false;
    const { args, options } = earlier.call;
    const isBetween = ({ made, beginMs }: Change) =>
      beginMs > endOf(earlier) + lateMs && endOf(made) < beginOf(load);
    return !this.changesOf({ made: earlier, key: args[0], tags: options?.tags ?? [] }).some(
      isBetween,
    );
  }

  /** Returns the other calls that remove a source's entry if they take effect after it. */
  changesOf({ made, key, tags }: Pick<Source, 'made' | 'key' | 'tags'>): Change[] {
    return this.#changes.filter(({ made: other }) => {
      const { method, args } = other.call;
      if (method === 'cache.invalidate') return args.flat().some((tag) => tags.includes(tag));
      return other !== made && (method === 'cache.clear' || args[0] === key);
    });
  }

  roundAt(atMs: number): Round {
    return this.#history.rounds.findLast(({ beginMs }) => beginMs <= atMs);
  }

  #endOf({ outcome }: Made): number {
    if (outcome?.kind !== 'unknown') return outcome?.endMs ?? Infinity;
    return this.#isRealTime ? Infinity : this.roundAt(outcome.endMs).endMs + lateMs;
  }

  #crashAfter({ name, sentMs }: Made): number {
    const isIt = (event) => event.type === 'crash' && event.name === name && event.atMs >= sentMs;
    return this.#history.events.find(isIt)?.atMs ?? Infinity;
  }
}

function isRefused({ outcome }: Made): boolean {
  return outcome?.kind === 'rejected';
}

function sourceOf(change: Change, handle: Handle): Source {
  const { method, args, options } = change.made.call;
  const [key, spec] = args as [string, LoadSpec];
  if (!fingerprints.has(spec)) {
    fingerprints.set(spec, spec.throws ? `error ${spec.serial}` : fingerprintOf(valueFrom(spec)));
  }
  const isLoad = method === 'cache.getOrLoad';
  const isValue = !spec.throws && spec.kind !== 'undefined';
  return {
    ...{ ...change, key, spec, isLoad, value: fingerprints.get(spec) },
    tags: options?.tags ?? [],
    ttlMs: isValue ? (options?.ttlMs ?? handle.ttlMs) : 0,
    isSecond: isLoad && change.beginMs - beginOf(change.made) >= handle.loadWaitMs,
  };
}
