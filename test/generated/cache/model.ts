/**
 * Checks the results of cache calls. A cache may evict any entry, so instead of searching for a
 * linearization, the model compares each result with the writes and loads of its key.
 */
import type { Clients } from '../clients.ts';
import { type History, lineOf, type Made } from '../history.ts';
import { tickMs } from './methods.ts';
import { beginOf, type Change, costOf, type Handle, type Source, Sources } from './sources.ts';
import { bytesOf } from './values.ts';

export interface Facts {
  readonly history: History;
  readonly clients: Clients;
  readonly handles: ReadonlyMap<string, Handle>;
  readonly valueBytesMax: number;
  /** The time from which the cache may have been short of space. */
  readonly crowdedMs: number;
  /** For each value's serial number, the last time at which the observer saw it stored. */
  readonly keptUntilMs: ReadonlyMap<number, number>;
  /** The time from which a full store may have lowered the cache's limit. */
  readonly filledMs: number;
}

/** A tolerance, because `Date` has a resolution of one millisecond. */
const clockMs = 2;
/** A timeout of `getOrLoad` may be an eighth late. */
const lateness = 9 / 8;
/** The most store calls in `getOrLoad`: two reads, a load lock, a reread, another lock, a write. */
const storeWaitsMax = 6;
/** The time allowed for polls and commits. */
const overheadMs = 700;

/** Throws if a result is wrong. */
export function verifyCalls(facts: Facts): void {
  const model = new Model(facts);
  for (const made of facts.history.calls) {
    const flaw = made.outcome && model.flawOf(made);
    if (flaw)
      facts.history.fail(`the model cannot explain ${lineOf(made)}\n  ${flaw}`, made.sentMs);
  }
}

/** Returns how long at least one of the loads was running in the given interval. */
function loadingMsOf(loads: readonly Source[], sinceMs: number, untilMs: number): number {
  let [totalMs, countedUntilMs] = [0, sinceMs];
  for (const load of loads.toSorted((one, other) => one.beginMs - other.beginMs)) {
    const endMs = Math.min(load.endMs, untilMs);
    totalMs += Math.max(0, endMs - Math.max(load.beginMs, countedUntilMs));
    countedUntilMs = Math.max(countedUntilMs, endMs);
  }
  return totalMs;
}

class Model {
  readonly #facts: Facts;
  readonly #sources: Sources;
  readonly #inheritedTags = new Map<Source, readonly string[]>();

  constructor(facts: Facts) {
    this.#facts = facts;
    this.#sources = new Sources(facts.history, facts.handles, facts.clients.isRealTime ?? false);
  }

  flawOf(made: Made): string | undefined {
    const { method } = made.call;
    const { kind, code, result, endMs } = made.outcome;
    if (kind !== 'ok') {
      const mayFail = method !== 'cache.getOrLoad' || /^(?:aborted|crashed)$/.test(code);
      return mayFail ? undefined : 'getOrLoad must not fail because of the store';
    }
    if (method === 'cache.set') return this.#flawOfSet(made);
    if (method === 'cache.stats') return this.#flawOfStats(made);
    if (method === 'cache.delete') return result ? undefined : this.#loss(made, endMs);
    if (method === 'cache.get') {
      return result.value === 'undefined' ? this.#loss(made, endMs) : this.#flawOfValue(made);
    }
    if (method !== 'cache.getOrLoad') return undefined;
    return (
      this.#flawOfValue(made) ||
      this.#needlessLoad(made) ||
      this.#delay(made) ||
      this.#thirdLoad(made)
    );
  }

  #handleOf({ call }: Made): Handle {
    return this.#facts.handles.get(call.handle);
  }

  /** Returns the writes and loads that could have produced a read's value. */
  #originsOf({ call, outcome }: Made): Source[] {
    const isOrigin = ({ value, beginMs, isLoad, made }: Source) =>
      value === outcome.result.value &&
      beginMs <= outcome.endMs &&
      (isLoad || made.outcome?.result !== false);
    return this.#sources.of(call.args[0]).filter(isOrigin);
  }

  #flawOfValue(read: Made): string | undefined {
    const flaws = this.#originsOf(read).map(
      (source) => this.#staleness(read, source) ?? this.#expiry(read, source),
    );
    return flaws.length === 0 ? 'its key never had this value' : flaws.every(Boolean) && flaws[0];
  }

  #staleness(read: Made, source: Source): string | undefined {
    const follows = ({ made, beginMs }: Change): boolean => {
      if (source.isLoad) return beginMs > source.beginMs;
      // The writes of one handle happen in the order of their calls.
      const isOrdered = made.call.handle === source.made.call.handle && !made.call.options?.tx;
      const isNext = isOrdered && made.call.serial > source.made.call.serial;
      // That includes a write that has failed, except across a crash.
      const { kind, code } = source.made.outcome ?? {};
      const isSettled = kind === 'unknown' && code !== 'crashed';
      return beginMs > source.endMs || (isNext && (kind === 'ok' || isSettled));
    };
    const asked = read.call.options?.tags ?? [];
    const later = this.#sources
      .changesOf({ ...source, tags: [...source.tags, ...asked] })
      .find((one) => one.made.outcome?.kind === 'ok' && one.endMs < beginOf(read) && follows(one));
    return later && `it is stale: ${lineOf(later.made)}\n  came after ${lineOf(source.made)}`;
  }

  #expiry(read: Made, { made, endMs, isLoad, ttlMs }: Source): string | undefined {
    const { outcome, call } = made;
    if (read === made) return undefined;
    const isShared = isLoad && read.call.method === call.method && read.call.handle === call.handle;
    if (ttlMs === 0 && !isShared) return `it must not be cached: ${lineOf(made)}`;
    let storedMs = isLoad ? Math.max(endMs, outcome?.endMs ?? Infinity) : outcome?.endMs;
    // The calls of a handle share a load until it is stored, even if its own call was aborted.
    if (isLoad && outcome?.kind !== 'ok' && (isShared || this.#facts.clients.isRealTime)) {
      storedMs = this.#sources.roundAt(storedMs).endMs + this.#handleOf(made).storeWaitMs;
    }
    return beginOf(read) > storedMs + ttlMs + clockMs && `it has expired: ${lineOf(made)}`;
  }

  /** Whether no fault or error kept a handle from using the store in the given interval. */
  #isCalm(made: Made, sinceMs: number, untilMs: number): boolean {
    const { history, clients } = this.#facts;
    const rounds = history.roundsAt({ sinceMs, untilMs });
    const isError = ({ type, atMs }) => type === 'error' && atMs >= sinceMs && atMs <= untilMs;
    const isSlow = clients.isRealTime || clients.hasSmallLimits;
    if (isSlow && !this.#handleOf(made).hasOnError) return false;
    return !rounds.some(({ hasFaults }) => hasFaults) && !history.events.some(isError);
  }

  /** Whether the cache must accept this call's value, provided that the store has space. */
  #fits(made: Made): boolean {
    const { handles, valueBytesMax } = this.#facts;
    const { args, options } = made.call;
    const texts = [args[0], ...(options?.tags ?? [])];
    const hasCapacity = valueBytesMax > 100_000 && !this.#handleOf(made).hasSmallLimits;
    const isPlain = texts.length < 5 && texts.every((text) => Buffer.byteLength(text) < 10);
    // An entry names the pages of its chunks, and must fit into one value.
    const hasFewChunks = bytesOf(args[1]).max < valueBytesMax * (valueBytesMax / 200);
    const bound = Math.min(...[...handles.values()].map(({ bytesMax }) => bytesMax));
    return (hasCapacity || isPlain) && hasFewChunks && costOf(made) < bound / 4;
  }

  /** Whether the source's entry, or its load lock, must exist at some time during the read. */
  #holds(source: Source, read: Made, untilMs: number, { ignoresOwnTags = false } = {}): boolean {
    const { made, isLoad, endMs, ttlMs } = source;
    const sinceMs = beginOf(made);
    const expiresMs = (isLoad ? endMs : sinceMs) + ttlMs - clockMs;
    if (made === read || made.outcome?.kind !== 'ok' || untilMs >= expiresMs) return false;
    const meets = (other: Change) => other.made !== read && other.endMs >= sinceMs;
    const tags = this.#sources.possibleTagsOf(source);
    const changes = this.#sources.changesOf({ ...source, tags }).filter(meets);
    if (changes.some(({ made: other }) => beginOf(other) <= untilMs)) return false;
    // A call with an additional tag misses the entry, and replaces it.
    const calls = [
      read,
      ...this.#sources.loadsDuring(source.key, sinceMs, untilMs).map((one) => one.made),
    ].filter((one) => !ignoresOwnTags || one !== read);
    const lacks = (tag: string) =>
      !source.tags.includes(tag) && !this.#inheritedTagsOf(source).includes(tag);
    if (calls.some(({ call }) => call.options?.tags?.some(lacks))) return false;
    // An etcd fault may revoke a lease early, which also ends a TTL early.
    const calmMs = this.#facts.clients.isEtcd && ttlMs < Infinity ? sinceMs : beginOf(read);
    if (!this.#isCalm(read, calmMs, untilMs)) return false;
    if (!isLoad) return made.outcome.result;
    const isRival = (other: Source) =>
      other.isSecond && other.made !== read && other.beginMs <= untilMs && other.endMs >= sinceMs;
    if (source.isSecond || this.#sources.of(source.key).some(isRival)) return false;
    return this.#fits(made) && this.#isCalm(made, sinceMs, made.outcome.endMs);
  }

  /** The tags that a load must have taken over from the valid entry that it replaced. */
  #inheritedTagsOf(load: Source): readonly string[] {
    const { crowdedMs, valueBytesMax } = this.#facts;
    const known = this.#inheritedTags.get(load);
    if (known) return known;
    // A load drops the tags that do not fit.
    const tags = this.#sources.possibleTagsOf(load);
    const { call } = load.made;
    const withAllTags = { ...load.made, call: { ...call, options: { tags } } };
    const hasSpace = load.endMs < crowdedMs && valueBytesMax > 100_000 && tags.length <= 128;
    if (!load.isLoad || !hasSpace || !this.#fits(withAllTags)) return [];
    const isReplaced = (source: Source) =>
      source.made.outcome?.endMs < beginOf(load.made) &&
      this.#holds(source, load.made, load.beginMs, { ignoresOwnTags: true });
    const replaced = this.#sources.of(load.key).find(isReplaced);
    const inherited = replaced ? [...replaced.tags, ...this.#inheritedTagsOf(replaced)] : [];
    this.#inheritedTags.set(load, inherited);
    return inherited;
  }

  /** Checks a miss. A cache may evict an entry only when it is short of space. */
  #loss(read: Made, untilMs: number): string | undefined {
    const { crowdedMs, keptUntilMs, clients } = this.#facts;
    // The observer sees an eviction a little later.
    const receivedMs = untilMs + overheadMs;
    const isPrompt =
      !clients.isRealTime && !clients.hasSmallLimits && this.#isCalm(read, untilMs, receivedMs);
    const isKept = ({ made }: Source) =>
      untilMs < crowdedMs || (isPrompt && keptUntilMs.get(made.call.args[1].serial) > receivedMs);
    const isLost = (source: Source) =>
      source.made.outcome?.endMs < beginOf(read) &&
      isKept(source) &&
      this.#holds(source, read, untilMs);
    const lost = this.#sources.of(read.call.args[0]).find(isLost);
    return lost && `it has missed the value of ${lineOf(lost.made)}`;
  }

  #needlessLoad(read: Made): string | undefined {
    const sources = this.#sources.of(read.call.args[0]);
    const own = sources.find(({ made }) => made === read);
    if (own === undefined) return undefined;
    if (own.beginMs >= this.#facts.crowdedMs) return this.#loss(read, own.beginMs);
    const isFirst = (source: Source) =>
      source.isLoad && source.beginMs <= own.beginMs && this.#holds(source, read, own.beginMs);
    const first = !own.isSecond && this.#fits(read) && sources.find(isFirst);
    if (first) return `it has loaded a key twice, after ${lineOf(first.made)}`;
    return this.#loss(read, own.beginMs);
  }

  /**
   * Checks that, even under faults, a call waits only for its own load and one more on its handle.
   */
  #delay(read: Made): string | undefined {
    const { history, clients } = this.#facts;
    if (clients.isRealTime) return undefined;
    const { storeWaitMs, loadWaitMs } = this.#handleOf(read);
    const { beginMs, endMs, result } = read.outcome;
    const isAwaited = ({ made, isSecond }: Source) =>
      made === read || (isSecond && made.call.handle === read.call.handle);
    const loads = this.#originsOf(read).filter(isAwaited);
    const loadMs = Math.max(0, ...loads.map((one) => Math.min(one.endMs, endMs) - one.beginMs));
    const sinceMs = this.#sources.roundAt(beginMs).beginMs;
    const mayHaveClaim = (made: Made) =>
      made.outcome?.kind !== 'ok' ||
      made.outcome.endMs >= sinceMs ||
      !this.#isCalm(made, made.sentMs, made.outcome.endMs);
    const isOther = (made: Made) =>
      made !== read &&
      made.call.method === read.call.method &&
      made.call.args[0] === read.call.args[0] &&
      made.sentMs <= endMs &&
      mayHaveClaim(made);
    const waitMs = history.calls.some(isOther) ? 2 * loadWaitMs : 0;
    const boundMs = lateness * (storeWaitsMax * (storeWaitMs + 8) + waitMs + 8) + loadMs;
    return (result.ticks - 1) * tickMs > boundMs && `it has taken longer than ${boundMs} ms`;
  }

  /**
   * Checks that, on a healthy store, a call lasts no longer than two of the loads that it overlaps.
   * In a nearly full cache, writes also wait for eviction, which `#delay` checks, so only the time
   * during which a load of the key runs is counted.
   */
  #thirdLoad(read: Made): string | undefined {
    const { clients, crowdedMs } = this.#facts;
    const { beginMs, endMs } = read.outcome;
    const loads = this.#sources.loadsDuring(read.call.args[0], beginMs, endMs);
    const sinceMs = Math.min(beginMs, ...loads.map(({ made }) => made.sentMs));
    if (clients.isRealTime || clients.hasSmallLimits || !this.#isCalm(read, sinceMs, endMs))
      return undefined;
    const times = loads.map((one) =>
      Math.max(0, Math.min(one.endMs, endMs) - Math.max(one.beginMs, beginMs)),
    );
    const [first = 0, second = 0] = times.sort((one, other) => other - one);
    const waitedMs = endMs < crowdedMs ? endMs - beginMs : loadingMsOf(loads, beginMs, endMs);
    return waitedMs > first + second + overheadMs && 'it has taken longer than two loads';
  }

  #flawOfSet(made: Made): string | undefined {
    const { result, endMs } = made.outcome;
    const isTooLarge = bytesOf(made.call.args[1]).min > this.#handleOf(made).bytesMax / 4;
    if (result) return isTooLarge && 'it takes more than a quarter of the bound';
    return endMs < this.#facts.filledMs && this.#fits(made) && 'the cache has room for it';
  }

  #flawOfStats(made: Made): string | undefined {
    const { history, crowdedMs } = this.#facts;
    const { result, endMs } = made.outcome;
    const { hits, misses, loads, evictions, hitRatio, bytesMax } = result;
    if (bytesMax > this.#handleOf(made).bytesMax) return 'it keeps to a higher bound than its own';
    if (hitRatio !== (hits && hits / (hits + misses))) return 'its ratio is not that of its counts';
    if (evictions > 0 && endMs < crowdedMs) return 'the cache has evicted without need';
    // A hit report may be counted twice if its outcome is unknown, or if it is still in flight.
    const isOther = ({ name, sentMs }: Made) =>
      name !== 'observer' && sentMs >= this.#sources.roundAt(made.sentMs).beginMs - 3_000;
    if (!this.#isCalm(made, history.rounds[0].beginMs, endMs)) return undefined;
    const earlier = history.calls.filter((one) => one !== made && one.sentMs <= endMs);
    const reads = earlier.filter(({ call }) => call.method.startsWith('cache.get')).length;
    const begun = this.#sources.all.filter((one) => one.isLoad && one.beginMs <= endMs).length;
    const factor = earlier.some(isOther) ? 2 : 1;
    return (hits + misses > factor * reads || loads > factor * begun) && 'it counts too much';
  }
}
