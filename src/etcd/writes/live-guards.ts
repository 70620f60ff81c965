/**
 * Keeps a write to etcd from acting on a key that has expired, but that etcd has not deleted yet.
 * Such a key is called _due_ (`leases/expiry.ts`).
 *
 * For each key or range whose presence matters to the write, the transaction gets an extra
 * comparison that fails if a key there is due. If the transaction fails, the due keys are deleted
 * and the write is sent again. If etcd does not confirm that they have expired, only a write that
 * replaces or deletes them regardless goes ahead (`Purpose`).
 *
 * A write therefore needs no extra request unless it finds a due key, or is too large to include
 * the comparisons and has to check for due keys first.
 */
import { bytesOfWrite } from '../../api/write-limits.ts';
import {
  conditionsBeside,
  type EtcdOperation,
  writeCountOf,
} from '../connection/transaction-parts.ts';
import { type EtcdSpan, isOneKey, type KeySpace, nameOf } from '../key-space.ts';
import type { Purpose } from '../leases/expired-keys.ts';
import type { Expiry } from '../leases/expiry.ts';
import type { Outgoing } from '../protobuf/messages.ts';
import type { Conditions, Found } from './conditions.ts';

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

interface Guard {
  readonly span: EtcdSpan;
  readonly purpose: Purpose;
}

export class LiveGuards {
  readonly #expiry: Expiry;
  readonly #comparisonsMax: number;
  /** The spans that may still contain a due key. */
  #guards: readonly Guard[];

  constructor(write: GuardedWrite, expiry: Expiry) {
    const { operations } = write;
    this.#expiry = expiry;
    this.#guards = guardsOf(write);
    const sizeOf = (one: EtcdOperation): number => (one.kind === 'pieces' ? 0 : bytesOfWrite(one));
    const isLarge = operations.reduce((sum, one) => sum + sizeOf(one), 0) > largeBytes;
    const writes = operations.reduce((sum, one) => sum + writeCountOf(one), 0);
    this.#comparisonsMax = isLarge ? 0 : conditionsBeside(writes);
  }

  /** The comparisons to add to the next attempt. */
  get compare(): Outgoing<'Compare'>[] {
    return this.#guards.map(({ span }) => this.#expiry.noneDue(span));
  }

  /**
   * Whether the extra comparisons fit within etcd's limit, together with the write's own `count`
   * comparisons and one for an idempotency key.
   */
  fitBeside(count: number): boolean {
    const { length } = this.#guards;
    return length === 0 || length + count <= this.#comparisonsMax;
  }

  /** Deletes the due keys, after which no comparisons are needed. */
  async deleteDue(): Promise<void> {
    for (const [purpose, guards] of Map.groupBy(this.#guards, (guard) => guard.purpose)) {
      await this.#expiry.deleteIn(
        guards.map(({ span }) => span),
        purpose,
      );
    }
    this.drop();
  }

  /**
   * Like `deleteDue`, for use after a failed attempt whose response contained no due key. Skips the
   * keys whose state that response already shows.
   */
  async deleteUnseen(conditions: Conditions, found: Found): Promise<void> {
    this.#guards = this.#guards.filter(
      ({ span }) => !isOneKey(span) || !conditions.reveals(span.key, found),
    );
    await this.deleteDue();
  }

  /** Omits the comparisons from further attempts. Returns whether there were any. */
  drop(): boolean {
    const hasGuards = this.#guards.length > 0;
    this.#guards = [];
    return hasGuards;
  }
}

/**
 * Returns the key spans in which a due key would change the result of the write. A key that must be
 * absent is omitted, because the write's own comparison already fails if the key is due. So is the
 * key of a `set` without options, to keep the most common write cheap.
 */
function guardsOf(write: GuardedWrite): Guard[] {
  const ranges: Guard[] = [];
  const keys = new Map<string, Guard | undefined>();
  for (const one of write.operations) {
    const span = spanOf(one, write);
    if (span === undefined) continue;
    const isOverwrite = one.kind === 'delete' || (one.kind === 'set' && !one.keepTtl);
    const purpose = isOverwrite ? 'overwrite' : 'condition';
    const name = nameOf(span.key);
    if (!isOneKey(span)) ranges.push({ span, purpose });
    else if (!keys.has(name) || (keys.get(name)?.purpose === 'overwrite' && !isOverwrite)) {
      const isAbsent =
        (one.kind === 'check' && one.revision === 0) || (one.kind === 'value' && !one.expected);
      keys.set(name, isAbsent ? undefined : { span: { key: span.key, rangeEnd: noEnd }, purpose });
    }
  }
  return [...ranges, ...keys.values()].filter((guard) => guard !== undefined);
}

function spanOf(one: EtcdOperation, { space, isCounted }: GuardedWrite): EtcdSpan | undefined {
  if (one.kind === 'delete') return isCounted ? space.span(one.span) : undefined;
  if (!('key' in one) || (one.kind === 'set' && !one.ttlMs && !one.keepTtl)) return undefined;
  return { key: space.toEtcdKey(one.key), rangeEnd: noEnd };
}
