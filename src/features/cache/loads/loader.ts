/**
 * What `getOrLoad` does after a miss.
 *
 *     put a claim at the key ──> load ──> replace the claim with the value, if it is still there
 *
 * The claim is the lock of the load, and also the proof that its value is fresh: whatever would end
 * an entry ends the claim, too. So a caller may take the result of a load if it has seen its claim,
 * or if the load begins after its call. It never takes the result of any other load.
 */

import assert from 'node:assert';
import type { Value } from '../../../api/store.js';
import { copyOf, type Packed } from '../format/payload.js';
import type { Notes } from '../notes.js';
import type { CheckedCache } from '../options.js';
import { pause } from '../pauses.js';
import type { Claim, Found, Miss, Reader } from '../reader.js';
import {
  type ClaimParts,
  type ClaimResult,
  Claims,
  type HeldClaim,
  type Wanted,
} from './claims.js';
import { StoreWaits } from './store-waits.js';
import { Timeouts } from './timeouts.js';

/** One call of `getOrLoad`. */
export interface Request extends Wanted {
  readonly load: (key: string) => Value;
}

interface Loaded {
  readonly request: Request;
  readonly value: Value;
  readonly packed: Packed | undefined;
}

/** A load under a claim, in this handle. */
interface Run {
  /** It settles after the claim has been filled or released. */
  readonly result: Promise<Loaded>;
  /** 0 for the first load of a claim. Further loads get rising numbers. */
  readonly serial: number;
}

/**
 * Which loads of others a call still waits for. It only moves down this list.
 *
 *     patient   any load
 *     let down  only a load of this handle, because a load elsewhere has ended without a value
 *     late      only a load that this handle began after the call, because `loadWaitMs` has passed
 *     alone     no load, because `loadWaitMs` has passed twice
 */
const states = ['patient', 'let down', 'late', 'alone'] as const;

interface Waiter {
  /** The serial number of the latest run when the call began. */
  readonly serial: number;
  state: (typeof states)[number];
  wake: () => void;
}

/** `died`: the lease of the claim has ended, so its end says nothing of the next load. */
type ClaimEnd = 'filled' | 'died' | 'no value' | 'running';

export interface LoaderParts extends ClaimParts {
  readonly notes: Notes;
  readonly reader: Reader;
  readonly options: CheckedCache;
  readonly onError: (error: unknown) => void;
  readonly pack: (value: Value) => Packed | undefined;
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
  readonly #polls = new Map<string, Promise<ClaimEnd>>();
  #serial = 0;

  constructor(parts: LoaderParts) {
    const { options, writer, onError } = parts;
    this.#parts = parts;
    this.#storeWaits = new StoreWaits(options.storeWaitMs, writer, onError);
    this.#loadWaits = new Timeouts(options.loadWaitMs);
    this.#claims = new Claims(parts);
  }

  /** Resolves to `undefined` if the store fails, or does not answer in time. */
  find(key: string, tags?: readonly string[]): Promise<Found | undefined> {
    return this.#storeWaits.ask(() => this.#parts.reader.find(key, this.#parts.space.store, tags));
  }

  /** `first`: what `find` has found. */
  async load(request: Request, first: Found | undefined): Promise<Value> {
    const waiter: Waiter = { serial: this.#serial, state: 'patient', wake: () => undefined };
    const onTimeout = (): void => {
      advance(waiter, waiter.state === 'late' ? 'alone' : 'late');
      if (waiter.state === 'late') wait = this.#loadWaits.begin(onTimeout);
      waiter.wake();
    };
    let wait = this.#loadWaits.begin(onTimeout);
    try {
      for (let found = first; ; found = await this.find(request.key, request.tags)) {
        if (found?.kind === 'hit') return found.value;
        const loaded = await (found?.kind === 'claim'
          ? this.#afterClaim(request, found.claim, waiter)
          : this.#afterMiss(request, found, waiter));
        if (loaded !== undefined) return valueFor(request, loaded);
      }
    } finally {
      this.#loadWaits.end(wait);
    }
  }

  /** Resolves to `undefined` if the caller must read the key again. So does `#afterClaim`. */
  #afterMiss(
    request: Request,
    miss: Miss | undefined,
    waiter: Waiter,
  ): Promise<Loaded | undefined> {
    if (waiter.state === 'alone') return this.#call(request);
    const shared = this.#attempts.get(request.key);
    if (shared) return waitFor([shared], waiter);
    const attempt = this.#attempt(request, miss);
    this.#attempts.set(request.key, attempt);
    return attempt;
  }

  /** A call that waits no longer starts a further load under the claim. The first result fills the key. */
  async #afterClaim(request: Request, claim: Claim, waiter: Waiter): Promise<Loaded | undefined> {
    const [run, { state }] = [this.#runs.get(claim.token), waiter];
    if (run && state !== 'alone' && (state !== 'late' || run.serial > waiter.serial)) {
      // The caller has seen the claim, so it may take the result even after an invalidation.
      const poll = this.#poll(request.key, claim);
      const filled = poll.then((end) =>
        end === 'filled' ? this.find(request.key, request.tags) : undefined,
      );
      const hit = filled.then((found) =>
        found?.kind === 'hit' ? { request, value: found.value, packed: undefined } : run.result,
      );
      return await waitFor([run.result, hit], waiter);
    }
    if (state !== 'patient') return await this.#run(request, claim);
    const end = await waitFor([this.#poll(request.key, claim)], waiter);
    if (end !== 'died' && end !== 'running' && waiter.state === 'patient')
      advance(waiter, 'let down');
    return undefined;
  }

  /** Without `miss`, the store has not answered. Callers share an attempt until its load begins. */
  async #attempt(request: Request, miss: Miss | undefined): Promise<Loaded | undefined> {
    const { key } = request;
    // The pause lets all calls that time out in the same tick share one load.
    const claim = await (miss ? this.#claim(request, miss) : pause(0));
    const running = this.#unclaimed.get(key);
    // A full store refuses at once. Without this wait, each caller would start a load of its own.
    if (claim === 'none' && running) await this.#storeWaits.until(running);
    assert(this.#attempts.delete(key), 'nobody joins an attempt after its load has begun');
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
  async #claim(request: Request, miss: Miss): Promise<ClaimResult | undefined> {
    let failure: 'none' | undefined;
    let taking: Promise<ClaimResult> | undefined;
    const claim = await this.#storeWaits.ask((check) => {
      taking = this.#claims.take(request, miss, check);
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
        await this.#storeWaits.ask(() => this.#claims.fill(request, claim, loaded?.packed));
        if (this.#runs.get(claim.token) === run) this.#runs.delete(claim.token);
      }
    };
    this.#serial += 1;
    const run: Run = { result: fill(), serial: claim.use ? 0 : this.#serial };
    this.#runs.set(claim.token, run);
    return run.result;
  }

  async #call(request: Request): Promise<Loaded> {
    const { notes, pack } = this.#parts;
    const { key, load } = request;
    notes.counts.loads += 1;
    const value = await load(key);
    const packed = value === undefined ? undefined : pack(value);
    return { request, value, packed };
  }

  /** Resolves when a claim has ended. A watch would miss an invalidated tag, and a store that is down. */
  #poll(key: string, { token }: Claim): Promise<ClaimEnd> {
    const poll = async (): Promise<ClaimEnd> => {
      const [claims, waits] = [this.#claims, this.#storeWaits];
      const lease = this.#runs.has(token) ? undefined : waits.ask(() => claims.leaseAt(key));
      let ms: number = pollMs.min;
      for (let waitedMs = 0; waitedMs < this.#parts.options.loadWaitMs; waitedMs += ms) {
        await pause(ms);
        const found = await this.find(key);
        if (found?.kind === 'hit') return 'filled';
        if (found?.kind !== 'claim' || found.claim.token !== token) {
          const id = found && (await lease);
          return id && (await waits.ask(() => claims.hasEnded(id))) ? 'died' : 'no value';
        }
        ms = Math.min(pollMs.max, pollMs.growth * ms);
      }
      return 'running';
    };
    const polling = this.#polls.get(token) ?? poll().finally(() => this.#polls.delete(token));
    this.#polls.set(token, polling);
    return polling;
  }
}

function advance(waiter: Waiter, state: Waiter['state']): void {
  assert(states.indexOf(state) > states.indexOf(waiter.state), 'a call never regains its patience');
  waiter.state = state;
}

/** A copy, as from a hit. The call that ran the load keeps the original, if a copy would be equal. */
function valueFor(caller: Request, { request, value, packed }: Loaded): Value {
  return packed && (request !== caller || !packed.isLossless) ? copyOf(packed) : value;
}

/** The first of some results, or `undefined` when `loadWaitMs` passes. */
function waitFor<T>(results: readonly Promise<T>[], waiter: Waiter): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    waiter.wake = () => resolve(undefined);
    for (const result of results) result.then(resolve, reject);
  });
}
