/**
 * Idempotency keys. A write with `once: 'key'` also sets a record, in the same commit, and requires
 * that there was none. A repeat finds the record, which has the first result.
 */
import { RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import {
  leavesKeyFree,
  type OnceRecord,
  printOf,
  recordIn,
  storedSuccess,
  valueOfRecord,
} from '../../protocol/once-record.js';
import type { OnceKey } from '../call-options.js';
import type { Codec } from '../codec.js';
import type { StoreEntry, Transaction, Value } from '../store.js';
import { failureOf } from '../write-outcome.js';
import { type Effect, isDeletion, type Outcome, type Write, type WriteMethod } from './write.js';

/** Only a fingerprint tells two such calls apart. */
type Uncompared = 'transaction' | 'submit';

/** One call under a key of `once`. */
export class OnceUse {
  readonly once: OnceKey;
  /** Whether the result of the call is that of an earlier one. */
  isRepeat = false;
  readonly #method: WriteMethod | Uncompared;
  readonly #print: Uint8Array | undefined;

  constructor(once: OnceKey, write: Write | Uncompared = 'transaction') {
    this.once = once;
    this.#method = typeof write === 'string' ? write : write.method;
    this.#print = typeof write === 'string' ? undefined : printOf(argumentsOf(write));
  }

  recordOf<Result>(result: Result): OnceRecord<Result> {
    const method = this.#method;
    const print = this.#print;
    const { fingerprint } = this.once;
    if (fingerprint) return { method, ...(print && { print }), fingerprint, result };
    return print ? { method, print, result } : { method, result };
  }

  /** The bytes of the record of a success. The state machine fills its number in. */
  storedSuccess(codec: Codec, bytesMax: number): Uint8Array {
    return storedSuccess(this.recordOf(successOf(this.#method)), codec, bytesMax);
  }

  /** What the first write has come to. Throws if that was another write. */
  repeatOf(record: StoreEntry): Outcome {
    const result = this.resultIn(recordIn(record.value)) as Effect & { revision?: number };
    const { revision = record.revision } = result;
    return { ...result, revision, index: revision };
  }

  /** Runs the code of a transaction, unless one with this key has committed. */
  around<Tx extends Transaction & { getRecord(key: Uint8Array): Promise<Value> }, T>(
    code: (tx: Tx) => Promise<T> | T,
    { codec, valueBytesMax }: { readonly codec: Codec; readonly valueBytesMax: number },
  ): (tx: Tx) => Promise<T> {
    const { key, ttlMs } = this.once;
    return async (tx) => {
      const found = await tx.getRecord(key);
      const first = found === undefined ? undefined : recordIn(found);
      if (first && !leavesKeyFree(first)) return this.resultIn(first) as T;
      this.isRepeat = false;
      const result = await code(tx);
      tx.set(key, valueOfRecord(this.recordOf(result), codec, valueBytesMax), { ttlMs });
      return result;
    };
  }

  /** What the caller of a write gets. */
  after<End, Result>(write: Promise<End>, resultIn: (outcome: End) => Result): Promise<Result> {
    return write.then(
      (outcome) => resultIn(this.done(outcome)),
      (error) => this.failed(error),
    );
  }

  /** For the result of the call, on its way to the caller. */
  done<T>(result: T): T {
    if (this.isRepeat) this.once.onRepeat?.();
    return result;
  }

  /** An unknown outcome names its key, because that makes it safe to call again. */
  failed(error: unknown): never {
    if (!(error instanceof RaftError) || error.details.outcome !== 'unknown') throw error;
    const { code, message, cause, details } = error;
    const options = {
      ...(cause !== undefined && { cause }),
      details: { ...details, once: this.once.name },
    };
    throw failureOf(new RaftError(code, message, options), 'unknown', () => error.settle());
  }

  /** The first result. Throws if the record is that of another call. */
  resultIn(first: OnceRecord): unknown {
    const other = this.#differenceFrom(first);
    if (other !== undefined) {
      const found = `${JSON.stringify(this.once.name)} was used for a call of ${first.method}${other}`;
      throw invalidOption('once', found, 'a key of its own for each write');
    }
    this.isRepeat = true;
    return first.result;
  }

  /** `undefined` if the first call was the same. Fingerprints decide if both calls have one. */
  #differenceFrom({ method, print, fingerprint }: OnceRecord): string | undefined {
    if (method !== this.#method) return '';
    const own = this.once.fingerprint;
    if (fingerprint && own)
      return isSame(fingerprint, own) ? undefined : ' with another fingerprint';
    // The checks of a repeated atomic write may differ, because the caller has read its keys again.
    if (method === 'atomic' || !print || !this.#print) return undefined;
    return isSame(print, this.#print) ? undefined : ' with other arguments';
  }
}

function successOf(method: WriteMethod | Uncompared): Effect {
  if (method === 'increment') return { succeeded: true, total: 0 };
  const deletes = method !== 'transaction' && method !== 'submit' && isDeletion(method);
  return deletes ? { succeeded: true, deleted: 0 } : { succeeded: true };
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

/**
 * Stored records have the hash of these, so they must not change. TTLs and leases are left out: a
 * program that has started again has another lease, and less time left.
 */
function argumentsOf({ operations }: Write): (Uint8Array | number | undefined)[] {
  const parts: (Uint8Array | number | undefined)[] = [];
  for (const one of operations) {
    if (one.kind === 'check') parts.push(1, one.key, one.revision);
    else if (one.kind === 'set') parts.push(2, one.key, one.value);
    else if (one.kind === 'increment') parts.push(3, one.key, one.by);
    else if (one.kind === 'delete') parts.push(4, one.span.start, one.span.end);
    else if (one.kind === 'present') parts.push(5, one.key);
    else if (one.kind === 'expire') parts.push(one.key);
  }
  const [first] = operations;
  if (first?.kind === 'value') parts.push(first.expected);
  return parts;
}
