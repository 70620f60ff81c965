/**
 * Functions on key prefixes, and the limits of `op.move`, the command that renames keys from one
 * prefix to another. Clients and the state machine share them.
 */

/**
 * A move stops before the key that would take its total size above this limit, but always moves at
 * least one key.
 */
export const moveBytesMax: number = 1 << 18;
export const moveKeysMax = 1_024;

/** The prefix of balsa's internal keys: idempotency records, and all of its own data in etcd. */
const ownPrefix = Uint8Array.of(0xff, 0xff, 0xff);

/**
 * Whether a prefix may be used in a move, which requires that no internal key can begin with it.
 */
export function isMovable(prefix: Uint8Array): boolean {
  return !overlap(prefix, ownPrefix);
}

/** Whether some key could begin with both prefixes. */
export function overlap(one: Uint8Array, other: Uint8Array): boolean {
  return beginsWith(one, other) || beginsWith(other, one);
}

export function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  // Compare backwards, because prefixes usually differ at the end.
  for (let at = prefix.length - 1; at >= 0; at -= 1) if (key[at] !== prefix[at]) return false;
  return true;
}

/**
 * Returns the exclusive upper bound of the keys with this prefix, or `undefined` if the prefix
 * consists only of 0xff bytes.
 */
export function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  const length = prefix.findLastIndex((byte) => byte !== 0xff) + 1;
  if (length === 0) return undefined;
  const end = new Uint8Array(length);
  for (let at = 0; at < length; at += 1) end[at] = prefix[at] ?? 0;
  end[length - 1] = (end[length - 1] ?? 0) + 1;
  return end;
}
