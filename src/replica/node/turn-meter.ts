/**
 * Measures a node's responsiveness: how long its turns take, and the event loop delay of its
 * thread. A turn is one iteration of the node's loop, in which it reads its mailbox, works and
 * sends.
 *
 * Turns during which a snapshot is being written are counted separately, to show the impact of
 * snapshots.
 */
import { nodePerfHooks } from '../../base/runtime/builtins.ts';
import { systemClock, type Timer } from '../../base/time/clock.ts';
import { CpuWait } from './cpu-wait.ts';

/** Statistics on a node's slowest event-loop iterations. */
export interface LongTurns {
  /** The duration of the node's longest event-loop iteration, in ms. */
  readonly longestMs: number;
  /** The number of event-loop iterations that took longer than 10 ms. */
  readonly longTurns: number;
}

/**
 * Timings of a node's event-loop iterations, as reported by `cluster.turns`. There is one set for
 * the iterations during which the node was writing a snapshot, and one for all others.
 */
export interface TurnTimes extends LongTurns {
  /** The number of event-loop iterations that were measured. */
  readonly turns: number;
  /**
   * Statistics on the slowest event-loop iterations, not counting time spent waiting for a CPU.
   * Available on Linux only.
   */
  readonly own?: LongTurns;
  /** The event loop delay of the node's thread, measured with a 1 ms timer. */
  readonly loopDelayMs: { readonly p99: number; readonly p999: number; readonly max: number };
}

/**
 * The start and end times of one snapshot that a node wrote, as reported by `cluster.turns`. Both
 * are in ms on the monotonic clock.
 */
export interface Save {
  /** When the node started writing the snapshot, in ms on the monotonic clock. */
  readonly beganMs: number;
  /** When the node finished writing the snapshot, in ms on the monotonic clock. */
  readonly endedMs: number;
}

/** Timings of a node's event-loop iterations since the previous call of `cluster.turns`. */
export interface TurnReport {
  /** Timings of the event-loop iterations during which the node was writing a snapshot. */
  readonly saving: TurnTimes;
  /** Timings of the event-loop iterations during which the node was not writing a snapshot. */
  readonly otherwise: TurnTimes;
  /**
   * The start and end times of the snapshots that the node finished writing, oldest first. The list
   * has at most 1,000 entries.
   */
  readonly saved: readonly Save[];
  /**
   * When the node started writing its current snapshot, in ms on the monotonic clock. Absent if the
   * node is not writing a snapshot.
   */
  readonly savingSinceMs?: number;
}

const longMs = 10;
const savesMax = 1_000;
const resolutionMs = 1;

/**
 * Collects the timings for a `TurnReport`. Until `close`, its timer wakes the thread every ms, even
 * if the cluster is idle.
 */
export class TurnMeter {
  readonly #saving = new PhaseTimes();
  readonly #otherwise = new PhaseTimes();
  readonly #cpuWait = new CpuWait();
  #waitedBeforeMs: number | undefined;
  #saved: Save[] = [];
  /** The snapshot in progress, from its start to the end of its latest turn. */
  #save: Save | undefined;
  /** Whether any turn has worked on a snapshot since the timer was set. */
  #hasSaved = false;
  #timer: Timer | undefined;

  constructor() {
    this.#setTimer();
  }

  /** Marks the start of a turn. */
  begin(): void {
    this.#waitedBeforeMs = this.#cpuWait.totalMs();
  }

  /**
   * Records a finished turn. `isSaving` is true if a snapshot was in progress at any point during
   * it.
   */
  record(tookMs: number, isSaving: boolean): void {
    const endedMs = systemClock.nowMs();
    const before = this.#waitedBeforeMs;
    const waitedMs = before === undefined ? before : (this.#cpuWait.totalMs() ?? before) - before;
    (isSaving ? this.#saving : this.#otherwise).record(tookMs, waitedMs);
    this.#hasSaved ||= isSaving;
    const save = this.#save;
    this.#save = isSaving ? { beganMs: save?.beganMs ?? endedMs - tookMs, endedMs } : undefined;
    if (!isSaving && save !== undefined && this.#saved.length < savesMax) this.#saved.push(save);
  }

  /** Returns the timings since the last call, and resets them. */
  take(): TurnReport {
    const saved = this.#saved;
    this.#saved = [];
    const current = this.#save && { savingSinceMs: this.#save.beganMs };
    return { saving: this.#saving.take(), otherwise: this.#otherwise.take(), saved, ...current };
  }

  /** Stops the timer, which is necessary because the thread may outlive its node. */
  close(): void {
    this.#timer?.[Symbol.dispose]();
    this.#cpuWait.close();
  }

  /**
   * Samples the event loop delay with a timer. `monitorEventLoopDelay` is not used, because it
   * reports the whole of a pause as one delay.
   */
  #setTimer(): void {
    const dueMs = systemClock.nowMs() + resolutionMs;
    const fire = (): void => {
      (this.#hasSaved ? this.#saving : this.#otherwise).recordDelay(systemClock.nowMs() - dueMs);
      this.#hasSaved = false;
      this.#setTimer();
    };
    this.#timer = systemClock.setTimer(resolutionMs, fire, { keepsAlive: false });
  }
}

const none: LongTurns = { longestMs: 0, longTurns: 0 };

class PhaseTimes {
  readonly #delayMicros = nodePerfHooks().createHistogram();
  #turns = 0;
  #all = none;
  #own: LongTurns | undefined;

  record(tookMs: number, waitedMs: number | undefined): void {
    this.#turns += 1;
    this.#all = withTurn(this.#all, tookMs);
    if (waitedMs !== undefined) this.#own = withTurn(this.#own ?? none, tookMs - waitedMs);
  }

  recordDelay(lateMs: number): void {
    this.#delayMicros.record(Math.max(1, Math.round(1_000 * lateMs)));
  }

  take(): TurnTimes {
    const delay = this.#delayMicros;
    // The histogram reports the upper end of a percentile's bucket, which may exceed the actual
    // maximum.
    const lateMs = (micros: number): number => Math.min(micros, delay.max) / 1_000;
    const loopDelayMs = {
      p99: lateMs(delay.percentile(99)),
      p999: lateMs(delay.percentile(99.9)),
      max: lateMs(delay.max),
    };
    const own = this.#own && { own: this.#own };
    const times = { turns: this.#turns, ...this.#all, ...own, loopDelayMs };
    delay.reset();
    this.#turns = 0;
    this.#all = none;
    this.#own &&= none;
    return times;
  }
}

function withTurn({ longestMs, longTurns }: LongTurns, tookMs: number): LongTurns {
  return { longestMs: Math.max(longestMs, tookMs), longTurns: longTurns + Number(tookMs > longMs) };
}
