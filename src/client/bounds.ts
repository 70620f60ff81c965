/**
 * The internal size and count limits of the store client. No option changes them. They are kept in
 * one object so that the simulator can substitute tiny values and exercise the code that runs when
 * a limit is reached.
 *
 * A _batch_ is a group of calls that the client sends to a node as one request.
 */
import { type EngineLimits, engineLimits } from '../api/engine-limits.ts';
import { readerLimits } from '../state-machine/reader.ts';

export interface ClientBounds extends EngineLimits {
  /**
   * The total size of the stored values that one batch may copy or receive in its response. The
   * nodes enforce the same limit.
   */
  readonly storedBytesMax: number;
  /**
   * The nodes keep responses until a later batch confirms that the client received them. Once this
   * many bytes are unconfirmed, an idle client sends an empty batch to confirm them.
   */
  readonly unconfirmedBytesMax: number;
  /**
   * The total size of the responses to in-flight `move` operations in batches that the nodes cannot
   * defer (make the client resend later). The nodes keep four times as much.
   */
  readonly movedBytesMax: number;
  /**
   * The number of batches in flight per outbox (the reads or the writes of one route). Any more
   * would only queue up in the nodes and delay their heartbeats.
   */
  readonly underWayMax: number;
  /** The number of earlier attempts of a batch whose responses are still accepted. */
  readonly earlierAttemptsMax: number;
  /**
   * The number of session registrations in flight. A larger burst would evict its own sessions from
   * the nodes before they are used.
   */
  readonly registrationsMax: number;
  /**
   * The number of named sessions (those whose serial numbers the application chooses) that the
   * client caches. A session that is used again after this many others has to register again.
   */
  readonly namedRoutesMax: number;
  /**
   * The size of the pooled buffers that batches are encoded in; at least 4 KiB. A longer batch gets
   * a dedicated buffer.
   */
  readonly pooledBytes: number;
  /**
   * The number of free buffers of `pooledBytes` that survive garbage collection: 4 MiB in total.
   */
  readonly freeBuffersMax: number;
  /** Batches are copied into smaller buffers only while more than this many buffers are in use. */
  readonly unmovedBuffersMax: number;
  /** The number of keys in each request of a `getMany` that is split into parts. */
  readonly partKeysMax: number;
  /**
   * A `getMany` with more keys than this is read from shared memory only if its keys fit into one
   * request, because the read may have to fall back to a request.
   */
  readonly shortListMax: number;
  /**
   * How many times a `getMany` starts reading shared memory, when the revision that it is reading
   * keeps dropping out of the history.
   */
  readonly listTriesMax: number;
  /**
   * How many versions of a key a shared-memory read walks back through (`readerLimits`). A read of
   * an older version is sent to a node.
   */
  readonly versionsMax: number;
  /**
   * The number of shared-memory reads that may be postponed to a later event-loop iteration.
   * Further reads run immediately and only their results are postponed, which takes a third of the
   * memory.
   */
  readonly waitingReadsMax: number;
  /**
   * The number of local lease ids in one lock status query, chosen so that the query fits into the
   * smallest allowed log entry.
   */
  readonly askedTicketsMax: number;
  /**
   * The number of exact revisions that the client lists when it asks the nodes to keep history for
   * its readers. A lower bound covers all later ones.
   */
  readonly heldRevisionsMax: number;
  /**
   * The size of one request that opens or closes watches. A node needs a few ms to process a
   * request of this size. Two such requests may be unconfirmed at a time.
   */
  readonly watchRequestBytesMax: number;
  /**
   * The size of the watch changes that may arrive in one event-loop iteration, before even the
   * fastest application can read them. This much is allowed on top of the lag limit for watches.
   */
  readonly arrivalBytesMax: number;
  /**
   * For a client of a shared store in another process: no further frame is sent while this many
   * bytes are waiting to be written to the host's socket.
   */
  readonly unsentBytesMax: number;
}

export const clientBounds: ClientBounds = {
  ...engineLimits,
  ...readerLimits,
  storedBytesMax: 2 ** 24,
  unconfirmedBytesMax: 2 ** 16,
  movedBytesMax: 2 ** 24,
  underWayMax: 1_024,
  earlierAttemptsMax: 128,
  registrationsMax: 256,
  namedRoutesMax: 1_024,
  pooledBytes: 2 ** 16,
  freeBuffersMax: 64,
  unmovedBuffersMax: 4,
  partKeysMax: 4_096,
  shortListMax: 5_000,
  listTriesMax: 3,
  waitingReadsMax: 16_384,
  askedTicketsMax: 128,
  heldRevisionsMax: 24,
  watchRequestBytesMax: 2 ** 14,
  arrivalBytesMax: 2 ** 21,
  unsentBytesMax: 2 ** 22,
};
