/**
 * Defines the key prefixes under which queues, caches and adapters store their records. A range
 * skips the keys under each of these prefixes, unless the range starts under that prefix.
 *
 *     keys                 a   balsa-queue/…   c   keyv/…   z
 *     { prefix: '' }       |-|               |---|        |--->
 *     { gte: 'keyv/' }                           |------------>
 *
 * The client splits a range into its visible parts, so a logged range delete or range guard means
 * the same in every release. Only `op.move` refers to this list when it is applied, so a change to
 * the list needs new rules (`currentRules`) that keep this list for older entries. The engines
 * themselves hide idempotency records (`once-keys.ts`).
 */
import type { KeySpan } from './batch-writer.ts';
import { afterPrefix, beginsWith } from './prefix.ts';

/** The reserved prefixes of all releases, in key order. */
export const reservedPrefixes = {
  cache: 'balsa-cache/',
  queue: 'balsa-queue/',
  rateLimit: 'express-rate-limit/',
  session: 'express-session/',
  keyv: 'keyv/',
  keyv6: 'keyv6/',
  level: 'level/',
  socketIo: 'socket.io/',
  unstorage: 'unstorage/',
} as const;

/** A reserved prefix without its slash. An adapter can store its keys only under such a name. */
export type ReservedName = NameOf<(typeof reservedPrefixes)[keyof typeof reservedPrefixes]>;
type NameOf<Prefix> = Prefix extends `${infer Name}/` ? Name : never;

const reserved = Object.values(reservedPrefixes).map((prefix) => {
  const start = new Uint8Array(Buffer.from(prefix));
  return { start, end: afterPrefix(start) as Uint8Array };
});

/**
 * Returns the parts of a span that a range operation covers, in key order. There is always at least
 * one, and each part is its own only visible part. A span that skips nothing is returned as it is.
 */
export function visiblePartsOf(span: KeySpan): KeySpan[] {
  const { end } = span;
  let parts: KeySpan[] | undefined;
  let { start } = span;
  for (const hidden of reserved) {
    if (!isBefore(start, hidden.start)) continue;
    if (end && !isBefore(hidden.start, end)) break;
    parts ??= [];
    parts.push({ start, end: hidden.start });
    start = hidden.end;
    if (end && !isBefore(start, end)) return parts;
  }
  return parts ? [...parts, { start, end }] : [span];
}

/** Returns the index of the part that contains a visible key. */
export function partWith(parts: readonly KeySpan[], key: Uint8Array): number {
  return parts.findLastIndex(({ start }) => !isBefore(key, start));
}

/** Whether a range that begins at `start` and contains `key` skips it. */
export function isSkipped(key: Uint8Array, start: Uint8Array): boolean {
  const hidden = reserved.find((one) => beginsWith(key, one.start));
  return hidden !== undefined && isBefore(start, hidden.start);
}

/** Most comparisons end at the first byte, so a loop is faster than a call of `Buffer.compare`. */
function isBefore(one: Uint8Array, other: Uint8Array): boolean {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1) {
    if (one[at] !== other[at]) return (one[at] as number) < (other[at] as number);
  }
  return one.length < other.length;
}
