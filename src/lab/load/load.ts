/**
 * Load: sets and gets of a store, as fast as they are answered or at a given rate. Whatever writes
 * to a store that is measured is a load: its ledger knows what has to be there in the end.
 *
 * *Closed loop*: so many calls are always outstanding; each is followed by the next when it ends.
 * *Open loop*: calls are made at a rate, whatever becomes of them, and the latency of a call counts
 * from when it should have been made, so a store that stalls cannot hide it by slowing us down.
 *
 * A load lasts until its last call is answered, and that call counts: the slowest calls are the
 * likeliest to be under way when the time is up.
 *
 * The generator shares its thread with the client, so it does only what is necessary for a call. A
 * call has no async function and no closure. Keys are drawn in advance, and only a stamp changes in
 * the value.
 */

import type { ReadOptions, SetResult, Store } from '../../api/store.js';
import { isRaftError } from '../../base/errors.js';
import {
  checkOptions,
  decimal,
  type OptionTable,
  optional,
  text,
  whole,
} from '../../base/options/options.js';
import type { Prng } from '../../base/prng.js';
import { type Clock, systemClock, type Timer } from '../../base/time/clock.js';
import { type WriteGap, WriteGaps } from './downtime.js';
import { addLatencies, countLatency, emptyLatencies, type LatencyCounts } from './latency.js';
import { thrownText } from './thrown-text.js';
import { countDone, countWait, emptyTimeline, type TimelineCounts } from './timeline.js';
import {
  acknowledge,
  emptyWriteRecord,
  stampBytes,
  type WriteRecord,
  writeStamp,
} from './write-record.js';
import { zipfKeys } from './zipf.js';

/** What load is put on: all that it asks of a store. */
export type LoadTarget = Pick<Store, 'get' | 'set'>;

export type CustomCall = (key: string, value: Uint8Array, isRead: boolean) => Promise<unknown>;

/** How much load. What is left out has the default of `sizes`. Structured-cloneable. */
export interface LoadSize {
  /** Time in which calls are made, in s > 0. Default: until the signal, or `calls` in all. */
  readonly seconds: number;
  /** Calls in all. Default: no limit. */
  readonly calls: number;
  /** Calls that are always under way; of an open loop, the most that are. Default 1,024. */
  readonly outstanding: number;
  /** Calls a second. Default: a closed loop. */
  readonly rate: number | undefined;
  /** An open loop begins so late, as a share of the time between two calls. Default 0. */
  readonly phase: number;
  /** An open loop does not count so much of its own delay, which its timer causes. Default 2. */
  readonly slackMs: number;
  /** Length of a value. Default 100. */
  readonly valueBytes: number;
  /** Keys that are written and read: `key0`, `key1` and so on. Default 10,000. */
  readonly keys: number;
  /** Key k is drawn in proportion to 1 / (k + 1) ^ zipf. Default 0: all equally often. */
  readonly zipf: number;
  /** Default `key`. */
  readonly keyPrefix: string;
  /** Share of reads among the calls. Default 0. A missing key is cheap: set them first. */
  readonly readRatio: number;
  /** Different for each load that writes the same keys. Default 1. */
  readonly loadId: number;
}

export interface LoadOptions extends Partial<LoadSize> {
  readonly store: LoadTarget;
  /** For each get. Default: none. */
  readonly readOptions?: ReadOptions | undefined;
  /** Makes each call instead of a set or a get. The ledger then stays empty. */
  readonly customCall?: CustomCall | undefined;
  /** Whether the report has a timeline and `writeGaps`. That needs `seconds`. Default false. */
  readonly hasTimeline?: boolean;
  /** Draws the keys, and which calls are reads. Default: every key is written in turn. */
  readonly prng?: Prng;
  /** Called for each call that is counted, with the ms of the clock at which it began and ended. */
  readonly onDone?: (startMs: number, endMs: number) => void;
  /** Called four times a second with the calls that succeeded so far. */
  readonly onProgress?: (operations: number) => void;
  /** Ends the load early: no more calls are made, and the report is of what was measured. */
  readonly signal?: AbortSignal;
  /** Default: the clock of the machine. */
  readonly clock?: Clock;
  /** Whether `clock` is virtual, so that the load must not wait for the event loop. Default false. */
  readonly isVirtual?: boolean;
}

/** What came of it. Structured-cloneable. */
export interface LoadReport {
  /** Calls that succeeded. If the load was ended early, those until then. */
  readonly operations: number;
  /** The time until the last call was settled, or until the load was ended early. */
  readonly seconds: number;
  /** Of the calls in `operations`, those that failed, and those that were due but found no slot. */
  readonly latencies: LatencyCounts;
  /** The reads among `latencies`. Absent if there were none. */
  readonly readLatencies?: LatencyCounts | undefined;
  /** The writes among `latencies`. Absent if there were none. */
  readonly writeLatencies?: LatencyCounts | undefined;
  /** The input for `downtimeOf`. */
  readonly writeGaps?: readonly WriteGap[] | undefined;
  readonly timeline?: TimelineCounts | undefined;
  /** Calls that failed, by code or by what was said, in all of the run. */
  readonly errors: Readonly<Record<string, number>>;
  /** For `verifyLoad`: all writes of the run, those that ended too late included. */
  readonly writeRecord: WriteRecord;
}

/**
 * Runs a load to its end and resolves to what came of it, once every call is settled.
 *
 * Failed calls are counted and followed by others, except after `RAFT_STOPPED`, which ends the run.
 * Rejects with `RAFT_INVALID_OPTION`.
 */
export async function runLoad(options: LoadOptions): Promise<LoadReport> {
  return await new Load(options).run();
}

/** Writes keys in turn, to have them there. Rejects with the signal's reason. */
export async function writeKeys(
  options: Omit<LoadOptions, 'prng'> & { readonly calls: number; readonly signal: AbortSignal },
): Promise<LoadReport> {
  const report = await runLoad(options);
  options.signal.throwIfAborted();
  return report;
}

/** The errors of a custom call may all have different texts. */
const errorKindsMax = 20;
/** In virtual time, a failed call holds its slot at least this long, so that the clock advances. */
const failureMsMin = 10;
const progressMs = 250;
/** An open loop makes the calls of this time together. */
const paceMs = 1;
/** Calls that were never made are counted in at most so many groups. */
const unmadeGroupsMax = 1_000;
/** Drawn in advance, used in turn. */
const choicesCount = 2 ** 16;
const choiceIsRead = 2 ** 31;
/** Names that are made in advance. A million would add 100 ms to each full garbage collection. */
const keyNamesMax = 2 ** 17;

const sizes: OptionTable<LoadSize> = {
  seconds: decimal({ min: Number.MIN_VALUE, default: Number.POSITIVE_INFINITY }),
  calls: decimal({ min: 1, default: Number.POSITIVE_INFINITY }),
  outstanding: whole({ min: 1, max: 2 ** 20, default: 1_024 }),
  rate: optional(decimal({ min: Number.MIN_VALUE })),
  phase: decimal({ min: 0, max: 1, default: 0 }),
  slackMs: decimal({ min: 0, default: 2 }),
  valueBytes: whole({ min: stampBytes, max: 2 ** 24, default: 100 }),
  keys: whole({ min: 1, max: 2 ** 24, default: 10_000 }),
  zipf: decimal({ min: 0, default: 0 }),
  keyPrefix: { ...text('a string'), default: 'key' },
  readRatio: decimal({ min: 0, max: 1, default: 0 }),
  loadId: whole({ min: 0, max: 2 ** 32 - 1, default: 1 }),
};

class Load {
  readonly store: LoadTarget;
  readonly clock: Clock;
  readonly writeRecord: WriteRecord;
  readonly value: Uint8Array;
  readonly keyNames: readonly string[];
  readonly readOptions: ReadOptions | undefined;
  readonly customCall: CustomCall | undefined;
  readonly #options: LoadOptions;
  readonly #timeline: TimelineCounts | undefined;
  readonly #drawKey: (() => number) | undefined;
  readonly #size: LoadSize;
  readonly #writeGaps: WriteGaps | undefined;
  readonly #choices: Uint32Array;
  readonly #stamp: Uint32Array;
  readonly #startMs: number;
  readonly #errors: Record<string, number> = {};
  readonly #idle: Slot[] = [];
  readonly #endMs: number;
  #reads: LatencyCounts | undefined;
  #writes: LatencyCounts | undefined;
  /** When the load was ended early. */
  #cutMs: number | undefined;
  #nextChoice = 0;
  /** Added to the keys that were drawn. It changes with each pass, so all keys have their turn. */
  #keyShift = 0;
  #lastSerial = 0;
  #made = 0;
  /** The calls that were due at the last tick of an open loop. */
  #due = 0;
  #outstanding = 0;
  #operations = 0;
  #isOver = false;
  #finish: () => void = () => {};
  #pace: Timer | undefined;
  #progress: Timer | undefined;

  constructor(options: LoadOptions) {
    this.#options = options;
    const given = Object.entries(options).filter(([name]) => name in sizes);
    this.#size = checkOptions(sizes, Object.fromEntries(given));
    const { keys, keyPrefix, valueBytes, seconds, loadId, outstanding, calls, zipf } = this.#size;
    this.readOptions = options.readOptions;
    this.customCall = options.customCall;
    this.#drawKey = zipf > 0 && options.prng ? zipfKeys(keys, zipf, options.prng) : undefined;
    this.store = options.store;
    this.clock = options.clock ?? systemClock;
    this.writeRecord = emptyWriteRecord(loadId, keyPrefix, keys);
    const named = keys <= keyNamesMax ? keys : 0;
    this.keyNames = Array.from({ length: named }, (_, key) => `${keyPrefix}${key}`);
    const memory = new ArrayBuffer(Math.ceil(valueBytes / 4) * 4);
    this.value = new Uint8Array(memory, 0, valueBytes).fill(0x61);
    this.#stamp = new Uint32Array(memory, 0, stampBytes / 4);
    this.#choices = choicesOf(this.#size, options.prng);
    const slots = Math.min(outstanding, calls);
    for (let count = 0; count < slots; count += 1) this.#idle.push(new Slot(this));
    this.#startMs = this.clock.nowMs();
    this.#endMs = this.#startMs + seconds * 1_000;
    this.#timeline = options.hasTimeline ? emptyTimeline(this.#startMs, seconds) : undefined;
    this.#writeGaps = options.hasTimeline ? new WriteGaps() : undefined;
  }

  async run(): Promise<LoadReport> {
    const { signal } = this.#options;
    const { rate } = this.#size;
    const cut = (): void => this.#cut();
    const finished = new Promise<void>((resolve) => {
      this.#finish = resolve;
    });
    signal?.addEventListener('abort', cut, { once: true });
    if (signal?.aborted) this.#cut();
    this.#report();
    if (rate === undefined)
      for (const slot of this.#idle.splice(0)) this.#next(slot, this.#startMs);
    else this.#keepPace(rate);
    await finished;
    signal?.removeEventListener('abort', cut);
    const endMs = this.#cutMs ?? this.clock.nowMs();
    const [reads, writes] = [this.#reads, this.#writes];
    return {
      operations: this.#operations,
      seconds: (endMs - this.#startMs) / 1_000,
      latencies:
        reads && writes ? addLatencies(reads, writes) : (reads ?? writes ?? emptyLatencies()),
      readLatencies: reads,
      writeLatencies: writes,
      writeGaps: this.#writeGaps?.finish(endMs),
      timeline: this.#timeline,
      errors: this.#errors,
      writeRecord: this.writeRecord,
    };
  }

  /** A call has succeeded. */
  done(slot: Slot): void {
    const nowMs = this.clock.nowMs();
    if (this.#cutMs === undefined) {
      this.#count(slot, nowMs, 1);
      if (!slot.isRead) this.#writeGaps?.succeeded(nowMs);
      if (this.#timeline) countDone(this.#timeline, 'succeeded', nowMs);
      this.#options.onDone?.(slot.startMs, nowMs);
      this.#operations += 1;
    }
    this.#outstanding -= 1;
    this.#goOn(slot, nowMs);
  }

  failed(slot: Slot, error: unknown): void {
    const code = isRaftError(error) ? error.code : thrownText(error);
    const outcome = isRaftError(error) ? (error.details.outcome ?? 'unknown') : 'unknown';
    const isListed = code in this.#errors || Object.keys(this.#errors).length < errorKindsMax;
    const kind = isListed ? code : 'others';
    this.#errors[kind] = (this.#errors[kind] ?? 0) + 1;
    if (!slot.isRead && !this.customCall) this.writeRecord[outcome].push(slot.key, slot.serial);
    if (code === 'RAFT_STOPPED') this.#cut();
    if (this.#cutMs === undefined) {
      // Otherwise a stall would vanish as soon as it is longer than the timeout.
      const nowMs = this.clock.nowMs();
      this.#count(slot, nowMs, 1);
      if (!slot.isRead) this.#writeGaps?.failed(nowMs);
      if (this.#timeline) countDone(this.#timeline, 'failed', nowMs);
    }
    const release = (): void => {
      this.#outstanding -= 1;
      this.#goOn(slot, this.clock.nowMs());
    };
    // A call that is rejected immediately must not starve the event loop.
    if (!this.#options.isVirtual) setImmediate(release);
    else
      this.clock.setTimer(Math.max(0, slot.startMs + failureMsMin - this.clock.nowMs()), release);
  }

  #count(
    { startMs, isRead }: Pick<Slot, 'startMs' | 'isRead'>,
    endMs: number,
    times: number,
  ): void {
    let counts = isRead ? this.#reads : this.#writes;
    if (counts === undefined) {
      counts = emptyLatencies();
      if (isRead) this.#reads = counts;
      else this.#writes = counts;
    }
    countLatency(counts, endMs - startMs, times);
    if (this.#timeline) countWait(this.#timeline, startMs, endMs, times);
  }

  #goOn(slot: Slot, nowMs: number): void {
    const { rate } = this.#size;
    const isClosed = rate === undefined;
    if ((isClosed && nowMs >= this.#endMs) || this.#made >= this.#size.calls) this.#stop();
    if (isClosed && !this.#isOver) {
      this.#next(slot, nowMs);
      return;
    }
    this.#idle.push(slot);
    if (!isClosed && !this.#isOver && nowMs < this.#endMs) this.#catchUp(rate, nowMs);
    if (this.#isOver && this.#outstanding === 0) this.#finish();
  }

  #next(slot: Slot, startMs: number): void {
    const choice = this.#choices[this.#nextChoice] ?? 0;
    const { keys } = this.#size;
    const key = this.#drawKey?.() ?? ((choice & (choiceIsRead - 1)) + this.#keyShift) % keys;
    this.#nextChoice += 1;
    if (this.#nextChoice === this.#choices.length) {
      this.#nextChoice = 0;
      this.#keyShift = this.#options.prng?.int(0, keys - 1) ?? 0;
    }
    slot.startMs = startMs;
    slot.key = key;
    slot.isRead = choice >= choiceIsRead;
    this.#made += 1;
    this.#outstanding += 1;
    if (!slot.isRead) this.#writeGaps?.started(startMs);
    // A custom call may use its value after an await, so that gets no stamp.
    if (!slot.isRead && !this.customCall) {
      this.#lastSerial += 1;
      slot.serial = this.#lastSerial;
      // The value is encoded within the call, so one is enough for all.
      writeStamp(this.#stamp, this.writeRecord.loadId, slot.serial);
    }
    slot.call();
  }

  /** Makes all calls that are due, as far as slots are free; the others are late then. */
  #catchUp(rate: number, nowMs: number): void {
    while (this.#made < this.#due) {
      const slot = this.#idle.pop();
      if (slot === undefined) break;
      this.#next(slot, Math.min(nowMs, this.#dueMs(this.#made, rate) + this.#size.slackMs));
    }
  }

  #keepPace(rate: number): void {
    if (this.#isOver) return;
    const nowMs = this.clock.nowMs();
    const { calls, seconds, phase } = this.#size;
    const untilNow = Math.floor(((nowMs - this.#startMs) * rate) / 1_000 - phase) + 1;
    const due = Math.min(calls, Math.ceil(seconds * rate - phase), untilNow);
    this.#due = due;
    this.#catchUp(rate, nowMs);
    if (nowMs < this.#endMs && this.#made < calls) {
      this.#pace = this.clock.setTimer(paceMs, () => this.#keepPace(rate));
      return;
    }
    // The calls that found no slot have waited at least until now.
    const step = Math.ceil((due - this.#made) / unmadeGroupsMax);
    for (let call = this.#made; call < due; call += step) {
      const startMs = Math.min(nowMs, this.#dueMs(call, rate));
      const isRead = (this.#choices[call % this.#choices.length] ?? 0) >= choiceIsRead;
      this.#count({ startMs, isRead }, nowMs, Math.min(step, due - call));
    }
    this.#stop();
  }

  /** When a call of an open loop is due. They are counted from 0. */
  #dueMs(call: number, rate: number): number {
    return this.#startMs + ((call + this.#size.phase) * 1_000) / rate;
  }

  /** Ends the time that is measured now. */
  #cut(): void {
    this.#cutMs ??= this.clock.nowMs();
    this.#stop();
  }

  /** Makes no more calls. */
  #stop(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#pace?.[Symbol.dispose]();
    this.#progress?.[Symbol.dispose]();
    if (this.#outstanding === 0) this.#finish();
  }

  #report(): void {
    const { onProgress } = this.#options;
    if (onProgress === undefined || this.#isOver) return;
    this.#progress = this.clock.setTimer(progressMs, () => {
      onProgress(this.#operations);
      this.#report();
    });
  }
}

/** One call after another. Its callbacks are made once. */
class Slot {
  startMs = 0;
  key = 0;
  serial = 0;
  isRead = false;
  readonly #load: Load;
  readonly #written: (result: SetResult) => void;
  readonly #read: () => void;
  readonly #failed: (error: unknown) => void;

  constructor(load: Load) {
    this.#load = load;
    this.#written = ({ index }) => {
      acknowledge(load.writeRecord, this.key, this.serial, index);
      load.done(this);
    };
    this.#read = () => load.done(this);
    this.#failed = (error) => load.failed(this, error);
  }

  call(): void {
    const { store, keyNames, writeRecord, value, customCall, readOptions } = this.#load;
    const name = keyNames[this.key] ?? `${writeRecord.keyPrefix}${this.key}`;
    if (customCall) customCall(name, value, this.isRead).then(this.#read, this.#failed);
    else if (this.isRead) store.get(name, readOptions).then(this.#read, this.#failed);
    else store.set(name, value).then(this.#written, this.#failed);
  }
}

/** Keys, with the highest bit set where the call is a read; used over and over. */
function choicesOf({ keys, readRatio }: LoadSize, prng: Prng | undefined): Uint32Array {
  if (prng === undefined) return Uint32Array.from({ length: keys }, (_, key) => key);
  const choices = new Uint32Array(choicesCount);
  for (let at = 0; at < choicesCount; at += 1) {
    const key = prng.int(0, keys - 1);
    choices[at] = prng.chance(readRatio) ? key + choiceIsRead : key;
  }
  return choices;
}
