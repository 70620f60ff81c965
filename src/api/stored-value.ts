/** Decodes stored values. If that fails, the error names the key. */
import { isRaftError, RaftError } from '../base/errors.js';
import type { Codec } from './codec.js';
import { keyText } from './key-range.js';
import type { Key, Value } from './store.js';

/** Throws `RAFT_VALUE_UNREADABLE`, or `RAFT_INVALID_OPTION` for a value of another codec. */
export function decodeAt(codec: Codec, bytes: Uint8Array, key: Key): Value {
  try {
    return codec.decode(bytes);
  } catch (error) {
    throw unreadableAt(key, error);
  }
}

/** The error of a codec, with the key. Only reads and failed conditions decode a value. */
export function unreadableAt(key: Key, error: unknown): RaftError {
  const text = typeof key === 'string' ? key : keyText(key);
  const known = isRaftError(error) ? error : undefined;
  const why = error instanceof Error ? error.message : String(error);
  return new RaftError(
    known?.code ?? 'RAFT_VALUE_UNREADABLE',
    `key ${JSON.stringify(text)}: ${why}`,
    {
      cause: known?.cause ?? error,
      details: { ...known?.details, outcome: 'rejected', key: text },
    },
  );
}
