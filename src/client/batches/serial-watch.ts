/**
 * Reports to a caller the client id and serial number with which its write is sent. The pair
 * identifies the write in the Raft log, even before it is committed, so that the dashboard can
 * highlight it.
 *
 * The write is recognized by its abort signal, because only calls with the same signal share a
 * batch.
 */
import { hooksOf, withHooks } from '../../api/hooks.ts';

/** The identity of a batch, as it appears in the batch's header in the log. */
export interface BatchId {
  readonly clientId: number;
  readonly firstSerial: number;
}

/**
 * Returns a signal, which never aborts, to pass to one write. `listener` is called before the write
 * is sent, and again if the write is resent under a new serial number.
 */
export function watchSerial(listener: (id: BatchId) => void): AbortSignal {
  return withHooks(new AbortController().signal, { onSerial: listener });
}

/** Reports that the batch of the calls with this signal has been given its serial numbers. */
export function reportSerial(signal: AbortSignal, id: BatchId): void {
  hooksOf(signal)?.onSerial?.(id);
}
