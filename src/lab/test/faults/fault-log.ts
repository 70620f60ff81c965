/**
 * Records the faults that are injected during one run of `simulate`, and heals each one when its
 * time is up. The log keeps a sentence about each fault for error messages, and adds events to the
 * recording for the replay page.
 *
 * A run has two logs: one for the seed's random faults, and one for those that the test injects
 * manually.
 */
import type { FaultEvent } from '../../recording/recording.ts';
import type { TestBed } from '../test-bed.ts';

/** Heals a fault. Calling it again has no effect. */
export type Heal = () => void;

/** The nodes, links or client that a fault affects, for the replay page. */
interface Details extends Partial<Pick<FaultEvent, 'nodes' | 'links' | 'isCut' | 'client'>> {
  /** Whether the sentence states the fault's duration. Default true. */
  readonly isTimed?: boolean;
}

/** A fault as an error message describes it. */
export interface LoggedFault {
  /** The virtual time at which the fault began. */
  readonly atMs: number;
  /** A sentence with the time, the fault and its duration. */
  text: string;
}

export class FaultLog {
  /** The faults, in the order in which they began. */
  readonly faults: LoggedFault[] = [];
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #name: string;
  readonly #activeFaults = new Map<Heal, string>();

  /** `name` distinguishes this log's faults from those of the other log on the replay page. */
  constructor(bed: TestBed, name: string) {
    this.#bed = bed;
    this.#name = name;
  }

  get hasNoActiveFault(): boolean {
    return this.#activeFaults.size === 0;
  }

  get activeFaults(): string[] {
    return [...this.#activeFaults.values()];
  }

  /**
   * Records a fault that the caller has just injected. `undo` is called at most once: after
   * `forMs`, or earlier if the returned function is called. With a `forMs` of `Infinity`, only that
   * function heals the fault.
   */
  begin(text: string, forMs: number, undo: () => void, details: Details = {}): Heal {
    const { time, setup } = this.#bed.world;
    const { isTimed = true, nodes = [], links = [], isCut = false, client } = details;
    const heals = Number.isFinite(forMs);
    const atMs = this.#bed.test.nowMs();
    const sentence = (lengthMs: number): string =>
      `at ${roundedText(atMs)}: ${text}${isTimed && heals ? ` (for ${roundedText(lengthMs)})` : ''}`;
    const logged = { atMs, text: sentence(forMs) };
    const fault = `${this.#name} ${this.faults.push(logged)}`;
    const event = {
      kind: 'fault',
      fault,
      text,
      nodes,
      links,
      isCut,
      ...(client && { client }),
    } as const;
    setup.probe?.add({ at: time.nowMs(), ...event, isOver: false });
    const heal = (): void => {
      if (!this.#activeFaults.delete(heal) || this.#bed.isOver) return;
      timer?.[Symbol.dispose]();
      logged.text = sentence(time.nowMs() - atMs);
      setup.probe?.add({ at: time.nowMs(), ...event, isOver: true });
      this.#bed.healedAtMs = time.nowMs();
      if (heals) this.#bed.temporaryFaultCount -= 1;
      undo();
      this.#bed.polls.resetIntervals();
    };
    const timer = heals ? time.setTimer(forMs, heal) : undefined;
    this.#activeFaults.set(heal, text);
    if (heals) this.#bed.temporaryFaultCount += 1;
    this.#bed.polls.resetIntervals();
    return heal;
  }

  /** Records an instantaneous fault. */
  recordInstant(text: string, client?: string): void {
    this.begin(text, Number.POSITIVE_INFINITY, () => {}, client ? { client } : {})();
  }
}

const units = [
  { name: 'days', ms: 86_400_000 },
  { name: 'hours', ms: 3_600_000 },
  { name: 'minutes', ms: 60_000 },
];

/** Formats a duration, as in `3 ms`, `5.8 s` or `2.5 hours`. */
export function roundedText(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  const unit = units.find((one) => ms >= 2 * one.ms) ?? { name: 's', ms: 1_000 };
  return `${Number((ms / unit.ms).toFixed(1))} ${unit.name}`;
}
