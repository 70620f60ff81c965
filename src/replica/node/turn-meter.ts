/**
 * How long the turns of a node are, and how late its event loop is. The time during a save of its
 * state is measured separately.
 */
import { nodePerfHooks } from '../../base/runtime/builtins.js';
import { systemClock, type Timer } from '../../base/time/clock.js';
import { CpuWait } from './cpu-wait.js';

/** The slow turns of a node. */
export interface LongTurns {
  /** How long the longest turn took. */
  readonly longestMs: number;
  /** Turns that took longer than 10 ms. */
  readonly longTurns: number;
}

/** The turns of a node in one phase. */
export interface TurnTimes extends LongTurns {
  /** How many turns there were. */
  readonly turns: number;
  /** The same without the time in which the thread waited for a CPU. Only Linux has it. */
  readonly own?: LongTurns;
  /** The event loop delay of the node's thread, measured with a timer of 1 ms. */
  readonly loopDelayMs: { readonly p99: number; readonly p999: number; readonly max: number };
}

/** When a node wrote a snapshot, in monotonic ms. */
export interface Save {
  /** When it began. */
  readonly beganMs: number;
  /** When it ended. */
  readonly endedMs: number;
}

/** How long the turns took since the last call of `turns`. */
export interface TurnReport {
  /** The turns while the node wrote a snapshot. */
  readonly saving: TurnTimes;
  /** All other turns. */
  readonly otherwise: TurnTimes;
  /** The finished snapshots, oldest first; at most 1,000. */
  readonly saved: readonly Save[];
  /** When the current snapshot began. Absent if there is none. */
  readonly savingSinceMs?: number;
}

const longMs = 10;
const savesMax = 1_000;
const resolutionMs = 1;

/** While it is open, a timer wakes the thread every ms, even if the cluster is quiescent. */
export class TurnMeter {
  readonly #saving = new Times();
  readonly #otherwise = new Times();
  readonly #cpuWait = new CpuWait();
  #waitedBeforeMs: number | undefined;
  #saved: Save[] = [];
  /** The current save, up to the end of its latest turn. */
  #save: Save | undefined;
  /** Whether a turn has saved since the timer was set. */
  #hasSaved = false;
  #timer: Timer | undefined;

  constructor() {
    this.#setTimer();
  }

  /** A turn begins. */
  begin(): void {
    this.#waitedBeforeMs = this.#cpuWait.totalMs();
  }

  /** A turn has ended. `isSaving`: the state was being saved before it, or is now. */
  note(tookMs: number, isSaving: boolean): void {
    const endedMs = systemClock.nowMs();
    const before = this.#waitedBeforeMs;
    const waitedMs = before === undefined ? before : (this.#cpuWait.totalMs() ?? before) - before;
    (isSaving ? this.#saving : this.#otherwise).note(tookMs, waitedMs);
    this.#hasSaved ||= isSaving;
    const save = this.#save;
    this.#save = isSaving ? { beganMs: save?.beganMs ?? endedMs - tookMs, endedMs } : undefined;
    if (!isSaving && save !== undefined && this.#saved.length < savesMax) this.#saved.push(save);
  }

  /** What was seen since the last call. */
  take(): TurnReport {
    const saved = this.#saved;
    this.#saved = [];
    const current = this.#save && { savingSinceMs: this.#save.beganMs };
    return { saving: this.#saving.take(), otherwise: this.#otherwise.take(), saved, ...current };
  }

  /** Stops the timer: the thread may outlive its node. */
  close(): void {
    this.#timer?.[Symbol.dispose]();
    this.#cpuWait.close();
  }

  /** Not `monitorEventLoopDelay`: after a pause, it reports the whole pause as one delay. */
  #setTimer(): void {
    const dueMs = systemClock.nowMs() + resolutionMs;
    const fire = (): void => {
      (this.#hasSaved ? this.#saving : this.#otherwise).noteDelay(systemClock.nowMs() - dueMs);
      this.#hasSaved = false;
      this.#setTimer();
    };
    this.#timer = systemClock.setTimer(resolutionMs, fire, { keepsAlive: false });
  }
}

const none: LongTurns = { longestMs: 0, longTurns: 0 };

class Times {
  readonly #delayMicros = nodePerfHooks().createHistogram();
  #turns = 0;
  #all = none;
  #own: LongTurns | undefined;

  note(tookMs: number, waitedMs: number | undefined): void {
    this.#turns += 1;
    this.#all = withTurn(this.#all, tookMs);
    if (waitedMs !== undefined) this.#own = withTurn(this.#own ?? none, tookMs - waitedMs);
  }

  noteDelay(lateMs: number): void {
    this.#delayMicros.record(Math.max(1, Math.round(1_000 * lateMs)));
  }

  take(): TurnTimes {
    const delay = this.#delayMicros;
    // A percentile is the end of its bucket, which may lie above the maximum.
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
