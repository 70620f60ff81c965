/**
 * The client side of idempotency keys (the `once` option).
 *
 * A write with `once: 'key'` stores a record of its result in the same commit, on condition that no
 * such record exists yet. A retry finds the record and returns the first result instead of writing
 * again. The record also holds the method name and a hash of the arguments (`write-hashes.ts`), so
 * that reusing a key for a different write is detected.
 */
import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import {
  leavesKeyFree,
  type OnceRecord,
  recordIn,
  storedSuccess,
  valueOfRecord,
} from '../../protocol/once-record.ts';
import type { OnceKey } from '../call-options.ts';
import type { Codec } from '../codec.ts';
import type { BasicTransaction, StoreEntry, Value } from '../store.ts';
import { failureOf } from '../write-outcome.ts';
import { type Effect, isDeletion, type Outcome } from './write.ts';
import {
  type ArgumentHashes,
  type EncodedWrite,
  hashesOfCommand,
  hashesOfWrite,
  mayBeRetry,
} from './write-hashes.ts';

/**
 * What a call does: a write, an encoded state machine command, or a transaction. The store cannot
 * see what a transaction's callback does, so only a fingerprint can distinguish two of those.
 */
type Request =
  | EncodedWrite
  | { readonly method: 'submit'; readonly command: Uint8Array }
  | { readonly method: 'transaction' };

/** Creates and checks the idempotency record for one call. */
export class IdempotentCall {
  readonly once: OnceKey;
  /** Whether this call is a duplicate that returns the result of an earlier call. */
  isDuplicate = false;
  readonly #method: Request['method'];
  readonly #hashes: ArgumentHashes;

  constructor(once: OnceKey, request: Request = { method: 'transaction' }) {
    this.once = once;
    this.#method = request.method;
    if (request.method === 'transaction') this.#hashes = {};
    else if (request.method === 'submit') this.#hashes = hashesOfCommand(request.command);
    else this.#hashes = hashesOfWrite(request);
  }

  recordOf<Result>(result: Result): OnceRecord<Result> {
    const method = this.#method;
    const { print, parts } = this.#hashes;
    const { fingerprint } = this.once;
    if (print && !fingerprint) return { method, print, result };
    return {
      method,
      ...(print && { print }),
      ...(parts && { parts }),
      ...(fingerprint && { fingerprint }),
      result,
    };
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
  around<Tx extends BasicTransaction & { getRecord(key: Uint8Array): Promise<Value> }, T>(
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
          `${first.method}()${other}. Use a unique key for each write. If a retry may have ` +
          'different arguments, describe the request with once: { key, fingerprint }.',
      );
    }
    this.isDuplicate = true;
    return first.result;
  }

  /**
   * Returns `undefined` if the recorded call matches this one, or else a suffix for the error
   * message. If both calls have a fingerprint, it is compared instead of the arguments.
   */
  #differenceFrom(first: OnceRecord): string | undefined {
    if (first.method !== this.#method) return '';
    const { fingerprint } = first;
    const own = this.once.fingerprint;
    if (fingerprint && own)
      return Buffer.compare(fingerprint, own) === 0 ? undefined : ' with a different fingerprint';
    return mayBeRetry(first, this.#hashes) ? undefined : ' with different arguments';
  }
}

function successOf(method: Request['method']): Effect {
  if (method === 'increment') return { succeeded: true, total: 0 };
  const deletes = method !== 'transaction' && method !== 'submit' && isDeletion(method);
  return deletes ? { succeeded: true, deleted: 0 } : { succeeded: true };
}
