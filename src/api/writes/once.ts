/**
 * The client side of idempotency keys (the `once` option).
 *
 * A write with `once: 'key'` stores a record of its result in the same commit, on condition that no
 * such record exists yet. A retry finds the record and returns the first result instead of writing
 * again. The record also holds the method name and a hash of the arguments (its `print`), so that
 * reusing a key for a different write is detected.
 */
import { RaftError } from '../../base/errors.js';
import { optionError } from '../../base/options/options.js';
import { withoutBufferMarks } from '../../protocol/encoding/tags.js';
import {
  argumentsHashOf,
  leavesKeyFree,
  type OnceRecord,
  recordIn,
  storedSuccess,
  valueOfRecord,
} from '../../protocol/once-record.js';
import type { OnceKey } from '../call-options.js';
import { type Codec, codecs } from '../codec.js';
import type { StoreEntry, Transaction, Value } from '../store.js';
import { failureOf } from '../write-outcome.js';
import { type Effect, isDeletion, type Outcome, type Write, type WriteMethod } from './write.js';

/**
 * Calls whose arguments are not hashed. Only a caller's fingerprint can distinguish two of them.
 */
type Uncompared = 'transaction' | 'submit';

/** A write, and the codec that has encoded its values. */
type EncodedWrite = Write & { readonly codec: Codec };

/** Creates and checks the idempotency record for one call. */
export class IdempotentCall {
  readonly once: OnceKey;
  /** Whether this call is a duplicate that returns the result of an earlier call. */
  isDuplicate = false;
  readonly #method: WriteMethod | Uncompared;
  readonly #argumentsHash: Uint8Array | undefined;

  constructor(once: OnceKey, write: EncodedWrite | Uncompared = 'transaction') {
    this.once = once;
    this.#method = typeof write === 'string' ? write : write.method;
    this.#argumentsHash =
      typeof write === 'string' ? undefined : argumentsHashOf(argumentsOf(write));
  }

  recordOf<Result>(result: Result): OnceRecord<Result> {
    const method = this.#method;
    const print = this.#argumentsHash;
    const { fingerprint } = this.once;
    if (fingerprint) return { method, ...(print && { print }), fingerprint, result };
    return print ? { method, print, result } : { method, result };
  }

  /**
   * Returns the encoded record for a successful write. The state machine fills in the numeric
   * result, such as the new total.
   */
  storedSuccess(codec: Codec, bytesMax: number): Uint8Array {
    return storedSuccess(this.recordOf(successOf(this.#method)), codec, bytesMax);
  }

  /**
   * Returns the outcome of the first write from its record. Throws if that was a different write.
   */
  recordedOutcomeOf(record: StoreEntry): Outcome {
    const result = this.resultIn(recordIn(record.value)) as Effect & { revision?: number };
    const { revision = record.revision } = result;
    return { ...result, revision, index: revision };
  }

  /**
   * Wraps a transaction's callback so that it also writes the record. If a transaction with this
   * key has already committed, the wrapper returns that result without running the callback.
   */
  around<Tx extends Transaction & { getRecord(key: Uint8Array): Promise<Value> }, T>(
    code: (tx: Tx) => Promise<T> | T,
    { codec, valueBytesMax }: { readonly codec: Codec; readonly valueBytesMax: number },
  ): (tx: Tx) => Promise<T> {
    const { key, ttlMs } = this.once;
    return async (tx) => {
      const found = await tx.getRecord(key);
      const first = found === undefined ? undefined : recordIn(found);
      if (first && !leavesKeyFree(first)) return this.resultIn(first) as T;
      this.isDuplicate = false;
      const result = await code(tx);
      tx.set(key, valueOfRecord(this.recordOf(result), codec, valueBytesMax), { ttlMs });
      return result;
    };
  }

  /**
   * Converts the outcome of a write to the caller's result, passing it through `done` or `failed`.
   */
  after<End, Result>(write: Promise<End>, resultIn: (outcome: End) => Result): Promise<Result> {
    return write.then(
      (outcome) => resultIn(this.done(outcome)),
      (error) => this.failed(error),
    );
  }

  /** Calls `onRepeat` if the call was a duplicate, and returns `result` unchanged. */
  done<T>(result: T): T {
    if (this.isDuplicate) this.once.onRepeat?.();
    return result;
  }

  /**
   * Rethrows an error. If its outcome is unknown, adds the idempotency key as `details.once`,
   * because the key makes it safe to retry.
   */
  failed(error: unknown): never {
    if (!(error instanceof RaftError) || error.details.outcome !== 'unknown') throw error;
    const { code, message, cause, details } = error;
    const options = {
      ...(cause !== undefined && { cause }),
      details: { ...details, once: this.once.name },
    };
    throw failureOf(new RaftError(code, message, options), 'unknown', () => error.settle());
  }

  /**
   * Returns the result in an existing record, and marks this call as a duplicate. Throws if the
   * record belongs to a different call.
   */
  resultIn(first: OnceRecord): unknown {
    const other = this.#differenceFrom(first);
    if (other !== undefined) {
      throw optionError(
        'once',
        `The idempotency key ${JSON.stringify(this.once.name)} was already used for a call to ` +
          `${first.method}()${other}. Use a unique key for each write.`,
      );
    }
    this.isDuplicate = true;
    return first.result;
  }

  /**
   * Returns `undefined` if the recorded call matches this one, or else a suffix for the error
   * message. If both calls have a fingerprint, it is compared instead of the arguments.
   */
  #differenceFrom({ method, print, fingerprint }: OnceRecord): string | undefined {
    if (method !== this.#method) return '';
    const own = this.once.fingerprint;
    if (fingerprint && own)
      return isSame(fingerprint, own) ? undefined : ' with a different fingerprint';
    // A retried atomic write may have different checks, because the caller has read its keys again.
    if (method === 'atomic' || !print || !this.#argumentsHash) return undefined;
    return isSame(print, this.#argumentsHash) ? undefined : ' with different arguments';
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
 * Returns the parts of a write that are hashed to compare calls. The numbers 1 to 5 tag the kinds
 * of operation. Stored records contain this hash, so the parts must never change. TTLs and leases
 * are omitted, because a restarted application has a different lease and less time left.
 */
function argumentsOf({ operations, codec }: EncodedWrite): (Uint8Array | number | undefined)[] {
  // A Buffer and a Uint8Array with the same bytes are the same argument.
  const unmarked = (value: Uint8Array): Uint8Array =>
    codec === codecs.balsa ? withoutBufferMarks(value) : value;
  const parts: (Uint8Array | number | undefined)[] = [];
  for (const one of operations) {
    if (one.kind === 'check') parts.push(1, one.key, one.revision);
    else if (one.kind === 'set') parts.push(2, one.key, unmarked(one.value));
    else if (one.kind === 'increment') parts.push(3, one.key, one.by);
    else if (one.kind === 'delete') parts.push(4, one.span.start, one.span.end);
    else if (one.kind === 'present') parts.push(5, one.key);
    else if (one.kind === 'expire') parts.push(one.key);
  }
  const [first] = operations;
  if (first?.kind === 'value') parts.push(first.expected && unmarked(first.expected));
  return parts;
}
