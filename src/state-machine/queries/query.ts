/**
 * Serves the reads that clients send to a node as messages: single keys, pages of key ranges,
 * leases, locks, and queries to custom state machines. Reads never modify the state. The caller is
 * responsible for linearizability, and passes a read here once the node may serve it.
 *
 * Most linearizable `get` calls do not come here, because the client reads the leader's memory
 * directly (`../reader.ts`).
 */
import { bugError } from '../../base/errors.ts';
import { isOneBatch } from '../../protocol/batch-check.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { type ByteRange, viewOf } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import { type Outcome, outcome } from '../../protocol/outcome.ts';
import { ResponseWriter } from '../../protocol/response.ts';
import type { Contents } from '../contents.ts';
import { firstRevision } from '../keys/records.ts';
import { valueBytesOf, valueStartOf } from '../keys/version.ts';
import type { State } from '../state.ts';
import { readStartMsOf, touchesExpiredKey } from './expired-keys.ts';
import { pushFailure } from './failure-response.ts';
import { readLocalLeases, readLocks, readTimeLeft } from './lease-queries.ts';
import { readPage } from './range-read.ts';

/** The maximum size of the response to one batch. A request for more is rejected. */
const readBytesMax = 2 ** 28;

/** The timing of a read, on the leaders' monotonic clock. */
export interface ReadTime {
  readonly nowMs: number;
  /** When the node received the read. If absent, the read may return expired keys. */
  readonly receivedMs?: number | undefined;
}

export class Queries {
  readonly #state: State;
  readonly #queries = new BatchReader();
  readonly #serve = new ResponseWriter(readBytesMax);

  constructor(state: State) {
    this.#state = state;
  }

  /** See `StateMachine.mustWait`. */
  mustWait(request: ByteRange, clockMs: number): boolean {
    const { contents, time } = this.#state;
    const receivedMs = clockMs + time.shiftMs;
    if (contents.records.leased.nextDeadlineMs > receivedMs) return false;
    // Leave a malformed request for `serve` to reject.
    if (!isOneBatch(viewOf(request.bytes), request.start, request.end)) return false;
    const reader = this.#queries;
    reader.reset(request);
    reader.nextBatch();
    while (reader.nextCommand())
      if (touchesExpiredKey(this.#state, reader, receivedMs)) return true;
    return false;
  }

  /** See `StateMachine.query`. */
  serve(
    request: ByteRange,
    index: number,
    bytesWanted: number = readBytesMax,
    clock?: ReadTime,
  ): ByteRange {
    const reader = this.#queries;
    reader.reset(request);
    if (!reader.nextBatch()) throw bugError('A node received an empty read request.');
    this.#serve.begin();
    let isAtomic = false;
    while ((isAtomic || this.#serve.byteLength < bytesWanted) && reader.nextCommand()) {
      isAtomic ||= reader.op === op.atomic;
      if (reader.op === op.atomic) this.#serve.push(outcome.done);
      else read(this.#state, reader, this.#serve, clock);
    }
    const serve = this.#serve.finish(index, this.#state.contents.records.revision);
    const { causes } = this.#serve;
    if (causes === undefined) return serve;
    const bytes = Buffer.concat([serve.bytes.subarray(0, serve.end), ...causes]);
    return { bytes, start: serve.start, end: bytes.length };
  }
}

function read(
  state: State,
  query: BatchReader,
  serve: ResponseWriter,
  clock: ReadTime | undefined,
): void {
  const { contents, machines, time, bounds } = state;
  const { leases } = contents;
  if (query.op === op.query) {
    const machine = machines.get(query.key());
    if (machine === undefined) serve.push(outcome.refused);
    else machine.read(query, serve);
    return;
  }
  if (query.op === op.timeLeft) {
    readTimeLeft(leases, clock ? time.at(clock.nowMs) : time.nowMs, query, serve);
    return;
  }
  if (query.op === op.locks || query.op === op.tickets) {
    if (query.op === op.locks) readLocks(leases, query, serve, bounds.leaseRowsWanted);
    else readLocalLeases(leases, query, serve);
    return;
  }
  const problem = problemWithRevision(contents, query);
  const receivedMs = (clock?.receivedMs ?? -Infinity) + time.shiftMs;
  if (problem !== undefined) pushFailure(contents, problem, query, serve);
  else if (query.op === op.page) page(state, query, serve, receivedMs);
  else if (query.op === op.get) get(contents, query, serve);
  else serve.push(outcome.refused);
}

/**
 * Reads one page of a key range. A transaction's revision is unusable if it has a key that had
 * expired when the transaction began, and the outcome is then `compacted`.
 */
function page(
  { contents, bounds }: State,
  query: BatchReader,
  serve: ResponseWriter,
  receivedMs: number,
): void {
  const beganMs = query.argument(1) === 0 ? -Infinity : readStartMsOf(query, receivedMs);
  if (readPage(query, contents.records, serve, beganMs, bounds)) return;
  pushFailure(contents, outcome.compacted, query, serve);
}

function get(contents: Contents, query: BatchReader, serve: ResponseWriter): void {
  const { records } = contents;
  const { memory } = records;
  const revision = query.argument(0) || records.revision;
  const version = records.at(contents.keyOf(query), revision);
  const start = valueStartOf(version);
  if (version === 0) serve.push(outcome.absent);
  else serve.push(outcome.ok, memory.bytes, start, start + valueBytesOf(memory, version));
}

/**
 * Returns `compacted` if a read's revision is no longer available, `future` if it does not exist
 * yet, and otherwise `undefined`.
 */
function problemWithRevision(contents: Contents, query: BatchReader): Outcome | undefined {
  const { records, compacted } = contents;
  const revision = query.argument(query.op === op.page ? 1 : 0);
  if (revision === 0) return undefined;
  // Nothing happened before the first revision, so an earlier one is equivalent to it.
  if (Math.max(revision, firstRevision) < Math.max(compacted, records.history.oldest))
    return outcome.compacted;
  if (records.history.pastGap(revision) > revision) return outcome.compacted;
  return revision > records.revision ? outcome.future : undefined;
}
