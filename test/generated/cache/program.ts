/**
 * A generated program that makes random calls on one cache, through several handles with different
 * size limits.
 */

import type { Prng } from '../../../src/base/prng.ts';
import { cacheLimits } from '../../../src/features/cache/limits.ts';
import { drawLimits, smallCacheLimits } from '../../support/small-limits.ts';
import { type Event, nowMs } from '../agent.ts';
import { observer } from '../clients.ts';
import type { Call } from '../dice.ts';
import { lineOf, type Made, shown } from '../history.ts';
import { names, type Program, type Run, type StoreSetup } from '../rounds.ts';
import { type Context, cacheCalls } from './calls.ts';
import { Directory, prefix } from './directory.ts';
import { ownPrefix } from './methods.ts';
import { verifyCalls } from './model.ts';
import { drawRace, type Step } from './races.ts';
import { beginOf, costOf, type Handle, handleOf } from './sources.ts';

const bounds = [1_024, 4_000, 4_000, 16_000, 16_000, 64_000, 2 ** 24, 2 ** 24, 2 ** 24];
/** A handle closes its lease after it has held no load lock for this long. */
const idleLeaseMs = 1_000;
/** How long the newest handle's size limit applies after the handle was last used. */
const heldMs = 5_000;

/** A `storeWaitMs` below this may expire during the commits of a single step. */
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
  /** The handle that each client currently uses. */
  readonly #current = new Map<string, string>();
  /** The `set` and `getOrLoad` calls, by the serial number of their value. */
  readonly #writes = new Map<number, Call>();
  /** The client of each running load (by serial number) and of each open lease (by id). */
  readonly #loads = new Map<number, string>();
  readonly #leases = new Map<string, string>();
  /**
   * For each unchunked value's serial number, the last time at which the observer saw it stored.
   */
  readonly #keptUntilMs = new Map<number, number>();
  readonly #serialAt = new Map<string, number>();
  #store: { codec: string; valueBytesMax: number };
  #directory: Directory;
  /** The handle of the observer's watch, or `undefined` after a compaction has ended it. */
  #watch: string | undefined;
  /** The size limit that the stored keys must currently respect. */
  #bytesMax = 0;
  #loweredUntilMs = 0;
  #flaw: { what: string; atMs: number } | undefined;
  /** The size of the cache when the current eviction pass began. */
  #sweptBytes = Infinity;
  #hasTakeover = false;
  #isFull = false;
  #hasTinyPages = false;
  #filledMs = Infinity;
  #isEnding = false;
  /** The remaining steps of the current race, and the round in which its last step ran. */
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
    // Drop the event from the history, because its large values would clutter failure reports.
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

  /**
   * Describes a call's progress. Evicting, clearing and writing a large value each take several
   * commits, so a call that is queued behind them can take a long time.
   */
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

  /** A write may wait for a whole eviction pass, which is slow with tiny pages. */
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

  /** Checks that, after the faults and loads, each handle caches again and nothing is left over. */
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

  /** Returns the time from which the cache may have been short of space. */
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

  /**
   * A load lock that could not be removed expires with its lease, after its handle's other loads.
   */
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
    // Only a store with `status()` tells a cache how much space it has.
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
    };
  }

  /** Assigns a handle to a call, and records the call's consequences. */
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
    // The model learns only through `onError` which calls the tiny limits have rejected.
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
    // The eviction passes before this revision are unknown.
    if (!this.#directory.isEmpty) [this.#sweptBytes, this.#hasTakeover] = [Infinity, true];
    this.#watch = `${observer}${dice.serial()}`;
    // The range must start among the cache's records to include them.
    const range = { gte: 'balsa-cache/' };
    await look('watch', [range], { options: { since: revision }, handle: this.#watch });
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

  /** After another handle takes over, the earlier pass may still evict for the size that it saw. */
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

  /** Once the newest handle has stored a value, its size limit applies to all handles. */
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
