/**
 * What `getOrLoad` does after a miss.
 *
 *     put a claim at the key ──> load ──> replace the claim with the value, if it is still there
 *
 * The claim is the lock of the load, and also the proof that its value is fresh: whatever would end
 * an entry ends the claim, too. So a caller may take the result of a load if it has seen its claim,
 * or if the load begins after its call. It never takes the result of any other load.
 */
import type { Value } from '../api/store.js';
import { outcomeSaidBy } from '../api/write-outcome.js';
import { type FailedOutcome, RaftError } from '../errors.js';
import { afterReal, newToken } from '../feature/ambient.js';
import { ClaimLease, type LeaseUse } from './claim-lease.js';
import type { CheckedCache, CheckedEntry } from './options.js';
import { pack } from './payload.js';
import type { Claim, Found, Reader } from './reader.js';
import { headerOf, linksOf, type StoredRecord } from './record.js';
import { type Condition, claimStep, entryBytesMaxOf, fits, tagSteps, valueSteps } from './steps.js';
import type { Directory } from './sweep.js';
import { Timeouts, type Wait } from './timeouts.js';
import type { Writer } from './writer.js';

/** One call. */
export interface Request extends CheckedEntry {
  readonly key: string;
  readonly load: (key: string) => Value;
}

interface Loaded {
  readonly value: Value;
}

/** A load under a claim, in this handle. */
interface Run {
  readonly result: Promise<Loaded>;
  /** Whether it has begun because the first load took too long. */
  readonly isSecond: boolean;
}

export interface LoaderParts extends Directory {
  readonly reader: Reader;
  readonly writer: Writer;
  readonly options: CheckedCache;
  readonly onError: (error: unknown) => void;
}

const pollMs = { min: 2, max: 200, growth: 1.25 } as const;

export class Loader {
  readonly #storeWaits: Timeouts;
  readonly #loadWaits: Timeouts;
  readonly #parts: LoaderParts;
  readonly #lease: ClaimLease;
  /** By key, until the load begins. They resolve to `undefined` if another claim came first. */
  readonly #attempts = new Map<string, Promise<Loaded | undefined>>();
  /** By key: the latest load that has no claim. */
  readonly #unclaimed = new Map<string, Promise<Loaded>>();
  /** By the token of their claim. */
  readonly #runs = new Map<string, Run>();
  readonly #polls = new Map<string, Promise<undefined>>();

  constructor(parts: LoaderParts) {
    this.#parts = parts;
    this.#storeWaits = new Timeouts(parts.options.storeWaitMs);
    this.#loadWaits = new Timeouts(parts.options.loadWaitMs);
    this.#lease = new ClaimLease(parts.space);
  }

  /** `first`: what the call has found at its key; `undefined` if the store has not answered. */
  async load(request: Request, first: Found | undefined): Promise<Value> {
    let isOverdue = false;
    let giveUp = (): void => undefined;
    const wait = this.#loadWaits.begin(() => {
      isOverdue = true;
      giveUp();
    });
    const untilOverdue = <T>(other: Promise<T>): Promise<T | undefined> =>
      new Promise((resolve, reject) => {
        giveUp = () => resolve(undefined);
        other.then(resolve, reject);
      });
    try {
      for (let found = first; ; found = await this.find(request.key)) {
        if (found?.kind === 'hit') return found.value;
        let loaded: Loaded | undefined;
        if (found?.kind !== 'claim') {
          const isOfOther = this.#attempts.has(request.key);
          const attempt = this.#attempt(request, isOverdue ? undefined : found);
          loaded = await (isOfOther && !isOverdue ? untilOverdue(attempt) : attempt);
        } else if (isOverdue) loaded = await this.#second(request, found.claim);
        else loaded = await untilOverdue(this.#endOf(request.key, found.claim));
        if (loaded) return loaded.value;
      }
    } finally {
      this.#loadWaits.end(wait);
    }
  }

  /** Reads a key, as `#ask` does. */
  find(key: string): Promise<Found | undefined> {
    return this.#ask(() => this.#parts.reader.find(key));
  }

  /** Resolves to `undefined` if the store fails, or does not answer within `storeWaitMs`. */
  #ask<T>(request: (wait: Wait) => Promise<T>): Promise<T | undefined> {
    return new Promise((resolve) => {
      const waits = this.#storeWaits;
      const wait = waits.begin(() => resolve(this.#report(this.#timeout('unknown'))));
      const fail = (error: unknown): unknown => waits.end(wait) && resolve(this.#report(error));
      try {
        request(wait).then((answer) => waits.end(wait) && resolve(answer), fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  #report(error: unknown): undefined {
    this.#parts.onError(error);
  }

  #timeout(outcome: FailedOutcome): RaftError {
    const { timeoutMs } = this.#storeWaits;
    const message = `the store has not answered within ${timeoutMs} ms, so getOrLoad went on without it`;
    return new RaftError('RAFT_TIMEOUT', message, { details: { outcome, timeoutMs } });
  }

  /** Without `miss`, it loads without a claim. Callers share it until its load begins. */
  #attempt(
    request: Request,
    miss: { readonly stale: StoredRecord | undefined } | undefined,
  ): Promise<Loaded | undefined> {
    const attempt = this.#attempts.get(request.key) ?? this.#claimAndLoad(request, miss);
    this.#attempts.set(request.key, attempt);
    return attempt;
  }

  async #claimAndLoad(
    request: Request,
    miss: { readonly stale: StoredRecord | undefined } | undefined,
  ): Promise<Loaded | undefined> {
    if (miss === undefined) {
      // The waits that one tick has ended share the load.
      await new Promise<void>((resolve) => afterReal(0, resolve));
      return await this.#loadUnclaimed(request);
    }
    const use = this.#lease.use();
    const token = newToken();
    let claiming!: Promise<Claim | 'taken' | 'none'>;
    const claim = await this.#ask((wait) => {
      claiming = this.#claim(request, { token, use, wait, stale: miss.stale });
      return claiming.catch((error) => {
        this.#parts.onError(error);
        return 'none' as const;
      });
    });
    if (typeof claim === 'object') {
      this.#attempts.delete(request.key);
      return await this.#run(request, claim, use);
    }
    // A claim that comes after the load has begun proves nothing.
    claiming.then(
      (late) => (typeof late === 'object' ? this.#release(request, token, use) : use.end('gone')),
      (error) => use.end(outcomeSaidBy(error) === 'rejected' ? 'gone' : 'left'),
    );
    if (claim === 'taken') return void this.#attempts.delete(request.key);
    if (claim === 'none') await this.#gather(request.key);
    return await this.#loadUnclaimed(request);
  }

  /**
   * A full store refuses at once. So each caller would start a load of its own, unless it waits for
   * the running one, and shares the next one with those that come meanwhile.
   */
  async #gather(key: string): Promise<void> {
    const running = this.#unclaimed.get(key);
    if (running === undefined) return;
    await new Promise<void>((resolve) => {
      const wait = this.#storeWaits.begin(resolve);
      const end = (): unknown => this.#storeWaits.end(wait) && resolve();
      running.then(end, end);
    });
  }

  async #loadUnclaimed(request: Request): Promise<Loaded> {
    const { key } = request;
    this.#attempts.delete(key);
    const loading = this.#call(request);
    this.#unclaimed.set(key, loading);
    try {
      return await loading;
    } finally {
      if (this.#unclaimed.get(key) === loading) this.#unclaimed.delete(key);
    }
  }

  async #claim(
    { key, tags: names }: Request,
    how: { token: string; use: LeaseUse; wait: Wait; stale: StoredRecord | undefined },
  ): Promise<Claim | 'taken' | 'none'> {
    const { space, bound, writer } = this.#parts;
    const { token, stale } = how;
    const tags = tagSteps(space, names);
    const condition: Condition = (record) =>
      record === undefined || (stale !== undefined && headerOf(record) === headerOf(stale));
    const leaseId = (await how.use.lease).id;
    const target = { key: space.keys.entry(key), ttlMs: undefined, tags: tags.links, condition };
    const steps = [...tags.steps, claimStep(space, target, { token, leaseId })];
    if (!fits(space, steps, bound.bytesMax)) return 'none';
    // In a backlog, only those claims are sent that can still come in time.
    const { isRefused, isTooLarge } = await writer.write(steps, () => {
      if (this.#storeWaits.isHalfOver(how.wait)) throw this.#timeout('rejected');
    });
    if (isRefused) return 'taken';
    return isTooLarge ? 'none' : { token, tags: tags.links() };
  }

  /** Loads under a claim. `use`: it is the claim of this call, which must not be left behind. */
  #run(request: Request, claim: Claim, use: LeaseUse | undefined): Promise<Loaded> {
    const run = { result: this.#loadAndFill(request, claim, use), isSecond: use === undefined };
    const end = (): void => {
      if (this.#runs.get(claim.token) === run) this.#runs.delete(claim.token);
    };
    this.#runs.set(claim.token, run);
    run.result.then(end, end);
    return run.result;
  }

  /** The claim stays, so whichever load ends first fills the key. */
  #second(request: Request, claim: Claim): Promise<Loaded | undefined> {
    const run = this.#runs.get(claim.token);
    if (run?.isSecond) return run.result;
    const { keys } = this.#parts.space;
    const paths = new Set(claim.tags.map(([path]) => path));
    // The invalidation of a tag that the claim lacks would not end the value.
    const isCovered = request.tags.every((tag) => paths.has(keys.pathOf(keys.tag(tag))));
    return isCovered ? this.#run(request, claim, undefined) : this.#attempt(request, undefined);
  }

  async #loadAndFill(request: Request, claim: Claim, use: LeaseUse | undefined): Promise<Loaded> {
    const { space, bound, writer } = this.#parts;
    let ending: Promise<unknown> | undefined;
    try {
      const loaded = await this.#call(request);
      const [key, ttlMs] = [space.keys.entry(request.key), request.ttlMs];
      const target = { key, ttlMs, tags: () => claim.tags, condition: isClaim(claim.token) };
      const { value } = loaded;
      const packed = value === undefined ? undefined : pack(value, entryBytesMaxOf(bound.bytesMax));
      const steps = packed && valueSteps(space, target, packed);
      if (steps === undefined || !fits(space, steps, bound.bytesMax)) return loaded;
      ending = writer.write(steps).then(
        () => use?.end('gone'),
        (error) => {
          if (use) void this.#release(request, claim.token, use);
          throw error;
        },
      );
      return loaded;
    } finally {
      ending ??= use && this.#release(request, claim.token, use);
      const ended = ending;
      if (ended) await this.#ask(() => ended);
    }
  }

  async #call({ key, load }: Request): Promise<Loaded> {
    this.#parts.notes.counts.loads += 1;
    return { value: await load(key) };
  }

  async #release(request: Request, token: string, use: LeaseUse): Promise<void> {
    const { space, writer } = this.#parts;
    const key = space.keys.entry(request.key);
    try {
      await writer.write([{ kind: 'remove', key, condition: isClaim(token) }]);
      use.end('gone');
    } catch {
      use.end('left');
    }
  }

  /** Resolves to the result of a load of this handle, or to `undefined` when it is time to look. */
  #endOf(key: string, { token }: Claim): Promise<Loaded | undefined> {
    const known = this.#runs.get(token)?.result ?? this.#polls.get(token);
    if (known) return known;
    const poll = this.#poll(key, token).finally(() => this.#polls.delete(token));
    this.#polls.set(token, poll);
    return poll;
  }

  /** A watch would not notice an invalidated tag, nor a store that is down. */
  async #poll(key: string, token: string): Promise<undefined> {
    const { options } = this.#parts;
    let ms: number = pollMs.min;
    for (let waitedMs = 0; waitedMs < options.loadWaitMs; waitedMs += ms) {
      await new Promise<void>((resolve) => afterReal(ms, resolve));
      const found = await this.find(key);
      if (found?.kind !== 'claim' || found.claim.token !== token) break;
      ms = Math.min(pollMs.max, pollMs.growth * ms);
    }
    return undefined;
  }
}

function isClaim(token: string): Condition {
  return (record) => record !== undefined && linksOf(record).claim === token;
}
