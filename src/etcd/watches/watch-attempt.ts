/**
 * Runs one attempt of an etcd watch: a single gRPC stream to a single member. `Connection.watch`
 * calls `responsesOf` again whenever a stream ends, and `WatchAttempts` carries what the next
 * attempt needs to know about the previous ones.
 */
import { onAbort } from '../../base/time/on-abort.ts';
import type { EtcdMember } from '../connection/member.ts';
import { etcdErrorIn } from '../failure.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';
import type { Stalls } from './watch-stream.ts';

export interface WatchAttempts {
  stalls: Stalls;
  /** Whether etcd denied access on the last stream. */
  wasDenied: boolean;
  /** Whether the last stream stalled before etcd had even confirmed the watch. */
  wasIgnored: boolean;
}

/**
 * The gRPC status given to a watch that etcd cancelled. It makes an unrecognized reason a final
 * failure.
 */
const failedPrecondition = 9;

/**
 * Opens a stream and yields its responses. Returns normally if the caller should open another
 * stream. Throws failures that `EtcdMember.explain` can classify.
 */
export async function* responsesOf(
  member: EtcdMember,
  create: Outgoing<'WatchCreateRequest'>,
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
    const errorName = etcdErrorIn(failure);
    if (errorName !== 'denied' && errorName !== 'badToken' && errorName !== 'noUser') throw failure;
    member.login.expire(metadata);
    // etcd 3.4 reports an expired token as a missing permission, so log in again, but only once.
    if (attempts.wasDenied) throw failure;
    attempts.wasDenied = true;
  } finally {
    attempts.stalls = stream.nextStalls;
    attempts.wasIgnored = stream.wasIgnored;
  }
}
