/**
 * The data structures behind the store client's requests. A `Batch` holds the calls that were made
 * in one tick with the same options. They are encoded as they are made, and sent to a node as one
 * request. A `ClientRoute` is a destination for batches (the leader, or one specific node), with a
 * session and two _outboxes_ (`BatchOutbox`), one for reads and one for writes.
 *
 * `BatchState` below shows the life of a batch, and which class moves it on.
 *
 * The client keeps the encoded bytes until the batch is settled, so that a retry carries the same
 * bytes and the same serial numbers, and is applied only once (dissertation §6.3).
 */

import type { WriteResult } from '../../api/store.ts';
import { Attempts } from '../../api/write-outcome.ts';
import type { FailedOutcome } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import { type BatchStamp, batchHeaderBytes } from '../../protocol/command.ts';
import type { Consistency, RejectionReason } from '../../protocol/frames.ts';
import type { Outcome } from '../../protocol/outcome.ts';
import type { ResponseReader } from '../../protocol/response.ts';
import { EncodedValue } from '../../protocol/value.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Backlog } from './backlog.ts';
import { BatchQueue } from './batch-queue.ts';
import { ClientSession, type InternalCommand } from './client-session.ts';
import type { ResponseParts } from './response-parts.ts';

export type Resolve = (value: unknown) => void;
export type Reject = (reason: unknown) => void;

/**
 * Where a batch is in the client's request loop.
 *
 *                     ┌──── 3 ────┐
 *                     v           │
 *     new ── 1 ──> queued ─ 2 ─> sent ── 5 ──> settled <── 7 ──┐
 *                     │                                        │
 *                     └─ 4 ─> given-up       (any) ── 6 ──> in-doubt
 *
 * | Step | Made by          | When                                                              |
 * | ---- | ---------------- | ----------------------------------------------------------------- |
 * | 1    | `Sender`         | `Batcher` has sealed the batch, and `Requests` has submitted it   |
 * | 2    | `Transmitter`    | A node can accept the batch, and a write has its serial numbers   |
 * |      |                  | from `SerialAssigner`                                             |
 * | 3    | `Sender`         | `ResponseHandler` has seen a rejection, a deferral or only some   |
 * |      |                  | results, or `Requests` a silent or dead node, or a new leader     |
 * | 4    | `Sender`         | All attempts were rejected, and the deadline is too near to retry |
 * | 5    | `PendingBatches` | All calls have their results, or the batch fails. This can happen |
 * |      |                  | in any earlier state too                                          |
 * | 6    | `PendingBatches` | A write fails, but may have been applied                          |
 * | 7    | `Requests`       | `error.settle()` has found out whether it was                     |
 *
 * These classes call each other in one direction only, from left to right:
 *
 *     Batcher > Requests > ResponseHandler > PendingBatches > Sender > SerialAssigner > Transmitter
 */
export type BatchState =
  /** Being filled with calls, or not yet handed to `Sender`. */
  | 'new'
  /** Waits in its outbox. A response to an earlier attempt can still settle it. */
  | 'queued'
  /** In no queue. `delivery` describes the current attempt. */
  | 'sent'
  /** Only waits for its deadline. It can never be applied, so later batches do not wait for it. */
  | 'given-up'
  /** All calls are resolved or rejected, and the buffer is released. */
  | 'settled'
  /** Like `settled`, but the nodes keep the response if they can, for `error.settle()`. */
  | 'in-doubt';

/** The options that all calls in a batch share. */
export interface BatchOptions {
  readonly route: ClientRoute;
  readonly isRead: boolean;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Applies only to reads. */
  readonly consistency: Consistency;
  /** The serial number that the caller chose for a write in a named session. */
  readonly serial?: number | undefined;
  /** The hash of that write, which tells a retry from a different write with the same number. */
  readonly identity?: Uint8Array | undefined;
  /**
   * The start time of a call that consists of several requests. `timeoutMs` is measured from this
   * time.
   */
  readonly sinceMs?: number | undefined;
}

/** The result of one command, as the node reported it. */
export interface CommandResponse {
  readonly outcome: Outcome;
  readonly index: number;
  /** The revision of the store after the command. */
  readonly revision: number;
  /** The payload that accompanies the outcome. Empty if there is none. */
  readonly bytes: Buffer;
  /** The error that a custom state machine threw. */
  readonly cause?: Error | undefined;
}

/**
 * Interprets the response to a _commit_: a write call that consists of one or more commands, which
 * are applied atomically.
 */
export interface CommitCallState {
  readonly commands: number;
  readonly hasMove: boolean;
  /**
   * The fast path, for a commit whose first outcome is `ok` and that contains no move. Advances
   * `reader` from that outcome to the commit's last one.
   */
  successAt(reader: ResponseReader, revision: number): WriteResult;
  /**
   * Handles every other case, given the outcomes of the commit's commands. Throws the error that
   * the call rejects with.
   */
  resultOf(responses: readonly CommandResponse[]): WriteResult;
  /**
   * Prepares for the cached response to an attempt that had other locks, and therefore a different
   * number of commands. Returns false if the commit cannot have that number.
   */
  adaptTo?(commands: number): boolean;
}

/**
 * Why the most recent attempt failed, and at which node. Used for the error message if the batch
 * ultimately fails.
 */
export interface AttemptFailure {
  readonly nodeId: NodeId;
  /**
   * The node's reason for rejecting the attempt, or one of: `silent` (no response arrived), `died`
   * (the node died), `full` (the ring buffer to the node was full), `behind` (the node is still
   * working on attempts that the client has abandoned) and `deferred` (the node did not apply the
   * batch, because it holds too many responses that clients have not confirmed).
   */
  readonly reason: RejectionReason | 'silent' | 'died' | 'full' | 'behind' | 'deferred';
}

/** The estimated heap bytes per batch, per plain call, and per call in a batch that has commits. */
const heapBytesOf = { batch: 2_000, call: 300, commit: 800 } as const;
const noBytes = Buffer.alloc(0);
const noCalls: never[] = [];

/**
 * The header fields of a batch without a session. `Transmitter` writes the real values before
 * each attempt.
 */
export const unstamped = { clientId: 0, firstSerial: 0, lowestSerial: 0 } as const;

export class Batch {
  readonly options: BatchOptions;
  /** The outbox in which this batch waits to be sent. */
  readonly outbox: BatchOutbox;
  readonly deadlineMs: number;
  /** The buffer that holds the encoded request body, starting at offset 0. */
  memory: Buffer;
  /** The length of the request body in `memory`. */
  byteLength = 0;
  /** The bytes that this batch added to its client's count of outstanding bytes. */
  countedBytes = 0;
  countedHeapBytes = 0;
  /** The number of commands in the body. A read has one command per key. */
  commands = 0;
  state: BatchState = 'new';
  /** Listens to the calls' abort signal until the batch is settled. */
  abortListener: Disposable | undefined;

  /**
   * `resolves`, `rejects` and `codes` have one element per call. A code identifies the operation
   * (`op` in command.ts).
   */
  resolves: Resolve[] = [];
  rejects: Reject[] = [];
  readonly codes: number[] = [];
  /**
   * Indexed by call, and set only for calls that are commits. Every other write is a single
   * command.
   */
  commits: (CommitCallState | undefined)[] | undefined;
  /** How many stored values the batch's commits may copy, or receive in their responses. */
  values = 0;
  /** The maximum size of the responses to the batch's `move` operations. */
  movedBytesMax = 0;
  /** Whether all commands in the batch belong to a single read call, such as `getMany`. */
  isWhole = false;
  /** Whether every call is a `set` without options. */
  hasOnlyPlainSets = true;
  /**
   * The session that this batch opens, if it is a registration. A registration belongs to no call.
   */
  registers: ClientSession<Batch> | undefined;
  /** The parts of a multi-frame response that have arrived so far. */
  responseParts: ResponseParts | undefined;
  readonly delivery: Readonly<BatchDelivery> = new BatchDelivery();

  constructor(options: BatchOptions, memory: Buffer, deadlineMs: number) {
    this.options = options;
    this.outbox = options.isRead ? options.route.reads : options.route.writes;
    this.memory = memory;
    this.deadlineMs = deadlineMs;
  }

  /** Whether all calls are resolved or rejected. */
  get isSettled(): boolean {
    return this.state === 'settled' || this.state === 'in-doubt';
  }

  /** An estimate of the heap that a batch of writes uses, including the promises of its calls. */
  get heapBytes(): number {
    if (this.options.isRead) return 0;
    const { batch, call, commit } = heapBytesOf;
    return batch + this.codes.length * (this.commits ? commit : call);
  }

  /**
   * The outcome to report if the batch fails now: `rejected` if it certainly had no effect, and
   * otherwise `unknown`.
   */
  get failedOutcome(): FailedOutcome {
    if (this.options.isRead) return 'rejected';
    // If the caller chose the serial number, an earlier call may already have applied this write,
    // possibly from another process.
    return this.options.serial === undefined ? this.delivery.doubts.outcome : 'unknown';
  }

  /**
   * Releases the buffers. A settled batch may stay reachable, from an error or from a queue in
   * which it is behind a batch with an unknown outcome.
   */
  dropBytes(): void {
    this.memory = noBytes;
    this.responseParts = undefined;
  }

  /** Releases the calls' resolve and reject functions, which would keep their results alive. */
  dropCalls(): void {
    this.resolves = noCalls;
    this.rejects = noCalls;
  }
}

/**
 * Creates a batch with one command that the client sends on its own behalf: a session registration,
 * or a settlement claim, which finds out whether a failed write was applied (`settlement.ts`).
 */
export function batchOfOne(
  options: BatchOptions,
  deadlineMs: number,
  { code, key = '', value, numbers }: InternalCommand,
): Batch {
  const memory = Buffer.allocUnsafeSlow(
    batchHeaderBytes + 32 + 3 * key.length + (value?.length ?? 0),
  );
  const writer = new BatchWriter();
  writer.reset(memory);
  writer.add(code, key, value && new EncodedValue(value), numbers);
  const batch = new Batch(options, memory, deadlineMs);
  batch.byteLength = writer.finish(unstamped);
  batch.commands = 1;
  return batch;
}

/**
 * Encodes a batch without commands. Its header confirms that the client has received earlier
 * responses, so that the nodes can discard them.
 */
export function emptyBatch(stamp: BatchStamp): Buffer {
  const memory = Buffer.alloc(batchHeaderBytes);
  const writer = new BatchWriter();
  writer.reset(memory);
  writer.finish(stamp);
  return memory;
}

/**
 * The delivery state of a batch: its serial numbers and its send attempts. Only `Sender` and its
 * components change it.
 */
export class BatchDelivery {
  /**
   * The session that assigned the serial numbers. Absent before the first attempt, and for reads.
   */
  session: ClientSession<Batch> | undefined;
  firstSerial = 0;
  /** The position of the batch among all of the client's batches, in call order. */
  sequence = 0;
  /** The preceding batch in the same session. */
  previous: Batch | undefined;

  /**
   * The request id and the number of the current attempt (`transmitter.ts`). The following fields
   * say which incarnation (run) of which node it was sent to, and when.
   */
  requestId = 0;
  number = 0;
  backlog: Backlog | undefined;
  nodeId: NodeId = '';
  actor = 0;
  incarnation = 0;
  sentAtMs = 0;
  /** The bytes that this batch added to `Transmitter.sentBytes`. */
  sentBytes = 0;

  /**
   * The bytes that this batch added to the sender's total for `move` responses that the nodes
   * cannot defer.
   */
  movedBytesMax = 0;

  attempts = 0;
  rejections = 0;
  /** The request ids of earlier attempts. A response to any of them is also accepted. */
  earlierIds: number[] | undefined;
  /** Counts the attempts that may have had an effect, or may still have one. */
  readonly doubts: Attempts = new Attempts();
  /**
   * Whether an attempt was routed through the fault-injecting network, which may deliver a
   * duplicate of it even after a node has rejected it.
   */
  isDetoured = false;
  lastFailure: AttemptFailure | undefined;
}

/**
 * A destination for batches: either whichever node is the leader, or one specific node.
 *
 * Each route has its own session, so that writes that are stuck at one node do not use up the
 * serial number window of the other routes.
 */
export class ClientRoute {
  /** The node that the route is pinned to, or `undefined` for the leader. */
  readonly pin: NodeId | undefined;
  readonly writes: BatchOutbox = new BatchOutbox();
  readonly reads: BatchOutbox = new BatchOutbox();
  session: ClientSession<Batch>;
  /**
   * The previous session, after it has expired. Its batches are returned one by one, and batches of
   * the new session must not overtake them.
   */
  expired: ClientSession<Batch> | undefined;
  readonly #serialWindowMax: number;

  constructor(pin: NodeId | undefined, serialWindowMax: number, sessionName = '') {
    this.pin = pin;
    this.#serialWindowMax = serialWindowMax;
    this.session = new ClientSession(serialWindowMax, sessionName);
  }

  /** Replaces a session that the nodes no longer know. The next write registers the new one. */
  renewSession(expired: ClientSession<Batch>): void {
    if (this.session !== expired) return;
    this.expired = expired;
    this.session = new ClientSession(this.#serialWindowMax, expired.name);
  }
}

/** The range of the back-off delay after a rejection. */
const backOffMs = { min: 5, max: 100 } as const;

/**
 * An outbox: the read or write batches of one route that are waiting to be sent, with their shared
 * back-off state. Its size is limited by the number of calls that a client may have in flight.
 */
export class BatchOutbox {
  /**
   * Batches that are being retried, or that have priority for another reason. They are sent before
   * `fresh` ones.
   */
  readonly repeats: BatchQueue<Batch> = new BatchQueue();
  readonly fresh: BatchQueue<Batch> = new BatchQueue();
  /** The number of batches that have been sent and are not settled. */
  inFlight = 0;
  /**
   * For writes only: the size of the largest multi-frame response since the last time no batch was
   * in flight.
   */
  largestResponseBytes = 0;
  /**
   * When a frame of a multi-frame write response last arrived. Other responses queue up behind such
   * a response.
   */
  partAtMs: number = -Infinity;
  /** Nothing is sent before this time. */
  notBeforeMs = 0;
  /** The most recent failure of any batch in this outbox. Cleared when a node accepts a batch. */
  lastFailure: AttemptFailure | undefined;
  readonly #backoff = new ExponentialBackoff(backOffMs);

  /** Delays the next attempt. Rejections that arrive during the delay do not extend it. */
  backOff(nowMs: number, prng: Prng): void {
    if (this.notBeforeMs > nowMs) return;
    const delayMs = this.#backoff.next();
    // Half of the delay is jitter, so that clients that were rejected together do not retry
    // together.
    this.notBeforeMs = nowMs + delayMs * (0.5 + prng.next() / 2);
  }

  endBackOff(): void {
    this.notBeforeMs = 0;
    this.#backoff.reset();
  }

  accepted(): void {
    this.endBackOff();
    this.lastFailure = undefined;
  }
}
