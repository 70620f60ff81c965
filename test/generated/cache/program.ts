/** Random calls of one cache, through several handles with bounds of their own. */

import type { Prng } from '../../../src/base/prng.js';
import { cacheLimits } from '../../../src/features/cache/limits.js';
import { drawLimits, smallCacheLimits } from '../../support/small-limits.js';
import { type Event, nowMs } from '../agent.js';
import { observer } from '../clients.js';
import type { Call } from '../dice.js';
import { lineOf, type Made, shown } from '../history.js';
import { names, type Program, type Run, type StoreSetup } from '../rounds.js';
import { type Context, cacheCalls } from './calls.js';
import { Directory, prefix } from './directory.js';
import { ownPrefix } from './methods.js';
import { verifyCalls } from './model.js';
import { drawRace, type Step } from './races.js';
import { beginOf, costOf, type Handle, handleOf } from './sources.js';

const bounds = [1_024, 4_000, 4_000, 16_000, 16_000, 64_000, 2 ** 24, 2 ** 24, 2 ** 24];
/** A handle closes its lease when it has had no claim for so long. */
const idleLeaseMs = 1_000;
/** The bound of the newest handle holds for so long after its use. */
const heldMs = 5_000;

/** A shorter `storeWaitMs` may end within the commits of one step. */
const stepMs = 100;

const isWrite = ({ call }: Made) => /^cache\.(?:set|getOrLoad)$/.test(call.method);

export const cacheProgram = Object.assign((run: Run): Program => new CacheProgram(run), {
  drawStore: (prng: Prng): StoreSetup => ({
    codec: prng.pick(['balsa', 'balsa', 'json', 'bytes']),
    ...prng.pick([{}, {}, { valueBytesMax: 2_048 }, { valueBytesMax: 8_192 }]),
    ...prng.pick([{}, {}, {}, { storeBytesMax: 40_000 }]),
  }),
});

class CacheProgram implements Program {
  readonly #run: Run;
  readonly #handles = new Map<string, Handle>();
  /** By client: the handle that it uses. */
  readonly #current = new Map<string, string>();
  /** By the serial of their value: the calls of `set` and `getOrLoad`. */
  readonly #writes = new Map<number, Call>();
  /** The clients of the loads that run, by their serial, and of the open leases, by their id. */
  readonly #loads = new Map<number, string>();
  readonly #leases = new Map<string, string>();
  /** By the serial of a value without chunks: until when the observer has seen it at its key. */
  readonly #keptUntilMs = new Map<number, number>();
  readonly #serialAt = new Map<string, number>();
  #store: { codec: string; valueBytesMax: number };
  #directory: Directory;
  /** `undefined` once a compaction has overtaken it. */
  #watch: string | undefined;
  /** The bound that the keys must keep to now. */
  #bytesMax = 0;
  #loweredUntilMs = 0;
  #flaw: { what: string; atMs: number } | undefined;
  /** The size of the cache when the current sweep began. */
  #sweptBytes = Infinity;
  #hasTakeover = false;
  #isFull = false;
  #hasTinyPages = false;
  #filledMs = Infinity;
  #isEnding = false;
  /** The steps that the race has left, and the round of its last one. */
  #race: Step[] = [];
  #raceRound: unknown;

  constructor(run: Run) {
    this.#run = run;
  }

  async begin(): Promise<void> {
    this.#store = await this.#run.look('cache.begin');
    await this.#observe();
  }

  draw(name: string): Call | undefined {
    const { dice, clients } = this.#run;
    this.#stepRace();
    const table = this.#current.has(name) ? cacheCalls : { openCache: cacheCalls.openCache };
    const call = dice.call(table, this.#contextOf(name));
    return clients.knows?.(name, call) === false ? undefined : this.#prepare(name, call);
  }

  onEvent(name: string, event: Event): void {
    const { type, handle, serial, id } = event;
    if (type === 'load') this.#loads.set(serial, name);
    if (type === 'loaded') this.#loads.delete(serial);
    if (type === 'lease') this.#leases.set(id, name);
    if (type === 'lease ended') this.#leases.delete(id);
    if (handle !== this.#watch) return;
    if (type === 'ended') {
      this.#watch = undefined;
      for (const serial of this.#serialAt.values()) this.#keptUntilMs.delete(serial);
      this.#serialAt.clear();
    }
    if (type !== 'changes') return;
    // The values are large, and a failure has better things to show.
    this.#run.history.events.pop();
    this.#apply(event.revision, event.changes);
  }

  onCrash(name: string): void {
    this.#current.delete(name);
    for (const owners of [this.#loads, this.#leases]) {
      for (const [id, owner] of owners) if (owner === name) owners.delete(id);
    }
  }

  isOfModel({ call, outcome }: Made): boolean {
    if (outcome.code === 'thrown') return call.options.tx === 'throws';
    const handle = this.#handles.get(call.handle);
    if (outcome.code === 'RAFT_TIMEOUT') return handle?.timeoutMs < 1_000;
    return outcome.code === 'RAFT_OVERLOADED' && this.#mayOverload(handle);
  }

  mayWait({ call }: Made): boolean {
    return (
      call.method === 'cache.getOrLoad' && this.#isLoading(this.#directory.keyOf(call.args[0]))
    );
  }

  /** A sweep, a `clear` and a large value each take several commits, so a line of them takes long. */
  placeOf({ call }: Made): string {
    const { history, clients } = this.#run;
    const isLong = (made: Made) =>
      made.sentMs >= history.round.beginMs &&
      (made.call.method === 'cache.clear' ||
        (isWrite(made) && costOf(made) > this.#store.valueBytesMax / 2));
    const mayBeLong =
      clients.hasSmallLimits || this.#crowdedMs() < Infinity || history.calls.some(isLong);
    if (call.method === 'cache.get' || !mayBeLong) return '';
    const isLoad = ({ method }: Call) => method === 'cache.getOrLoad';
    const isAhead = ({ call: other }: Made) =>
      other.handle === call.handle && isLoad(other) === isLoad(call) && other.serial < call.serial;
    return `, behind ${history.pending.filter(isAhead).length} calls of its handle${this.#sweepProgress()}`;
  }

  /** A write may wait for a whole sweep. Tiny pages of the cache or of the store make that slow. */
  #sweepProgress(): string {
    const isSlow = this.#hasTinyPages || this.#run.clients.hasSmallLimits;
    return isSlow ? `, and the sweep ${this.#directory.sweep}` : '';
  }

  async stalls(): Promise<string[]> {
    if (this.#watch === undefined) await this.#observe();
    const left = [...this.#directory.claims.keys()].filter((key) => !this.#isLoading(key));
    const leases = this.#isEnding ? [...this.#leases.values()] : [];
    return [
      ...left.map((key) => `the claim at ${shown(key)} has no load${this.#sweepProgress()}`),
      ...leases.map((name) => `${name} keeps a lease without a load`),
    ];
  }

  rest(): boolean {
    const { history, clients } = this.#run;
    if (this.#flaw) history.fail(this.#flaw.what, this.#flaw.atMs);
    if (history.round.hasFaults || clients.isRealTime || clients.hasSmallLimits) return true;
    for (const { type, handle: id, atMs, code, message } of history.events) {
      if (type !== 'error' || atMs < history.round.beginMs) continue;
      const handle = this.#handles.get(id);
      const mayTimeOut = handle.storeWaitMs < stepMs;
      if (code === 'RAFT_TIMEOUT' ? mayTimeOut : this.#mayOverload(handle)) continue;
      history.fail(`onError was called without a reason: ${message}`);
    }
    return true;
  }

  /** When the faults and the loads have ended, each handle caches again, and nothing is left. */
  async finish(
    round: (calls: [string, Call][], restMs?: number) => Promise<Made[]>,
  ): Promise<void> {
    const { dice, history } = this.#run;
    const each = (draw: (name: string) => Call) =>
      [...this.#current.keys()].map((name) => [name, this.#prepare(name, draw(name))]);
    await round(each(() => ({ method: 'cache.endLoads', args: [true] })));
    const empty = this.#prepare(names[0], { method: 'cache.emptyStore', args: [] });
    await round([[names[0], empty]], idleLeaseMs);
    const options = { timeoutMs: 50_000 };
    for (const name of this.#current.keys()) {
      const make = async (method: string, args: unknown[], more = {}): Promise<Made> => {
        const call = this.#prepare(name, { method, args, options: { ...options, ...more } });
        return (await round([[name, call]]))[0];
      };
      const spec = { kind: 'number', serial: dice.serial(), length: 0 };
      const written = await make('cache.set', ['z', spec], { ttlMs: Infinity });
      const read = await make('cache.get', ['z']);
      if (read.outcome.result?.value !== `${spec.serial}`) {
        history.fail(`the cache does not cache again: ${lineOf(written)}`);
      }
    }
    // Random calls seldom read one key with alternating tags while nothing else changes it.
    for (const name of [...this.#current.keys()].slice(0, 1)) {
      for (const tag of ['t0', 't1', 't0']) {
        const args = ['y', { kind: 'number', serial: dice.serial(), length: 0 }];
        const call = { method: 'cache.getOrLoad', args, options: { tags: [tag] } };
        await round([[name, this.#prepare(name, call)]]);
      }
    }
    // A slow load may still run, and needs its lease until it ends.
    for (let left = 60; left > 0 && this.#loads.size > 0; left -= 1) await round([], idleLeaseMs);
    await round([], idleLeaseMs);
    this.#isEnding = true;
    await round([]);
  }

  async verify(): Promise<void> {
    const { history, clients } = this.#run;
    const [handles, filledMs] = [this.#handles, this.#filledMs];
    const { storeBytesMax = Infinity } = clients;
    const crowdedMs = this.#crowdedMs();
    const facts = {
      history,
      clients,
      handles,
      crowdedMs,
      keptUntilMs: this.#keptUntilMs,
      ...this.#store,
    };
    verifyCalls({ ...facts, filledMs: storeBytesMax < Infinity ? crowdedMs : filledMs });
  }

  /** From then on, the cache may have been short of room. */
  #crowdedMs(): number {
    const { storeBytesMax = Infinity } = this.#run.clients;
    let capacity =
      Math.min(storeBytesMax / 2, ...[...this.#handles.values()].map((one) => one.bytesMax)) / 3;
    const crowding = this.#run.history.calls.find((made) => {
      if (isWrite(made)) capacity -= costOf(made);
      return capacity < 0;
    });
    return Math.min(this.#filledMs, crowding?.sentMs ?? Infinity);
  }

  /** A claim that could not be removed ends with its lease, after the other loads of its handle. */
  #isLoading(key: string): boolean {
    const { rounds, events } = this.#run.history;
    const hadTrouble =
      this.#filledMs < Infinity ||
      rounds.some(({ hasFaults }) => hasFaults) ||
      events.some(({ type }) => type === 'error');
    const owner = hadTrouble && this.#leases.get(this.#directory.claims.get(key));
    return [...this.#loads].some(
      ([serial, name]) =>
        name === owner || this.#directory.keyOf(this.#writes.get(serial).args[0]) === key,
    );
  }

  #stepRace(): void {
    const { dice, clients, history } = this.#run;
    if (this.#raceRound === history.round) return;
    this.#raceRound = history.round;
    if (this.#race.length === 0 && this.#current.size > 1 && dice.chance(0.6)) {
      this.#race = drawRace(dice, this.#contextOf(names[0]).bytesMax);
    }
    for (const [name, call] of this.#race.shift() ?? []) {
      if (!this.#current.has(name) || clients.knows?.(name, call) === false) continue;
      this.#run.send(name, this.#prepare(name, call));
    }
  }

  #mayOverload(handle: Handle | undefined): boolean {
    return this.#filledMs < Infinity || handle?.hasSmallLimits;
  }

  #contextOf(name: string): Context {
    const { dice, clients } = this.#run;
    // Only a store with `status()` tells a cache how much room it has.
    const fitsStore = (bytes: number) => clients.isRealTime || !(2 * bytes > clients.storeBytesMax);
    const hangs = ([serial, owner]) =>
      owner === name && this.#writes.get(serial).args[1].ms === 'hangs';
    return {
      bytesMax: dice.taste('bytesMax', bounds.filter(fitsStore)),
      valueBytesMax: this.#store.valueBytesMax,
      isSlow: clients.hasSmallLimits ?? false,
      canFill: clients.storeBytesMax !== undefined,
      isFull: this.#isFull,
      hasHangingLoads: [...this.#loads].some(hangs),
      isMixed: clients.isMixed ?? false,
    };
  }

  /** Gives a call its handle, and notes what follows from it. */
  #prepare(name: string, drawn: Call): Call {
    const { dice } = this.#run;
    const { method, args } = drawn;
    const serial = dice.serial();
    if (method === 'openCache') return this.#open(name, { ...drawn, handle: `${name}${serial}` });
    if (method === 'close') return drawn;
    const call = { ...drawn, handle: this.#current.get(name), serial };
    if (/^cache\.(?:set|getOrLoad)$/.test(method)) this.#writes.set(args[1].serial, call);
    if (/^cache\.\w+Store$/.test(method)) this.#isFull = method === 'cache.fillStore';
    if (this.#isFull) this.#filledMs = Math.min(this.#filledMs, nowMs());
    return call;
  }

  #open(name: string, drawn: Call): Call {
    const { dice, clients } = this.#run;
    const limits = drawLimits(dice.fork('limits'), cacheLimits, smallCacheLimits);
    // Tiny pages slow down all handles, so the seeds that check times do without them.
    const isOfPages = (limit: string) => limit.endsWith('Records');
    const mayBeSlow = clients.hasSmallLimits || clients.isRealTime;
    const small = Object.entries(limits).filter(
      ([limit, max]) => max !== cacheLimits[limit] && (mayBeSlow || !isOfPages(limit)),
    );
    // Only `onError` tells the model what tiny limits have refused.
    const isSmall = small.length > 0 && drawn.options.onError && dice.chance(0.8);
    const call = isSmall ? { ...drawn, args: [...drawn.args, Object.fromEntries(small)] } : drawn;
    this.#hasTinyPages ||= isSmall && small.some(([limit]) => isOfPages(limit));
    const handle = handleOf(call);
    this.#current.set(name, call.handle);
    this.#handles.set(call.handle, handle);
    this.#bytesMax = Math.max(this.#bytesMax, handle.bytesMax);
    return call;
  }

  /** Reads all keys, and watches them from there. */
  async #observe(): Promise<void> {
    const { look, dice, history } = this.#run;
    const { revision, entries } = await look('cache.snapshot');
    history.calls.pop();
    this.#directory = new Directory(this.#store.codec);
    this.#forgetBound();
    this.#apply(
      revision,
      entries.filter(({ key }) => key.startsWith(prefix)),
    );
    // The sweeps before this revision are unknown.
    if (!this.#directory.isEmpty) [this.#sweptBytes, this.#hasTakeover] = [Infinity, true];
    this.#watch = `${observer}${dice.serial()}`;
    await look('watch', [{ prefix: '' }], { options: { since: revision }, handle: this.#watch });
  }

  /** Without its state, a cache does not know which handle was opened last. */
  #forgetBound(): void {
    this.#bytesMax = Math.max(0, ...[...this.#handles.values()].map(({ bytesMax }) => bytesMax));
  }

  #apply(revision: number, changes): void {
    const isSnapshot = this.#directory.isEmpty;
    const flaws = [];
    const { evictions, isSweeping } = this.#directory;
    for (const change of changes.filter(({ key }) => !key.startsWith(ownPrefix))) {
      if (change.key.startsWith(prefix))
        this.#noteRecord(change.key, this.#directory.apply(change));
      else flaws.push(`${shown(change.key)} is no key of the cache, and has changed`);
    }
    const { bytes, isEmpty } = this.#directory;
    if (isEmpty || nowMs() >= this.#loweredUntilMs) this.#forgetBound();
    const bytesMax = this.#bytesMax;
    if (bytes > bytesMax) flaws.push(`it takes ${bytes} bytes, above ${bytesMax}`);
    if (changes.some(({ key }) => key === `${prefix}state-epoch`)) this.#noteEpoch(isSweeping);
    if (!isSnapshot && this.#directory.evictions > evictions && !this.#mayEvict()) {
      flaws.push(`it evicted entries although it held only ${this.#sweptBytes} bytes`);
    }
    const flaw = flaws[0] ?? this.#directory.flaw();
    if (flaw) this.#flaw ??= { what: `the cache at revision ${revision}: ${flaw}`, atMs: nowMs() };
  }

  /** After a takeover, an earlier sweep may still evict for the size that it found. */
  #noteEpoch(isTakeover: boolean): void {
    this.#hasTakeover ||= isTakeover;
    const { chargedBytes } = this.#directory;
    this.#sweptBytes = Math.max(chargedBytes, this.#hasTakeover ? this.#sweptBytes : 0);
  }

  /**
   * A cache may evict only if its actual size is above 82% of its limit, or leaves less than 6% of
   * the limit free after one write. A write is one entry, or a batch of up to an eighth of the limit.
   */
  #mayEvict(): boolean {
    const { clients, history } = this.#run;
    const limits = [...this.#handles.values()].map(({ bytesMax }) => bytesMax);
    // A full store lowers the limit.
    const isStoreTight =
      this.#filledMs < Infinity || 2 * Math.max(...limits) > clients.storeBytesMax;
    if (isStoreTight) return true;
    const limit = Math.min(...limits);
    const entryBytes = Math.max(...history.calls.filter(isWrite).map(costOf));
    const writeBytes = Math.max(
      limit / 8,
      Math.min(entryBytes, Math.max(...limits) / 4, limit / 2),
    );
    return this.#sweptBytes > Math.min(0.82 * limit, 0.94 * limit - writeBytes);
  }

  /** From the first value that the newest handle stores, its bound holds for all. */
  #noteRecord(key: string, text: string | undefined): void {
    const serial = Number(/v(\d+)~/.exec(text?.slice(0, 400))?.[1]);
    const call = this.#writes.get(serial);
    if (this.#serialAt.has(key)) this.#keptUntilMs.set(this.#serialAt.get(key), nowMs());
    this.#serialAt.delete(key);
    if (call && key.startsWith(`${prefix}e`)) {
      this.#serialAt.set(key, serial);
      this.#keptUntilMs.set(serial, Infinity);
    }
    const handle = this.#handles.get(call?.handle);
    if (handle === undefined || handle.bytesMax >= this.#bytesMax) return;
    const opens = this.#run.history.calls.filter((made) => made.call.method === 'openCache');
    const own = opens.find((made) => made.call.handle === call.handle);
    const isOlder = (made: Made) => made === own || made.outcome?.endMs < beginOf(own) - 2;
    if (!opens.every(isOlder)) return;
    const isUse = (made: Made) => made !== own && made.call.handle === call.handle;
    this.#bytesMax = handle.bytesMax;
    this.#loweredUntilMs = this.#run.history.calls.find(isUse).sentMs + heldMs;
  }
}
