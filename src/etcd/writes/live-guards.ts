/**
 * Keeps a write to etcd from acting on a key that has expired, but that etcd has not deleted yet.
 * Such a key is called _due_ (`leases/expiry.ts`).
 *
 * For each key or range whose presence matters to the write, the transaction gets an extra
 * comparison that fails if a key there is due. If the transaction fails, the due keys are deleted
 * and the write is sent again. A write therefore needs no extra request unless it finds a due key,
 * or is too large to include the comparisons and has to check for due keys first.
 */
import { bytesOfWrite } from '../../api/write-limits.js';
import {
  conditionsBeside,
  type EtcdOperation,
  writeCountOf,
} from '../connection/transaction-parts.js';
import { type EtcdSpan, isOneKey, type KeySpace, nameOf } from '../key-space.js';
import type { Expiry } from '../leases/expiry.js';
import type { Outgoing } from '../protobuf/messages.js';
import type { Conditions, Found } from './conditions.js';

/**
 * A write larger than this gets no extra comparisons, because they could push it over etcd's
 * request size limit.
 */
const largeBytes = 2 ** 19;
const noEnd = new Uint8Array(0);

export interface GuardedWrite {
  readonly operations: readonly EtcdOperation[];
  readonly space: KeySpace;
  /** Whether the result includes the number of deleted keys. */
  readonly isCounted: boolean;
}

export class LiveGuards {
  readonly #expiry: Expiry;
  readonly #comparisonsMax: number;
  /** The spans that may still contain a due key. */
  #spans: readonly EtcdSpan[];

  constructor(write: GuardedWrite, expiry: Expiry) {
    const { operations } = write;
    this.#expiry = expiry;
    this.#spans = spansOf(write);
    const sizeOf = (one: EtcdOperation): number => (one.kind === 'pieces' ? 0 : bytesOfWrite(one));
    const isLarge = operations.reduce((sum, one) => sum + sizeOf(one), 0) > largeBytes;
    const writes = operations.reduce((sum, one) => sum + writeCountOf(one), 0);
    this.#comparisonsMax = isLarge ? 0 : conditionsBeside(writes);
  }

  /** The comparisons to add to the next attempt. */
  get compare(): Outgoing<'Compare'>[] {
    return this.#spans.map((span) => this.#expiry.noneDue(span));
  }

  /**
   * Whether the extra comparisons fit within etcd's limit, together with the write's own `count`
   * comparisons and one for an idempotency key.
   */
  fitBeside(count: number): boolean {
    const { length } = this.#spans;
    return length === 0 || length + count <= this.#comparisonsMax;
  }

  /** Deletes the due keys, after which no comparisons are needed. */
  async deleteDue(): Promise<void> {
    await this.#expiry.deleteIn(this.#spans);
    this.drop();
  }

  /**
   * Like `deleteDue`, for use after a failed attempt whose response contained no due key. Skips the
   * keys whose state that response already shows.
   */
  async deleteUnseen(conditions: Conditions, found: Found): Promise<void> {
    this.#spans = this.#spans.filter(
      (span) => !isOneKey(span) || !conditions.reveals(span.key, found),
    );
    await this.deleteDue();
  }

  /** Omits the comparisons from further attempts. Returns whether there were any. */
  drop(): boolean {
    const hasSpans = this.#spans.length > 0;
    this.#spans = [];
    return hasSpans;
  }
}

/**
 * Returns the key spans in which a due key would change the result of the write. A key that must be
 * absent is omitted, because the write's own comparison already fails if the key is due. So is the
 * key of a `set` without options, to keep the most common write cheap.
 */
function spansOf(write: GuardedWrite): EtcdSpan[] {
  const ranges: EtcdSpan[] = [];
  const keys = new Map<string, EtcdSpan | undefined>();
  for (const one of write.operations) {
    const span = spanOf(one, write);
    if (span === undefined) continue;
    if (!isOneKey(span)) ranges.push(span);
    else if (!keys.has(nameOf(span.key))) {
      const isAbsent =
        (one.kind === 'check' && one.revision === 0) || (one.kind === 'value' && !one.expected);
      keys.set(nameOf(span.key), isAbsent ? undefined : { key: span.key, rangeEnd: noEnd });
    }
  }
  return [...ranges, ...keys.values()].filter((span) => span !== undefined);
}

function spanOf(one: EtcdOperation, { space, isCounted }: GuardedWrite): EtcdSpan | undefined {
  if (one.kind === 'delete') return isCounted ? space.span(one.span) : undefined;
  if (!('key' in one) || (one.kind === 'set' && !one.ttlMs && !one.keepTtl)) return undefined;
  return { key: space.toEtcdKey(one.key), rangeEnd: noEnd };
}
