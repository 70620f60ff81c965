/** Prefixes of keys, and those that `op.move` accepts. */

/** A move ends before the key that would take it above so many bytes, unless that is its first. */
export const moveBytesMax: number = 1 << 18;
export const moveKeysMax = 1_024;

/** The records of `once` begin so, and all that balsa keeps for itself in etcd. */
const ownPrefix = Uint8Array.of(0xff, 0xff, 0xff);

/** Whether no key of balsa itself can begin with it. */
export function isMovable(prefix: Uint8Array): boolean {
  return !overlap(prefix, ownPrefix);
}

/** Whether a key can begin with both. */
export function overlap(one: Uint8Array, other: Uint8Array): boolean {
  return beginsWith(one, other) || beginsWith(other, one);
}

export function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  // Prefixes mostly differ at their end.
  for (let at = prefix.length - 1; at >= 0; at -= 1) if (key[at] !== prefix[at]) return false;
  return true;
}

/** The first key behind all that begin with the prefix; none if only ff bytes are in it. */
export function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  const length = prefix.findLastIndex((byte) => byte !== 0xff) + 1;
  if (length === 0) return undefined;
  const end = new Uint8Array(length);
  for (let at = 0; at < length; at += 1) end[at] = prefix[at] ?? 0;
  end[length - 1] = (end[length - 1] ?? 0) + 1;
  return end;
}
