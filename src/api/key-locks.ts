/**
 * Transactions of one client that touch the same keys take turns, so that none of them works with
 * values that another one is about to change.
 *
 *     ann   held by T1   T2 and T3 wait
 *     bob   held by T1   T4 waits
 *
 * This is a short cut and no lock: whatever a transaction has read is checked when it commits. So
 * nobody waits for long, and who would wait in a circle goes on at once. When a turn ends, the next
 * transaction gets what the last one knows of the key, and need not ask the store.
 */
import type { Clock, Timer } from '../clock.js';

/** What a client knows of a key: it was so from `since` until `seenAt`, and maybe is still. */
export interface Observation {
  /** Encoded; `undefined` for a key that does not exist. */
  readonly value: Uint8Array | undefined;
  /** The revision of the key, or 0. */
  readonly revision: number;
  readonly since: number;
  readonly seenAt: number;
}

/** `value` is encoded; without one, the key does not exist. */
export function observationOf(
  value: Uint8Array | undefined,
  revision: number,
  seenAt: number,
): Observation {
  // Nobody knows since when a key does not exist.
  return { value, revision, since: value ? revision : seenAt, seenAt };
}

function newest(a: Observation | undefined, b: Observation | undefined): Observation | undefined {
  return (a?.seenAt ?? 0) > (b?.seenAt ?? 0) ? a : b;
}

interface Line {
  readonly key: string;
  holder: KeyLocker;
  readonly waiting: Waiting[];
  /** The newest that any of them knows. */
  observation: Observation | undefined;
  /** Ends the turn of a holder that takes too long. */
  timer: Timer | undefined;
}

interface Waiting {
  readonly locker: KeyLocker;
  readonly go: () => void;
}

/** A transaction holds a key at most this long while others wait for it. */
const holdMsMax = 1_000;

/** The lines of one client. */
export class KeyLocks {
  readonly clock: Clock;
  readonly lines: Map<string, Line> = new Map();

  constructor(clock: Clock) {
    this.clock = clock;
  }
}

/** The turns of one transaction. */
export class KeyLocker {
  readonly #locks: KeyLocks;
  readonly #held = new Set<string>();
  /** At most one line, so a circle is found by going from holder to holder. */
  #waitsFor: Line | undefined;
  #wait: Promise<void> | undefined;
  /** What it has told, and what it was told by those whose turns it took over. */
  readonly #told = new Map<string, Observation>();
  readonly #heard = new Map<string, Observation>();
  isOver = false;

  constructor(locks: KeyLocks) {
    this.#locks = locks;
  }

  /** Waits for the key, and resolves to what is known of it. */
  async take(key: string): Promise<Observation | undefined> {
    for (;;) {
      const { lines } = this.#locks;
      const line = lines.get(key);
      if (line === undefined && !this.isOver) {
        lines.set(key, {
          key,
          holder: this,
          waiting: [],
          observation: undefined,
          timer: undefined,
        });
        this.#held.add(key);
      }
      if (line === undefined || this.isOver || this.#isInCircle(line)) break;
      if (this.#waitsFor === undefined) {
        await this.#join(line);
        break;
      }
      await this.#wait;
    }
    return newest(this.latest(key), this.#heard.get(key));
  }

  /** What others have told of the key since then. */
  latest(key: string): Observation | undefined {
    return this.#locks.lines.get(key)?.observation;
  }

  /** Tells the others who wait for the key, or will have a turn after this one. */
  tell(key: string, observation: Observation): void {
    this.#told.set(key, observation);
    const line = this.#locks.lines.get(key);
    if (line) line.observation = newest(line.observation, observation);
  }

  /** It did not and will not change the key: all who wait for it may go on together. */
  share(key: string): void {
    const line = this.#release(key);
    if (line === undefined) return;
    this.#locks.lines.delete(key);
    line.timer?.[Symbol.dispose]();
    for (const waiting of line.waiting) this.#letGo(waiting);
  }

  /** Ends all its turns. */
  end(): void {
    this.isOver = true;
    for (const key of this.#held) {
      const line = this.#release(key);
      if (line) this.#pass(line);
    }
    // Who still waits finds out that it is too late.
    for (const waiting of this.#waitsFor?.waiting ?? []) {
      if (waiting.locker === this) this.#letGo(waiting);
    }
  }

  #isInCircle(line: Line): boolean {
    for (let at: Line | undefined = line; at; at = at.holder.#waitsFor) {
      if (at.holder === this) return true;
    }
    return false;
  }

  #join(line: Line): Promise<void> {
    this.#waitsFor = line;
    this.#wait = new Promise((go) => {
      line.waiting.push({ locker: this, go });
    });
    this.#limit(line);
    return this.#wait;
  }

  #letGo({ locker, go }: Waiting): void {
    locker.#waitsFor = undefined;
    for (const [key, observation] of this.#told) locker.#heard.set(key, observation);
    go();
  }

  /** The line of a key that it holds. It may have lost it, because it took too long. */
  #release(key: string): Line | undefined {
    this.#held.delete(key);
    const line = this.#locks.lines.get(key);
    return line?.holder === this ? line : undefined;
  }

  #pass(line: Line): void {
    line.timer?.[Symbol.dispose]();
    line.timer = undefined;
    let next = line.waiting.shift();
    while (next?.locker.isOver) next = line.waiting.shift();
    if (next === undefined) {
      this.#locks.lines.delete(line.key);
      return;
    }
    line.holder = next.locker;
    next.locker.#held.add(line.key);
    this.#letGo(next);
    if (line.waiting.length > 0) this.#limit(line);
  }

  #limit(line: Line): void {
    const end = (): void => line.holder.#pass(line);
    line.timer ??= this.#locks.clock.setTimer(holdMsMax, end, { keepsAlive: false });
  }
}
