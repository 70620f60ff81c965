/** One stream of a watch, and what the next one has to know of it. */
import { onAbort } from '../../base/time/on-abort.js';
import type { EtcdMember } from '../connection/member.js';
import { answerIn } from '../failure.js';
import type { Given, Received } from '../protobuf/messages.js';

export interface WatchAttempts {
  /** Streams in a row that had no answer. */
  stalls: number;
  /** Whether etcd has refused the user of the last stream. */
  wasDenied: boolean;
  /** Whether the last stream had no answer at all. */
  wasIgnored: boolean;
}

/** The status of gRPC for a watch that was cancelled for an unknown reason. It is final. */
const failedPrecondition = 9;

/** Ends if another stream shall follow. Throws what `EtcdMember.explain` understands. */
export async function* responsesOf(
  member: EtcdMember,
  create: Given<'WatchCreateRequest'>,
  signal: AbortSignal,
  attempts: WatchAttempts,
): AsyncGenerator<Received<'WatchResponse'>> {
  const { metadata } = member.login;
  using stream = member.watches.open(create, metadata, attempts.stalls);
  using _ = onAbort(signal, () => stream.end(signal.reason));
  try {
    for await (const response of stream) {
      signal.throwIfAborted();
      if (response.canceled && response.compactRevision === 0) {
        const details = response.cancelReason.replace(/^rpc error: code = \w+ desc = /, '');
        throw { code: failedPrecondition, details: details || 'the watch was cancelled' };
      }
      attempts.wasDenied = false;
      yield response;
    }
  } catch (failure) {
    const answer = answerIn(failure);
    if (answer !== 'denied' && answer !== 'badToken' && answer !== 'noUser') throw failure;
    member.login.expire(metadata);
    // etcd 3.4 reports an expired token as a missing permission. So log in again, once.
    if (attempts.wasDenied) throw failure;
    attempts.wasDenied = true;
  } finally {
    if (stream.isProven) attempts.stalls = 0;
    if (stream.hasStalled) attempts.stalls += 1;
    attempts.wasIgnored = stream.hasStalled && !stream.isCreated;
  }
}
