/**
 * Tracks the current values of the keys that one write to etcd increments.
 *
 * etcd has no increment operation, so the write reads each counter and stores the sum on the
 * condition that the key is unchanged. It loses if another client writes first, and `Writer` then
 * retries with the new values. Under contention, clients back off and take turns so that none
 * starves (`api/transactions/contention.ts`).
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { keyText } from '../../api/key-range.ts';
import { Contender, type Contention } from '../../api/transactions/contention.ts';
import type { Connection } from '../connection/connection.ts';
import type { Counter, EtcdOperation, OperationOf } from '../connection/transaction-parts.ts';
import { type KeySpace, nameOf } from '../key-space.ts';
import type { KeyValue } from '../locks/lock-keys.ts';
import type { Found } from './conditions.ts';

export interface CounterParts {
  readonly connection: Connection;
  readonly space: KeySpace;
  readonly contention: Contention;
}

export class Counters {
  readonly increments: readonly OperationOf<'increment'>[];
  /** The last known state of each increment's key. */
  #known: Counter[] = [];
  /**
   * The name of each increment's key, for contention control. Undefined if a `check` guard covers
   * the key, because the caller then handles contention.
   */
  readonly #names: readonly (string | undefined)[];
  readonly #parts: CounterParts;
  readonly #remaining: () => CheckedCall;
  readonly #contender: Contender;

  constructor(
    parts: CounterParts,
    operations: readonly EtcdOperation[],
    remaining: () => CheckedCall,
  ) {
    this.increments = operations.filter((one) => one.kind === 'increment');
    const checks =
      this.increments.length > 0 ? operations.filter((one) => one.kind === 'check') : [];
    const checked = checks.map(({ key }) => keyText(key));
    this.#names = this.increments
      .map(({ key }) => keyText(key))
      .map((name) => (checked.includes(name) ? undefined : name));
    this.#parts = parts;
    this.#remaining = remaining;
    this.#contender = new Contender(parts.contention, remaining());
  }

  get known(): readonly Counter[] {
    return this.#known;
  }

  /**
   * Reads the counters, unless the caller supplies a guess, and waits if one of them is contended.
   */
  async begin(guessed: readonly Counter[] | undefined): Promise<void> {
    this.#known = [
      ...(guessed ?? (await Promise.all(this.increments.map((_, at) => this.#read(at))))),
    ];
    const busy = this.#names.findIndex(
      (name) => name !== undefined && this.#contender.mustWait(name),
    );
    if (busy >= 0) await this.#waitFor(busy);
  }

  sent(): void {
    this.#contender.sent();
  }

  won(): void {
    this.#contender.won(this.#names.filter((name) => name !== undefined));
  }

  /**
   * Updates the counters from the response to a failed attempt, and backs off if this client keeps
   * losing.
   */
  async lost(found: Found): Promise<void> {
    const { space } = this.#parts;
    const before = this.#known;
    this.#known = this.increments.map(({ key }) =>
      counterOf(found.get(nameOf(space.toEtcdKey(key)))),
    );
    const at = this.#known.findIndex(({ revision }, each) => revision !== before[each]?.revision);
    const name = this.#names[at];
    if (name !== undefined && this.#contender.lost(name)) await this.#waitFor(at);
  }

  async #waitFor(at: number): Promise<void> {
    const known = this.#known;
    await this.#contender.wait(this.#names[at] as string, known[at]?.revision ?? 0, async () => {
      known[at] = await this.#read(at);
      return known[at].revision;
    });
  }

  async #read(at: number): Promise<Counter> {
    const { connection, space } = this.#parts;
    const key = space.toEtcdKey((this.increments[at] as OperationOf<'increment'>).key);
    return counterOf((await connection.call('range', { key }, this.#remaining())).kvs[0]);
  }
}

function counterOf(kv: KeyValue | undefined): Counter {
  return { value: kv?.value, revision: kv?.modRevision ?? 0 };
}
