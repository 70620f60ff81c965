/**
 * What `getOrLoad` does after a miss.
 *
 *     put a claim at the key ──> load ──> replace the claim with the value, if it is still there
 *
 * The claim is the lock of the load, and also the proof that its value is fresh: whatever would end
 * an entry ends the claim, too. So a caller may take the result of a load if it has seen its claim,
 * or if the load begins after its call. It never takes the result of any other load.
 */
import type { Value } from '../../api/store.js';
import { afterReal } from '../../feature/ambient.js';
import { copyOf, type Packed, pack } from '../format/payload.js';
import type { CheckedCache } from '../options.js';
import type { Claim, Found, Miss, Reader } from '../reader.js';
import { entryBytesMaxOf } from '../writes/steps.js';
import type { Directory } from '../writes/sweep.js';
import type { Writer } from '../writes/writer.js';
import { type ClaimResult, Claims, type HeldClaim, type Wanted } from './claims.js';
import { StoreWaits } from './store-waits.js';
import { Timeouts } from './timeouts.js';

/** One call. */
export interface Request extends Wanted {
  readonly load: (key: string) => Value;
}

/** The call whose load it was gets the value, and the others get copies, as from a hit. */
interface Loaded {
  readonly request: Request;
  readonly value: Value;
  readonly packed: Packed | undefined;
}

/** A load under a claim, in this handle. */
interface Run {
  /** It settles after the claim has been filled or released. */
  readonly result: Promise<Loaded>;
  hasLoaded: boolean;
  /** 0 for the first load of a claim. Further loads get rising numbers. */
  readonly serial: number;
}

/** One call that waits for the loads of others. */
interface Waiter {
  /** That of the latest run when it began. */
  readonly serial: number;
  /** How often `loadWaitMs` has passed. */
  timeouts: number;
  wake: () => void;
}

export interface LoaderParts extends Directory {
  readonly reader: Reader;
  readonly writer: Writer;
  readonly options: CheckedCache;
  readonly onError: (error: unknown) => void;
}

const pollMs = { min: 2, max: 200, growth: 1.25 } as const;

export class Loader {
  readonly #parts: LoaderParts;
  readonly #storeWaits: StoreWaits;
  readonly #loadWaits: Timeouts;
  readonly #claims: Claims;
  /** By key, until the load begins. They resolve to `undefined` if another claim came first. */
  readonly #attempts = new Map<string, Promise<Loaded | undefined>>();
  /** By key: the latest load that has no claim. */
  readonly #unclaimed = new Map<string, Promise<Loaded>>();
  /** By the token of their claim. */
  readonly #runs = new Map<string, Run>();
  readonly #polls = new Map<string, Promise<undefined>>();
  #serial = 0;

  constructor(parts: LoaderParts) {
    const { options, writer, onError } = parts;
    this.#parts = parts;
    this.#storeWaits = new StoreWaits(options.storeWaitMs, writer, onError);
    this.#loadWaits = new Timeouts(options.loadWaitMs);
    this.#claims = new Claims(parts, writer);
  }

  /** Resolves to `undefined` if the store fails, or does not answer in time. */
  find(key: string): Promise<Found | undefined> {
    return this.#storeWaits.ask(() => this.#parts.reader.find(key));
  }

  /** `first`: what `find` has found. */
  async load(request: Request, first: Found | undefined): Promise<Value> {
    const waiter: Waiter = { serial: this.#serial, timeouts: 0, wake: () => undefined };
    const onTimeout = (): void => {
      waiter.timeouts += 1;
      if (waiter.timeouts === 1) wait = this.#loadWaits.begin(onTimeout);
      waiter.wake();
    };
    let wait = this.#loadWaits.begin(onTimeout);
    try {
      for (let found = first; ; found = await this.find(request.key)) {
        if (found?.kind === 'hit') return found.value;
        const loaded = await (found?.kind === 'claim'
          ? this.#afterClaim(request, found.claim, waiter)
          : this.#afterMiss(request, found, waiter));
        if (loaded === undefined) continue;
        return loaded.request === request || !loaded.packed ? loaded.value : copyOf(loaded.packed);
      }
    } finally {
      this.#loadWaits.end(wait);
    }
  }

  /** This and the next one resolve to `undefined` when it is time to look at the key again. */
  #afterMiss(
    request: Request,
    miss: Miss | undefined,
    waiter: Waiter,
  ): Promise<Loaded | undefined> {
    if (waiter.timeouts > 1) return this.#call(request);
    const shared = this.#attempts.get(request.key);
    if (shared) return waitFor([shared], waiter);
    const attempt = this.#attempt(request, miss);
    this.#attempts.set(request.key, attempt);
    return attempt;
  }

  /**
   * After `loadWaitMs`, a call starts a further load under the same claim, unless another call has
   * just done so. After twice that time it starts one anyway. Whichever ends first fills the key.
   */
  #afterClaim(request: Request, claim: Claim, waiter: Waiter): Promise<Loaded | undefined> {
    const run = this.#runs.get(claim.token);
    const isFresh = run !== undefined && run.serial > waiter.serial;
    if (waiter.timeouts === 0 || (waiter.timeouts === 1 && isFresh)) {
      const poll = this.#poll(request.key, claim.token);
      if (run === undefined) return waitFor([poll], waiter);
      // The poll may see the end of the claim before the run has heard of it.
      const ended = poll.then(() => (run.hasLoaded ? run.result : undefined));
      return waitFor([run.result, ended], waiter);
    }
    return this.#claims.covers(claim, request) ? this.#run(request, claim) : this.#call(request);
  }

  /** Without `miss`, the store has not answered. Callers share an attempt until its load begins. */
  async #attempt(request: Request, miss: Miss | undefined): Promise<Loaded | undefined> {
    const { key } = request;
    // The waits that one tick has ended share the load.
    const claim = await (miss ? this.#claim(request, miss) : pause(0));
    const running = this.#unclaimed.get(key);
    // A full store refuses at once. Without this wait, each caller would start a load of its own.
    if (claim === 'none' && running) await this.#storeWaits.until(running);
    this.#attempts.delete(key);
    if (claim === 'taken') return undefined;
    if (typeof claim === 'object') return await this.#run(request, claim);
    const loading = this.#call(request);
    this.#unclaimed.set(key, loading);
    try {
      return await loading;
    } finally {
      if (this.#unclaimed.get(key) === loading) this.#unclaimed.delete(key);
    }
  }

  /** Resolves to `undefined` if the store has not answered in time. */
  async #claim(request: Request, { stale }: Miss): Promise<ClaimResult | undefined> {
    let failure: 'none' | undefined;
    let taking: Promise<ClaimResult> | undefined;
    const claim = await this.#storeWaits.ask((check) => {
      taking = this.#claims.take(request, stale, check);
      taking.catch(() => {
        failure = 'none';
      });
      return taking;
    });
    if (claim !== undefined) return claim;
    // A claim that comes after the load has begun proves nothing.
    const release = (late: ClaimResult): unknown =>
      typeof late === 'object' && this.#claims.release(request, late);
    taking?.then(release, () => undefined);
    return failure;
  }

  #run(request: Request, claim: HeldClaim): Promise<Loaded> {
    const fill = async (): Promise<Loaded> => {
      let loaded: Loaded | undefined;
      try {
        loaded = await this.#call(request);
        return loaded;
      } finally {
        run.hasLoaded = true;
        await this.#storeWaits.ask(() => this.#claims.fill(request, claim, loaded?.packed));
        if (this.#runs.get(claim.token) === run) this.#runs.delete(claim.token);
      }
    };
    this.#serial += 1;
    const run: Run = { result: fill(), hasLoaded: false, serial: claim.use ? 0 : this.#serial };
    this.#runs.set(claim.token, run);
    return run.result;
  }

  async #call(request: Request): Promise<Loaded> {
    const { notes, bound } = this.#parts;
    const { key, load } = request;
    notes.counts.loads += 1;
    const value = await load(key);
    const packed = value === undefined ? undefined : pack(value, entryBytesMaxOf(bound.bytesMax));
    return { request, value, packed };
  }

  /** Resolves when a claim has ended. A watch would miss an invalidated tag, and a store that is down. */
  #poll(key: string, token: string): Promise<undefined> {
    const poll = async (): Promise<undefined> => {
      let ms: number = pollMs.min;
      for (let waitedMs = 0; waitedMs < this.#parts.options.loadWaitMs; waitedMs += ms) {
        await pause(ms);
        const found = await this.find(key);
        if (found?.kind !== 'claim' || found.claim.token !== token) break;
        ms = Math.min(pollMs.max, pollMs.growth * ms);
      }
      this.#polls.delete(token);
    };
    const polling = this.#polls.get(token) ?? poll();
    this.#polls.set(token, polling);
    return polling;
  }
}

/** The first of some results, or `undefined` when `loadWaitMs` passes. */
function waitFor<T>(results: readonly Promise<T>[], waiter: Waiter): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    waiter.wake = () => resolve(undefined);
    for (const result of results) result.then(resolve, reject);
  });
}

function pause(ms: number): Promise<undefined> {
  return new Promise((resolve) => afterReal(ms, () => resolve(undefined)));
}
