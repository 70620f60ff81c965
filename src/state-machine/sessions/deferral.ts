/**
 * Decides which calls of a client's batch are _deferred_: not applied now, and resent by the client
 * later. Deferring keeps the responses that sessions cache for retries within the limits of
 * `response-limits.ts`. A call is a single command, or an atomic group of commands.
 *
 * The size of a response is known only once its calls have been applied. While the sessions are
 * _crowded_ (over their combined limit), a batch is applied call by call until its response has
 * filled its session's share. The response then has fewer outcomes than the batch has commands, and
 * the rest counts as a deferred batch. This way, only the actual size of a response makes a call
 * wait. Commands for custom state machines are always applied like this, because even a short one
 * may have a long result. Any other batch stops once its response is long.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import type { ResponseWriter } from '../../protocol/response.ts';
import { hasLongResult } from '../commands/machine-command.ts';
import type { State } from '../state.ts';
import { valueBytesFor } from './response-estimate.ts';
import { shareOf } from './response-limits.ts';
import type { Session } from './session.ts';

/** Operations that have no effect unless they take a revision. */
const conditionalOps: readonly number[] = [op.set, op.update, op.delete, op.cas, op.atomic];

/**
 * Returns how many bytes the response to a new batch may take: usually Infinity, and a negative
 * number if the whole batch must be deferred. The reader starts and ends before the first command.
 */
export function capacityFor(session: Session, batch: BatchReader, state: State): number {
  const { contents, sessions, bounds } = state;
  const isOver = session.isDeferred || session.byteLength > bounds.sessionBytes;
  if (!sessions.defers || (!isOver && sessions.allBytes <= bounds.allBytes)) return Infinity;
  const mayDefer = batch.nextCommand() && batch.has(commandFlag.mayDefer);
  batch.rewind();
  if (!mayDefer) return Infinity;
  if (isOver) return -1;
  const capacity = shareOf(sessions.allBytes, bounds) - session.byteLength;
  // Only a session with an owner thread can be deferred in part. For any other, estimate the
  // response and defer all of the batch or none.
  if (session.owner !== '') return capacity;
  return valueBytesFor(batch, contents) > capacity ? -1 : Infinity;
}

/** The first rules version in which every batch stops once its response is long. */
const longResponseRules = 8;

/**
 * A response omits values after 16 MiB (`queries/failure-response.ts`). A call that starts below
 * this size therefore has space for the largest value, which is 8 MiB.
 */
const longResponseBytes = 4 << 20;

/** Whether the rest of a batch must be deferred, so that its failed conditions get their values. */
export function isResponseLong(
  response: ResponseWriter,
  batch: BatchReader,
  session: Session | undefined,
): boolean {
  return (
    response.byteLength > longResponseBytes &&
    batch.format >= longResponseRules &&
    session !== undefined &&
    session.owner !== ''
  );
}

/** Measures a response while its batch is being applied, and decides where the batch stops. */
export class ResponseMeter {
  readonly #state: State;
  readonly #response: ResponseWriter;
  readonly #capacity: number;
  /** The number of commands after which the batch stops, regardless of the space left. */
  countMax: number = Infinity;
  /** The last admitted call, with the revision and the size of the response before it. */
  #call: { op: number; revision: number; count: number; valueBytes: number } | undefined;

  constructor(state: State, response: ResponseWriter, capacity: number) {
    this.#state = state;
    this.#response = response;
    this.#capacity = capacity;
  }

  /**
   * Returns false if the next call must be deferred. The reader must be at the call's first
   * command.
   */
  admits(call: BatchReader): boolean {
    const { count, valueBytes, byteLength } = this.#response;
    if (count >= this.countMax || this.#capacity < (count === 0 ? 0 : byteLength)) return false;
    this.#call = {
      op: hasLongResult(call) ? op.command : call.op,
      revision: this.#state.contents.records.revision,
      count,
      valueBytes,
    };
    return true;
  }

  /**
   * Removes the last call from the response if it overflowed the capacity but changed nothing, so
   * that it is deferred after all. A failed commit may return many MiB of values. A call that
   * changed something stays, and exceeds the capacity by at most one value or one move.
   */
  dropExcess(): void {
    const [call, response] = [this.#call, this.#response];
    const { contents, bounds } = this.#state;
    if (call === undefined || response.byteLength <= this.#capacity) return;
    if (call.revision !== contents.records.revision || !conditionalOps.includes(call.op)) return;
    if (response.valueBytes - call.valueBytes > bounds.uncountedBytes) response.returnTo(call);
  }
}
