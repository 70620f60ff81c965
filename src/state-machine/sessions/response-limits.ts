/**
 * Limits the memory that client sessions use to cache responses for retries. Dropping a response
 * that the client has not received would leave the outcome of its write unknown, so such a client
 * is slowed down instead. `mayLoseResponses` lists the exceptions.
 *
 * The size of a response is unknown until its batch is applied. A session may therefore cache a few
 * MiB of responses that its client has not acknowledged, and after that its next batch is
 * _deferred_: the batch is not applied, and its response says so. All later batches are deferred
 * too, until the client has acknowledged that response. The client then resends the deferred
 * batches in order, under new serial numbers. While all sessions together cache too much, a batch
 * may also be deferred in part (`deferral.ts`).
 *
 * The numbers here affect the results of commands, so they are part of the versioned rules for
 * applying the log (`settings.ts`).
 */
import { moveBytesMax } from '../../protocol/prefix.ts';
import type { Session } from './session.ts';

/** The first rules version that defers batches. */
export const deferringRules = 6;
/**
 * The first rules version in which a session has an owner thread. Only such a session can have a
 * batch deferred in part.
 */
export const ownerRules = 7;

export interface ResponseLimits {
  /**
   * The bytes of responses that one session may cache. The batch that exceeds this is still
   * applied.
   */
  readonly sessionBytes: number;
  /** The limit for all anonymous sessions together. Above it, the sessions are _crowded_. */
  readonly allBytes: number;
  /** The same limit for all named sessions together. */
  readonly namedBytes: number;
  /**
   * While sessions are crowded, those that `mayLoseResponses` are trimmed to this total. The others
   * free their responses without help, as their clients acknowledge them.
   */
  readonly keptBytes: number;
  /**
   * Up to this total, each crowded session may still fill its `sessionBytes`, so that a few hung
   * clients do not hold up the others.
   */
  readonly reserveEndBytes: number;
  /**
   * The limit for one session above `reserveEndBytes`, including its next response. The response to
   * one move fits.
   */
  readonly leastBytes: number;
  /**
   * A session with at most this many bytes is not counted and never loses a response. `sessionsMax`
   * limits the total of such sessions.
   */
  readonly uncountedBytes: number;
  /** A client that has sent nothing for longer than this is presumed gone. */
  readonly silenceMs: number;
}

export const responseLimits: ResponseLimits = {
  sessionBytes: 4 << 20,
  allBytes: 64 << 20,
  namedBytes: 64 << 20,
  keptBytes: 48 << 20,
  reserveEndBytes: 128 << 20,
  leastBytes: 2 * moveBytesMax,
  uncountedBytes: 1_024,
  silenceMs: 60_000,
};

/**
 * Only a session whose batches cannot be deferred can cache more than this. An anonymous one occurs
 * only when replaying what a client of 0.4.0 or earlier wrote.
 */
const deferredBytesMax = 64 << 20;

/** Returns what a session that caches `byteLength` bytes counts toward the total of all sessions. */
export function countedBytesOf(byteLength: number, limits: ResponseLimits): number {
  return byteLength > limits.uncountedBytes ? byteLength : 0;
}

/**
 * Returns whether a session's cached responses may be dropped while sessions are crowded. That
 * applies to a client that is presumed gone, and to the only two kinds of session that can grow
 * without limit: a named session, which acknowledges no responses, and that of an earlier release's
 * client, which cannot be deferred.
 */
export function mayLoseResponses(
  { name, byteLength }: Session,
  silentMs: number,
  limits: ResponseLimits,
): boolean {
  return name !== '' || byteLength > deferredBytesMax || silentMs > limits.silenceMs;
}

/**
 * Returns how many bytes one session may cache while all anonymous sessions cache `allBytes` in
 * total.
 */
export function shareOf(allBytes: number, limits: ResponseLimits): number {
  return allBytes > limits.reserveEndBytes ? limits.leastBytes : limits.sessionBytes;
}
