/**
 * A compatibility rule for the store client's limit on calls in flight (`outstandingMax`). A burst
 * of writes to the same key counts as a single call if its first write uses `once`, `lock`,
 * `keepTtl`, `ifPresent`, `expire`, `persist`, or `cas` with a TTL.
 *
 * Release 0.3.0 sent such writes one after the other, so they never exceeded the limit, and
 * applications written for it rely on that. This client sends them concurrently, and exempts all
 * but the first from the count.
 */
import { hasExpiry } from '../../api/call-options.js';
import { overloaded } from '../../api/client-limits.js';
import type { CalledWrite } from '../../api/writes/plan-execution.js';
import { footprintOf, type Outcome } from '../../api/writes/write.js';
import { bufferOf } from '../../protocol/bytes.js';

/**
 * Tracking starts only when the client is within this many calls of `outstandingMax`, so ordinary
 * writes pay nothing for it.
 */
const nearCalls = 4_096;
/** The limit on exempt calls. Beyond it, writes fail with `RAFT_OVERLOADED`. */
const uncountedMax = 2 ** 18;

export class SameKeyWrites {
  /**
   * The number of in-flight calls that are exempt from the limit, because an earlier call has the
   * same key.
   */
  uncounted = 0;
  /** The number of tracked in-flight writes for each key. */
  readonly #counts = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#counts.size === 0;
  }

  /**
   * Whether a write must go through `send`. `freeCalls` is the number of further calls that the
   * client can accept.
   */
  tracks(write: CalledWrite, freeCalls: number): boolean {
    return !this.isEmpty || (freeCalls <= nearCalls && beginsBurst(write));
  }

  /**
   * Calls `send`, and tracks the write's keys until it settles. Rethrows whatever `send` throws.
   */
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
