/**
 * The load generator behind balsa's benchmarks and demos. `runLoad` issues sets and gets against a
 * store, and reports throughput, latencies and errors. It also keeps a `WriteRecord` of its writes,
 * so that the store's contents can be verified afterwards. There are two modes:
 *
 * - *Closed loop*: a fixed number of calls is in flight, and each completion starts the next call.
 * - *Open loop*: calls are made at a fixed rate. Latency is measured from when a call was due, so a
 *   store that stalls cannot hide it by slowing the generator down (coordinated omission).
 *
 * A run lasts until its last call completes, and that call counts, because the slowest calls are
 * the most likely to be in flight when time is up.
 *
 * The generator shares its thread with the client, so it minimizes the work per call: no async
 * function and no closure, keys chosen in advance, and one value in which only a stamp changes.
 *
 * Around this file, `clients.ts` spreads a load over threads, `windows.ts` aggregates the reports
 * of several runs, and `verdict.ts` verifies the cluster at the end.
 */

import type { ReadOptions, SetResult } from '../../api/store.ts';
import { isRaftError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { type Clock, systemClock, type Timer } from '../../base/time/clock.ts';
import { type WriteGap, WriteGaps } from './downtime.ts';
import { addLatencies, countLatency, emptyLatencies, type LatencyCounts } from './latency.ts';
import {
  type CustomCall,
  type LoadOptions,
  type LoadSize,
  type LoadTarget,
  sizeOf,
} from './load-options.ts';
import { thrownText } from './thrown-text.ts';
import { countDone, countWait, emptyTimeline, type TimelineCounts } from './timeline.ts';
import {
  acknowledge,
  emptyWriteRecord,
  stampBytes,
  type WriteRecord,
  writeStamp,
} from './write-record.ts';
import { zipfKeys } from './zipf.ts';

/** The measurements of one run. The report can be sent between threads. */
export interface LoadReport {
  /** The number of calls that succeeded, excluding any that completed after an early stop. */
  readonly operations: number;
  /** The time until the last call settled, or until the load was stopped early. */
  readonly seconds: number;
  /** Covers successful calls, failed calls, and calls that were due but found no free slot. */
  readonly latencies: LatencyCounts;
  /** The reads among `latencies`. Absent if there were none. */
  readonly readLatencies?: LatencyCounts | undefined;
  /** The writes among `latencies`. Absent if there were none. */
  readonly writeLatencies?: LatencyCounts | undefined;
  /** The input for `downtimeOf`. */
  readonly writeGaps?: readonly WriteGap[] | undefined;
  readonly timeline?: TimelineCounts | undefined;
  /** The number of failed calls in the whole run, by error code or message. */
  readonly errors: Readonly<Record<string, number>>;
  /** The input for `verifyLoad`: all writes, including those completed after an early stop. */
  readonly writeRecord: WriteRecord;
}

/**
 * Runs a load and resolves to its report once every call has settled.
 *
 * A failed call is counted and the load continues, except that `RAFT_STOPPED` stops the run.
 * Rejects with `RAFT_INVALID_OPTION` if an option is out of range.
 */
export async function runLoad(options: LoadOptions): Promise<LoadReport> {
  return await new Load(options).run();
}

/** Populates a store by writing keys in sequence. Rejects with the signal's reason if aborted. */
export async function writeKeys(
  options: Omit<LoadOptions, 'prng'> & { readonly calls: number; readonly signal: AbortSignal },
): Promise<LoadReport> {
  const report = await runLoad(options);
  options.signal.throwIfAborted();
  return report;
}

/** Limits the distinct errors reported, since each error of a custom call may have its own text. */
const errorKindsMax = 20;
/** In virtual time, a failed call holds its slot at least this long, so that the clock advances. */
const failureMsMin = 10;
const progressMs = 250;
/** The timer interval of an open loop. Calls that fall due within one tick are issued together. */
const paceMs = 1;
/** Calls that were due but never issued are added to the latencies in at most this many groups. */
const unissuedGroupsMax = 1_000;
/** The number of key choices that are generated in advance and then cycled through. */
const choicesCount = 2 ** 16;
const choiceIsRead = 2 ** 31;
/** Key names are precomputed up to this count. A million would add 100 ms to each full GC. */
const keyNamesMax = 2 ** 17;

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
  /** When the load was stopped early, if it was. */
  #stoppedEarlyMs: number | undefined;
  #nextChoice = 0;
  /** An offset added to the precomputed keys. It changes with each cycle, so all keys get used. */
  #keyShift = 0;
  #lastSerial = 0;
  #issued = 0;
  /** The total number of calls that were due by the last tick of an open loop. */
  #due = 0;
  #outstanding = 0;
  #operations = 0;
  #isOver = false;
  readonly #finished = withResolvers();
  #pace: Timer | undefined;
  #progress: Timer | undefined;

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#size = sizeOf(options);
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
    const stopEarly = (): void => this.#stopEarly();
    signal?.addEventListener('abort', stopEarly, { once: true });
    if (signal?.aborted) this.#stopEarly();
    this.#report();
    if (rate === undefined)
      for (const slot of this.#idle.splice(0)) this.#issue(slot, this.#startMs);
    else this.#keepPace(rate);
    await this.#finished.promise;
    signal?.removeEventListener('abort', stopEarly);
    const endMs = this.#stoppedEarlyMs ?? this.clock.nowMs();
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

  /** Records a successful call and reuses its slot. */
  done(slot: Slot): void {
    const nowMs = this.clock.nowMs();
    if (this.#stoppedEarlyMs === undefined) {
      this.#count(slot, nowMs, 1);
      if (!slot.isRead) this.#writeGaps?.succeeded(nowMs);
      if (this.#timeline) countDone(this.#timeline, 'succeeded', nowMs);
      this.#options.onDone?.(slot.startMs, nowMs);
      this.#operations += 1;
    }
    this.#outstanding -= 1;
    this.#reuseSlot(slot, nowMs);
  }

  failed(slot: Slot, error: unknown): void {
    const code = isRaftError(error) ? error.code : thrownText(error);
    const outcome = isRaftError(error) ? (error.details.outcome ?? 'unknown') : 'unknown';
    const isListed = code in this.#errors || Object.keys(this.#errors).length < errorKindsMax;
    const kind = isListed ? code : 'others';
    this.#errors[kind] = (this.#errors[kind] ?? 0) + 1;
    if (!slot.isRead && !this.customCall) this.writeRecord[outcome].push(slot.key, slot.serial);
    if (code === 'RAFT_STOPPED') this.#stopEarly();
    if (this.#stoppedEarlyMs === undefined) {
      // Count the latency of failures too, or a stall longer than the timeout would be invisible.
      const nowMs = this.clock.nowMs();
      this.#count(slot, nowMs, 1);
      if (!slot.isRead) this.#writeGaps?.failed(nowMs);
      if (this.#timeline) countDone(this.#timeline, 'failed', nowMs);
    }
    const release = (): void => {
      this.#outstanding -= 1;
      this.#reuseSlot(slot, this.clock.nowMs());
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

  #reuseSlot(slot: Slot, nowMs: number): void {
    const { rate } = this.#size;
    const isClosed = rate === undefined;
    if ((isClosed && nowMs >= this.#endMs) || this.#issued >= this.#size.calls) this.#stop();
    if (isClosed && !this.#isOver) {
      this.#issue(slot, nowMs);
      return;
    }
    this.#idle.push(slot);
    if (!isClosed && !this.#isOver && nowMs < this.#endMs) this.#catchUp(rate, nowMs);
    if (this.#isOver && this.#outstanding === 0) this.#finished.resolve();
  }

  #issue(slot: Slot, startMs: number): void {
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
    this.#issued += 1;
    this.#outstanding += 1;
    if (!slot.isRead) this.#writeGaps?.started(startMs);
    // A custom call may read the shared value after an await, so that value is never stamped.
    if (!slot.isRead && !this.customCall) {
      this.#lastSerial += 1;
      slot.serial = this.#lastSerial;
      // The store encodes the value synchronously, so all calls can share one buffer.
      writeStamp(this.#stamp, this.writeRecord.loadId, slot.serial);
    }
    slot.call();
  }

  /** Issues the calls that are due while slots are free. The remaining calls become late. */
  #catchUp(rate: number, nowMs: number): void {
    while (this.#issued < this.#due) {
      const slot = this.#idle.pop();
      if (slot === undefined) break;
      this.#issue(slot, Math.min(nowMs, this.#dueMs(this.#issued, rate) + this.#size.slackMs));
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
    if (nowMs < this.#endMs && this.#issued < calls) {
      this.#pace = this.clock.setTimer(paceMs, () => this.#keepPace(rate));
      return;
    }
    // Time is up. Calls that never found a free slot count as having waited until now.
    const step = Math.ceil((due - this.#issued) / unissuedGroupsMax);
    for (let call = this.#issued; call < due; call += step) {
      const startMs = Math.min(nowMs, this.#dueMs(call, rate));
      const isRead = (this.#choices[call % this.#choices.length] ?? 0) >= choiceIsRead;
      this.#count({ startMs, isRead }, nowMs, Math.min(step, due - call));
    }
    this.#stop();
  }

  /** Returns when a call of an open loop is due. Calls are numbered from 0. */
  #dueMs(call: number, rate: number): number {
    return this.#startMs + ((call + this.#size.phase) * 1_000) / rate;
  }

  /** Stops the load early. Calls that complete from now on are not measured. */
  #stopEarly(): void {
    this.#stoppedEarlyMs ??= this.clock.nowMs();
    this.#stop();
  }

  /** Stops issuing calls. The run finishes when those in flight have settled. */
  #stop(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#pace?.[Symbol.dispose]();
    this.#progress?.[Symbol.dispose]();
    if (this.#outstanding === 0) this.#finished.resolve();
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

/** One unit of concurrency, which makes one call at a time. Its callbacks are allocated once. */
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

/** Precomputes the cyclic sequence of key numbers. The highest bit marks a read. */
function choicesOf({ keys, readRatio }: LoadSize, prng: Prng | undefined): Uint32Array {
  if (prng === undefined) return Uint32Array.from({ length: keys }, (_, key) => key);
  const choices = new Uint32Array(choicesCount);
  for (let at = 0; at < choicesCount; at += 1) {
    const key = prng.int(0, keys - 1);
    choices[at] = prng.chance(readRatio) ? key + choiceIsRead : key;
  }
  return choices;
}
