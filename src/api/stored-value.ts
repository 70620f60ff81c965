/**
 * Decodes a value that was read from the store, and adds the key to the error if decoding fails.
 */
import { isRaftError, RaftError } from '../base/errors.ts';
import type { Codec } from './codec.ts';
import { keyText } from './key-range.ts';
import type { Key, Value } from './store.ts';

/**
 * Decodes the value of `key`. Throws `RAFT_VALUE_UNREADABLE`, or `RAFT_INVALID_OPTION` if the value
 * was written with a different codec.
 */
export function decodeAt(codec: Codec, bytes: Uint8Array, key: Key): Value {
  try {
    return codec.decode(bytes);
  } catch (error) {
    throw unreadableAt(key, error);
  }
}

/**
 * Returns a codec's error with the key added. The outcome is `rejected`, because only reads and
 * writes whose condition failed decode a value.
 */
export function unreadableAt(key: Key, error: unknown): RaftError {
  const text = typeof key === 'string' ? key : keyText(key);
  const known = isRaftError(error) ? error : undefined;
  const why = error instanceof Error ? error.message : String(error);
  return new RaftError(
    known?.code ?? 'RAFT_VALUE_UNREADABLE',
    `Cannot read the key ${JSON.stringify(text)}. ${why}`,
    {
      cause: known?.cause ?? error,
      details: { ...known?.details, outcome: 'rejected', key: text },
    },
  );
}
