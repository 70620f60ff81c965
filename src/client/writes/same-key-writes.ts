/**
 * Lets a burst of writes to one key count as one call against `outstandingMax`, if it begins with
 * `once`, `lock`, `keepTtl`, `ifPresent`, `expire`, `persist`, or a `cas` with a TTL. Programs of
 * release 0.3.0 rely on that: it sent such writes one after the other. Here they travel together.
 */
import { hasExpiry } from '../../api/call-options.js';
import { overloaded } from '../../api/client-limits.js';
import type { CalledWrite } from '../../api/writes/commits.js';
import { footprintOf, type Outcome } from '../../api/writes/write.js';
import { bufferOf } from '../../protocol/bytes.js';

/** Far from `outstandingMax` nothing is tracked, so usual writes pay nothing for this. */
const nearCalls = 4_096;
const uncountedMax = 2 ** 18;

export class SameKeyWrites {
  /** The calls in flight that do not count, because an earlier one has their key. */
  uncounted = 0;
  /** How many tracked writes in flight have each key. */
  readonly #counts = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#counts.size === 0;
  }

  /** `freeCalls`: how many more calls the client accepts. */
  tracks(write: CalledWrite, freeCalls: number): boolean {
    return !this.isEmpty || (freeCalls <= nearCalls && beginsBurst(write));
  }

  /** Calls `send`, and keeps the keys of the write until it has settled. Throws what that throws. */
  send(write: CalledWrite, send: () => Promise<Outcome>): Promise<Outcome> {
    const { keys, range } = footprintOf(write);
    const names = (range ? [...keys, range.start] : keys).map((key) =>
      bufferOf(key).toString('latin1'),
    );
    const follows = names.some((name) => this.#counts.has(name));
    if (!follows && !beginsBurst(write)) return send();
    if (follows && this.uncounted >= uncountedMax) throw overloaded(uncountedMax);
    const count = (change: 1 | -1): void => {
      if (follows) this.uncounted += change;
      for (const name of names) {
        const left = (this.#counts.get(name) ?? 0) + change;
        if (left > 0) this.#counts.set(name, left);
        else this.#counts.delete(name);
      }
    };
    count(1);
    try {
      return send().finally(() => count(-1));
    } catch (error) {
      count(-1);
      throw error;
    }
  }
}

function beginsBurst({ method, operations, call, use }: CalledWrite): boolean {
  if (use || call.lock) return true;
  return operations.some(
    (one) =>
      one.kind === 'expire' ||
      one.kind === 'present' ||
      (one.kind === 'set' && (method === 'cas' ? hasExpiry(one) : one.keepTtl)),
  );
}
