/**
 * Bounds the answers that sessions keep for repeats. A client that waits slows down instead.
 *
 * Nobody knows the length of an answer before its batch is applied. So a session may keep some MiB
 * that its client has not confirmed, and then its next batch is _deferred_: it is not applied, and
 * its answer says so. All later batches are deferred too, until the client has confirmed that
 * answer. The client then sends them again, in their order and under new serial numbers.
 * While all sessions together keep too much, a batch may also be deferred in part (`deferral.ts`).
 *
 * The numbers here decide results, so they belong to the rules (`settings.ts`).
 */
import { moveBytesMax } from '../../protocol/prefix.js';
import type { Session } from './session.js';

/** The first rules that defer batches. */
export const deferringRules = 6;
/** The first rules whose sessions have owners. Only such a session gets a batch deferred in part. */
export const ownerRules = 7;

export interface AnswerLimits {
  /** Of one session. The batch that passes it is still applied. */
  readonly sessionBytes: number;
  /** Of all sessions without a name. Above it, they are _crowded_. */
  readonly allBytes: number;
  /** The same for all sessions with a name. */
  readonly namedBytes: number;
  /** Of those that may lose answers, while all are crowded. The others free theirs by themselves. */
  readonly keptBytes: number;
  /** Up to this, crowded sessions may fill their `sessionBytes`. So a few hung ones stop nobody. */
  readonly reserveEndBytes: number;
  /** Of one session above that, with its next answer. One move fits. */
  readonly leastBytes: number;
  /** A session with no more than this never loses an answer. `sessionsMax` bounds all of those. */
  readonly uncountedBytes: number;
  /** A client that has been silent for longer is probably gone. */
  readonly silenceMs: number;
}

export const answerLimits: AnswerLimits = {
  sessionBytes: 4 << 20,
  allBytes: 64 << 20,
  namedBytes: 64 << 20,
  keptBytes: 48 << 20,
  reserveEndBytes: 128 << 20,
  leastBytes: 2 * moveBytesMax,
  uncountedBytes: 1_024,
  silenceMs: 60_000,
};

/** Only a client of an earlier release, which cannot be deferred, can have more. */
const deferredBytesMax = 64 << 20;

/** What a session adds to the bytes of all. */
export function countedBytesOf({ byteLength }: Session, limits: AnswerLimits): number {
  return byteLength > limits.uncountedBytes ? byteLength : 0;
}

/**
 * While the sessions are crowded. A session with a name confirms no answer, and a client of an
 * earlier release cannot be deferred. Only these can grow without a bound.
 */
export function mayLoseAnswers(
  { name, byteLength }: Session,
  silentMs: number,
  limits: AnswerLimits,
): boolean {
  return name !== '' || byteLength > deferredBytesMax || silentMs > limits.silenceMs;
}

/** What a session may keep, while all sessions without a name keep `allBytes`. */
export function shareOf(allBytes: number, limits: AnswerLimits): number {
  return allBytes > limits.reserveEndBytes ? limits.leastBytes : limits.sessionBytes;
}
