/** Finds the keys and ranges in an etcd request that lie outside a prefix. */
import { nameOf } from '../../src/etcd/key-space.ts';

/** `prefix` ends with a slash. `message` is a decoded request of any kind, or a part of one. */
export function spansOutside(prefix: string, message: unknown): string[] {
  if (typeof message !== 'object' || message === null || message instanceof Uint8Array) return [];
  if (!('key' in message))
    return Object.values(message).flatMap((one) => spansOutside(prefix, one));
  const [key, end] = [nameOf(message.key), nameOf(message.rangeEnd ?? Buffer.of())];
  const endsWithin = end === '' || end.startsWith(prefix) || end === `${prefix.slice(0, -1)}0`;
  return key.startsWith(prefix) && endsWithin ? [] : [JSON.stringify([key, end])];
}
