/**
 * Idempotency keys. A write with `once: 'key'` also sets a record, in the same commit, and requires
 * that there was none. A repeat finds the record, which has the first result.
 */
import { RaftError } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import { bufferOf } from '../../protocol/bytes.js';
import { hashOf } from '../../protocol/expected-value.js';
import type { OnceKey } from '../call-options.js';
import { type Codec, codecs } from '../codec.js';
import type { Transaction, Value } from '../store.js';
import { failureOf } from '../write-outcome.js';

/** docs/formats.md describes it. */
export interface OnceRecord {
  /** The method that has used the key. */
  readonly method: string;
  /** A hash of its arguments. A transaction has none. */
  readonly print?: Uint8Array;
  readonly result: Value;
}

const printBytes = 16;

/** Tells one write from another. */
export function printOf(parts: readonly (Uint8Array | number | undefined)[]): Uint8Array {
  const pieces = parts.flatMap((part) =>
    part instanceof Uint8Array ? [Buffer.from(`${part.length}:`), part] : Buffer.from(`${part},`),
  );
  return new Uint8Array(hashOf(Buffer.concat(pieces)).subarray(0, printBytes));
}

/** A record as a value that the codec accepts. So its result is kept whole under every codec. */
export function valueOfRecord(record: OnceRecord, codec: Codec, bytesMax: number): Value {
  const bytes = codecs.balsa.encode(record, bytesMax);
  return codec === codecs.json ? bufferOf(bytes).toString('base64') : bytes;
}

export function recordIn(value: Value): OnceRecord {
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : (value as Uint8Array);
  return codecs.balsa.decode(bytes) as OnceRecord;
}

export function usedBefore({ name }: OnceKey, first: string, method: string): RaftError {
  const other = first === method ? `${first} with other arguments` : first;
  const found = `${JSON.stringify(name)} was used for a call of ${other}`;
  return invalidOption('once', found, 'a key of its own for each write');
}

/** Runs the code of a transaction, unless one with this key has committed. */
export function onceOnly<T>(
  code: (tx: Transaction) => Promise<T> | T,
  once: OnceKey,
  { codec, valueBytesMax }: { readonly codec: Codec; readonly valueBytesMax: number },
): (tx: Transaction) => Promise<T> {
  const method = 'transaction';
  return async (tx) => {
    const found = await tx.get(once.key);
    if (found === undefined) {
      const result = await code(tx);
      const value = valueOfRecord({ method, result }, codec, valueBytesMax);
      tx.set(once.key, value, { ttlMs: once.ttlMs });
      return result;
    }
    const first = recordIn(found);
    if (first.method !== method) throw usedBefore(once, first.method, method);
    return first.result as T;
  };
}

/** An unknown outcome names its key, because that makes it safe to call again. */
export function withOnceKey(error: unknown, once: OnceKey | undefined): unknown {
  const isUnknown = error instanceof RaftError && error.details.outcome === 'unknown';
  if (once === undefined || !isUnknown) return error;
  const { code, message, cause, details } = error;
  const options = {
    ...(cause !== undefined && { cause }),
    details: { ...details, once: once.name },
  };
  return failureOf(new RaftError(code, message, options), 'unknown', () => error.settle());
}
