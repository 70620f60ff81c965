/**
 * A batch: the calls of one tick that have the same options, encoded as they are made. And the
 * routes that batches take.
 *
 *     open ──seal──> queued ──send──> sent ──answer──> settled
 *                      ^               │ refusal, silence, death of the node
 *                      └───────────────┘
 *
 * `Batcher` fills a batch, seals it and hands it to `Requests`, which owns it from then on. How the
 * batch travels is its `BatchDelivery`, which only `Sender` changes.
 *
 * The bytes stay with the client until the batch is settled, so that a repeat carries the same
 * bytes and the same serial numbers, and is applied once (dissertation §6.3).
 */

import type { WriteResult } from '../../api/store.js';
import { Attempts } from '../../api/write-outcome.js';
import type { FailedOutcome } from '../../base/errors.js';
import type { Prng } from '../../base/prng.js';
import { ExponentialBackoff } from '../../base/time/backoff.js';
import type { AnswerReader } from '../../protocol/answer.js';
import { BatchWriter } from '../../protocol/batch-writer.js';
import { type BatchStamp, batchHeaderBytes } from '../../protocol/command.js';
import type { Consistency, RefusalReason } from '../../protocol/frames.js';
import type { Outcome } from '../../protocol/outcome.js';
import { EncodedValue } from '../../protocol/value.js';
import type { NodeId } from '../../raft/index.js';
import { BatchQueue } from './batch-queue.js';
import { ClientSession, type OwnCommand } from './client-session.js';

export type Resolve = (value: unknown) => void;
export type Reject = (reason: unknown) => void;

/** What all calls of a batch have in common. */
export interface BatchOptions {
  readonly route: ClientRoute;
  readonly isRead: boolean;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** For a read only. */
  readonly consistency: Consistency;
  /** The number that the caller gave a write of a named session. */
  readonly serial?: number | undefined;
  /** When the call began, if this batch is one of its parts. `timeoutMs` counts from then. */
  readonly sinceMs?: number | undefined;
}

/** How a command ended. */
export interface Answer {
  readonly outcome: Outcome;
  readonly index: number;
  /** The revision of the store after the command. */
  readonly revision: number;
  /** What the outcome says besides. Empty if there is nothing. */
  readonly bytes: Buffer;
  /** What a custom machine has thrown. */
  readonly cause?: Error | undefined;
}

/** A call that changes keys, while it waits for its answer. */
export interface CommitCallState {
  readonly commands: number;
  readonly hasMove: boolean;
  /** Its first outcome is `ok`, and it has no move. Takes the reader from there to its last outcome. */
  successAt(reader: AnswerReader, revision: number): WriteResult;
  /** Any other case. Gets the answers of its commands. Throws what the call rejects with. */
  resultOf(answers: readonly Answer[]): WriteResult;
}

/** What happened to the batch at one node, for the message of its failure. */
export interface LastWord {
  readonly nodeId: NodeId;
  /** `silent`: no answer came; `died`: the node died; `full`: the ring to the node was full. */
  readonly reason: RefusalReason | 'silent' | 'died' | 'full' | 'deferred';
}

const heapBytesOf = { batch: 2_000, call: 300, commit: 800 } as const;
const noBytes = Buffer.alloc(0);
const noCalls: never[] = [];

/** The header of a batch without a session. `Sender` stamps the real one before each attempt. */
export const unstamped = { clientId: 0, firstSerial: 0, lowestSerial: 0 } as const;

export class Batch {
  readonly options: BatchOptions;
  readonly deadlineMs: number;
  /** The body is at the front of it. */
  memory: Buffer;
  /** Length of the body: what is sent. */
  byteLength = 0;
  /** What it has added to the outstanding bytes of its client. */
  countedBytes = 0;
  countedHeapBytes = 0;
  /** Commands or keys in the body. */
  commands = 0;
  isSettled = false;
  /** Listens to the signal of the calls until the batch is settled. */
  abortListener: Disposable | undefined;

  /** One function for each call; `codes` says what was called (`op` of command.ts). */
  resolves: Resolve[] = [];
  rejects: Reject[] = [];
  readonly codes: number[] = [];
  /** By call, for those that are commits. Every other write is one command. */
  commits: (CommitCallState | undefined)[] | undefined;
  /** How many stored values its commits may copy, or get in their answers. */
  values = 0;
  /** The most bytes that the answers to its moves may take. */
  movedBytesMax = 0;
  /** Whether it has the reads of one call. */
  isWhole = false;
  /** Whether all calls are a `set` without options. */
  isOfSets = true;
  /** The session that this batch opens. Such a batch belongs to no call. */
  registers: ClientSession<Batch> | undefined;
  /** The parts of a read's answer that have arrived. */
  fragments: Fragments | undefined;
  readonly delivery: Readonly<BatchDelivery> = new BatchDelivery();

  constructor(options: BatchOptions, memory: Buffer, deadlineMs: number) {
    this.options = options;
    this.memory = memory;
    this.deadlineMs = deadlineMs;
  }

  /** Where it waits to be sent. */
  get outbox(): WaitingBatches {
    const { isRead, route } = this.options;
    return isRead ? route.reads : route.writes;
  }

  /** About what a batch of writes takes on the heap, with the promises of its calls. */
  get heapBytes(): number {
    if (this.options.isRead) return 0;
    const { batch, call, commit } = heapBytesOf;
    return batch + this.codes.length * (this.commits ? commit : call);
  }

  /** The outcome of a batch that will get no answer. */
  get failedOutcome(): FailedOutcome {
    if (this.options.isRead) return 'rejected';
    // An earlier call may have done the write of this name, even in another process.
    return this.options.serial === undefined ? this.delivery.doubts.outcome : 'unknown';
  }

  /** A settled batch may live on: in an error, or in a queue behind one that is in doubt. */
  dropBytes(): void {
    this.memory = noBytes;
    this.fragments = undefined;
  }

  /** The functions of a call keep its result alive. */
  dropCalls(): void {
    this.resolves = noCalls;
    this.rejects = noCalls;
  }
}

/** A batch of one command that the client itself sends: a registration, or a claim. */
export function batchOfOne(
  options: BatchOptions,
  deadlineMs: number,
  { code, key = '', value, numbers }: OwnCommand,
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

/** The bytes of a batch without commands. Its stamp confirms answers. */
export function emptyBatch(stamp: BatchStamp): Buffer {
  const memory = Buffer.alloc(batchHeaderBytes);
  const writer = new BatchWriter();
  writer.reset(memory);
  writer.finish(stamp);
  return memory;
}

/** How a batch travels: its serial numbers and its attempts. Only `Sender` changes it. */
export class BatchDelivery {
  /** The session that gave the serial numbers. Absent until the first attempt, and for reads. */
  session: ClientSession<Batch> | undefined;
  firstSerial = 0;
  /** Counts the batches of the client in the order of their calls. */
  sequence = 0;
  /** The batch before it in its session. */
  previous: Batch | undefined;
  /** The batch has failed, and may have been done. The nodes keep its answer while they can. */
  isInDoubt = false;

  /** False while the batch waits in its outbox. */
  isSent = false;
  /** The current attempt: its request id, and which incarnation of which node has it. */
  requestId = 0;
  nodeId: NodeId = '';
  actor = 0;
  incarnation = 0;
  sentAtMs = 0;
  /** What it has added to `Sender.sentBytes`. */
  sentBytes = 0;

  /** What it has added to the moves that the nodes cannot defer. */
  movedBytesMax = 0;

  attempts = 0;
  refusals = 0;
  /** Request ids of earlier attempts. An answer to one of them counts, too. */
  earlierIds: number[] | undefined;
  /** Attempts that may have had an effect, or may still have one. */
  readonly doubts: Attempts = new Attempts();
  /** A frame took the detour. The network may deliver a copy of it even after a refusal. */
  isDetoured = false;
  lastWord: LastWord | undefined;
}

/** The parts of one read's answer, put together in any order. */
export class Fragments {
  /** The attempt that they answer, so that parts of two answers never mix. */
  readonly requestId: number;
  readonly bytes: Buffer;
  readonly #offsets = new Set<number>();
  #left: number;

  constructor(requestId: number, total: number) {
    this.requestId = requestId;
    this.bytes = Buffer.alloc(total);
    this.#left = total;
  }

  /** Adds a part, unless it is a repeat; true when the answer is complete. */
  add(part: Uint8Array, offset: number): boolean {
    if (this.#offsets.has(offset) || offset + part.length > this.bytes.length) return false;
    this.#offsets.add(offset);
    this.bytes.set(part, offset);
    this.#left -= part.length;
    return this.#left === 0;
  }
}

/**
 * The route of a batch: to the leader, wherever it is, or to one node and to no other.
 *
 * Each route has a session of its own, so that writes which are stuck at one node do not use up
 * the serial window of the others.
 */
export class ClientRoute {
  /** The node that the calls were made for; `undefined` for the leader. */
  readonly pin: NodeId | undefined;
  readonly writes: WaitingBatches = new WaitingBatches();
  readonly reads: WaitingBatches = new WaitingBatches();
  session: ClientSession<Batch>;
  /** The session before. Its batches come back one by one, and the new ones must not overtake. */
  expired: ClientSession<Batch> | undefined;
  readonly #serialWindowMax: number;

  constructor(pin: NodeId | undefined, serialWindowMax: number, sessionName = '') {
    this.pin = pin;
    this.#serialWindowMax = serialWindowMax;
    this.session = new ClientSession(serialWindowMax, sessionName);
  }

  /** The nodes have forgotten this client: it registers anew with its next write. */
  renewSession(expired: ClientSession<Batch>): void {
    if (this.session !== expired) return;
    this.expired = expired;
    this.session = new ClientSession(this.#serialWindowMax, expired.name);
  }
}

/** The wait after a refusal. */
const backOffMs = { min: 5, max: 100 } as const;

/** Batches that wait to be sent. Bounded by the calls that a client may have under way. */
export class WaitingBatches {
  /** Batches that were sent before, or that go before all others. */
  readonly repeats: BatchQueue<Batch> = new BatchQueue();
  readonly fresh: BatchQueue<Batch> = new BatchQueue();
  /** Batches that were sent, and are not settled. */
  underWay = 0;
  /** Only of writes: the bytes of the longest answer in parts since none was under way. */
  longestAnswer = 0;
  /** When a part of such an answer has last come. The other answers wait behind it. */
  partAtMs: number = -Infinity;
  /** Nothing is sent before this time. */
  notBeforeMs = 0;
  /** What the last node that refused has said. Cleared when a node accepts. */
  lastWord: LastWord | undefined;
  readonly #backoff = new ExponentialBackoff(backOffMs);

  /** Waits before the next attempt. Many refusals at once cause one wait. */
  backOff(nowMs: number, prng: Prng): void {
    if (this.notBeforeMs > nowMs) return;
    const delayMs = this.#backoff.next();
    // Half of it is jitter: clients that were refused together should not come back together.
    this.notBeforeMs = nowMs + delayMs * (0.5 + prng.next() / 2);
  }

  endBackOff(): void {
    this.notBeforeMs = 0;
    this.#backoff.reset();
  }

  accepted(): void {
    this.endBackOff();
    this.lastWord = undefined;
  }
}
