/** The faults that have happened in a seed, as sentences. It heals each when its time is up. */
import type { FaultEvent } from '../../recording/recording.js';
import type { TestBed } from '../test-bed.js';

/** Heals a fault. It may be called twice. */
export type Heal = () => void;

interface Details extends Partial<Pick<FaultEvent, 'nodes' | 'links' | 'isCut' | 'client'>> {
  /** Whether the sentence says how long it lasts. Default true. */
  readonly isTimed?: boolean;
}

export class FaultLog {
  /** In the order of their beginning. */
  readonly sentences: string[] = [];
  readonly #bed: TestBed;
  readonly #name: string;
  readonly #inForce = new Map<Heal, string>();

  /** `name` keeps the faults of two logs apart on the page. */
  constructor(bed: TestBed, name: string) {
    this.#bed = bed;
    this.#name = name;
  }

  get isCalm(): boolean {
    return this.#inForce.size === 0;
  }

  get inForce(): string[] {
    return [...this.#inForce.values()];
  }

  /** A fault has begun. `undo` is called once: after `forMs`, or through the result. */
  begin(text: string, forMs: number, undo: () => void, details: Details = {}): Heal {
    const { time, setup } = this.#bed.world;
    const { isTimed = true, nodes = [], links = [], isCut = false, client } = details;
    const heals = Number.isFinite(forMs);
    const length = isTimed && heals ? ` for ${roundedText(forMs)}` : '';
    this.sentences.push(`after ${roundedText(time.nowMs())}, ${text}${length}`);
    const fault = `${this.#name} ${this.sentences.length}`;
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
      if (!this.#inForce.delete(heal) || this.#bed.isOver) return;
      timer?.[Symbol.dispose]();
      setup.probe?.add({ at: time.nowMs(), ...event, isOver: true });
      this.#bed.healedAtMs = time.nowMs();
      if (heals) this.#bed.healing -= 1;
      undo();
      this.#bed.polls.hurry();
    };
    const timer = heals ? time.setTimer(forMs, heal) : undefined;
    this.#inForce.set(heal, text);
    if (heals) this.#bed.healing += 1;
    this.#bed.polls.hurry();
    return heal;
  }

  /** A fault that takes no time. */
  once(text: string, client?: string): void {
    this.begin(text, Number.POSITIVE_INFINITY, () => {}, client ? { client } : {})();
  }
}

const units = [
  { name: 'days', ms: 86_400_000 },
  { name: 'hours', ms: 3_600_000 },
  { name: 'minutes', ms: 60_000 },
];

/** `3 ms`, `5.8 s`, `2.5 hours`. */
export function roundedText(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  const unit = units.find((one) => ms >= 2 * one.ms) ?? { name: 's', ms: 1_000 };
  return `${Number((ms / unit.ms).toFixed(1))} ${unit.name}`;
}
