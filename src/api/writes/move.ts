/**
 * Argument validation and shared functions for `move`, the operation of an atomic write that
 * renames the first keys under one prefix to another prefix. Used by both engines, balsa's own
 * cluster and etcd.
 */
import {
  checkOption,
  group,
  integer,
  type Option,
  optionError,
} from '../../base/options/options.ts';
import { beginsWith, isMovable, moveKeysMax, overlap } from '../../protocol/prefix.ts';
import type { Codec } from '../codec.ts';
import { type KeyOptions, keyBytes, keyText } from '../key-range.ts';
import { checkMoveTarget } from '../level-keys.ts';
import type { Move, StoreOperation } from '../operation.ts';
import type { Value } from '../store.ts';

const head = group<{ readonly prefix: unknown; readonly limit: number }>({
  prefix: { expected: 'a key', accept: (prefix) => prefix } as Option<unknown>,
  limit: integer({ min: 1, max: moveKeysMax }),
});

/**
 * Validates the arguments of `move` and returns the operation. Throws `RAFT_INVALID_OPTION` or
 * `RAFT_KEY_TOO_LONG`.
 */
export function moveOf(range: unknown, target: unknown, { keyBytesMax }: KeyOptions): Move {
  const { prefix, limit } = checkOption(head, 'range', range);
  const from = prefixOf(prefix, { name: 'prefix', keyBytesMax });
  const to = prefixOf(target, { name: 'to', keyBytesMax });
  checkMoveTarget(to);
  if (overlap(from, to)) {
    throw optionError(
      'move',
      `The source prefix '${keyText(from)}' and the target prefix '${keyText(to)}' of move() ` +
        'overlap. Neither prefix may start with the other.',
    );
  }
  return { kind: 'move', from, to, limit };
}

/** Throws if a single-key write falls under the source or target prefix of the move. */
export function checkOutsideMove({ from, to }: Move, write: StoreOperation): void {
  const key = write.kind === 'delete' ? write.span.start : 'key' in write && write.key;
  if (!key || !(beginsWith(key, from) || beginsWith(key, to))) return;
  throw optionError(
    'key',
    `The key '${keyText(key)}' cannot be written in the same atomic write as move(), because it ` +
      'starts with the source or target prefix of the move.',
  );
}

/** Returns the move among a write's operations, if any. A move is always last. */
export function moveIn(operations: readonly StoreOperation[]): Move | undefined {
  const last = operations.at(-1);
  return last?.kind === 'move' ? last : undefined;
}

/**
 * Decodes a moved value, or returns `undefined` if that fails. The move has already been applied,
 * so a decoding error must not fail the call.
 */
export function movedValue(codec: Codec, bytes: Uint8Array): Value {
  try {
    return codec.decode(bytes);
  } catch {
    return undefined;
  }
}

function prefixOf(prefix: unknown, options: KeyOptions & { readonly name: string }): Uint8Array {
  const bytes = keyBytes(prefix, options);
  if (isMovable(bytes)) return bytes;
  throw optionError(
    options.name,
    `The '${options.name}' argument of move() matches keys that start with the bytes ff ff ff, ` +
      'which are reserved for balsa. Use a different prefix.',
  );
}
