/**
 * Tracks each call that the application makes to one store in `simulate`, from start to completion,
 * and applies the faults that target individual calls. `tracked-store.ts` intercepts the calls and
 * passes them to `CallTracker.track`, which:
 *
 * - records the call, for error messages, the replay page and deadlock detection;
 * - delays it (`slow-call`) or fails it as a broken etcd connection would (`connection-loss`), if
 *   the seed's random faults say so;
 * - records the locks, leases and keys with a TTL that the client acquires, so that faults can
 *   target their holder;
 * - fails the run if the application spins in a loop that lets no virtual time pass.
 */

import { codecs } from '../../../api/codec.js';
import type { LateWrites } from '../../../api/late-writes.js';
import { methodsWhere } from '../../../api/method-table.js';
import type { Lease } from '../../../api/store.js';
import { outcomeClaimedBy } from '../../../api/write-outcome.js';
import { isRaftError, RaftError } from '../../../base/errors.js';
import { sleep } from '../../../base/time/clock.js';
import { onAbort } from '../../../base/time/on-abort.js';
import type { CallEvent } from '../../recording/recording.js';
import { current } from '../ambient/context.js';
import { messageOf } from '../simulation-error.js';
import type { TestBed } from '../test-bed.js';
import type { SimThread, StoreSettings } from '../thread.js';
import {
  type BegunCall,
  type Call,
  callText,
  callTextWithLine,
  clientSubject,
  endedCall,
  errorText,
  isWrite,
  resultText,
  writtenKeys,
} from './call.js';
import type { CallSite } from './call-site.js';
import { argumentOf, keysOf } from './call-table.js';
import { withDuplicateCallback } from './duplicate-writes.js';
import { copyArguments } from './held-calls.js';
import { type ConnectionLoss, connectionError } from './lost-connection.js';

/** Passes a call to the real client. */
export type Send = (args: readonly unknown[]) => Promise<unknown>;

/** The call options that this file inspects. */
interface Options {
  readonly timeoutMs?: unknown;
  readonly signal?: unknown;
  readonly ifAbsent?: unknown;
  readonly ifRevision?: unknown;
  /** The write's deduplication option: an idempotency key, or the name of a session. */
  readonly once?: { readonly session?: unknown };
}

/**
 * The limit on calls that follow a failure within one simulation step. It allows for a burst of
 * 65,536 calls that are each retried.
 */
const retriesMax = 70_000;
/** The limit on calls of `peek`, the synchronous read, within one simulation step. */
const peeksMax = 1_000_000;

/**
 * The methods that `slow-call` never delays, because they continue an operation that has already
 * started, or do not exist on etcd.
 */
const neverHeld = [
  ...methodsWhere(({ returns }) => returns === 'iterator'),
  ...['release', 'close', 'submit', 'query'],
];

export class CallTracker {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  /** The simulated application process that makes the calls. */
  readonly #thread: SimThread;
  readonly #settings: StoreSettings;
  readonly #late: LateWrites;

  constructor(bed: TestBed, thread: SimThread, settings: StoreSettings, late: LateWrites) {
    this.#bed = bed;
    this.#thread = thread;
    this.#settings = settings;
    this.#late = late;
  }

  /**
   * Tracks a call and sends it, possibly with a delay or a fault. Returns the promise that the
   * application gets.
   */
  track(made: Call, site: CallSite, send: Send): Promise<unknown> {
    const [bed, thread] = [this.#bed, this.#thread];
    if (bed.isOver) return this.#rejectAfterRun(made);
    const begunAt = thread.nowMs();
    const { timeoutMs, once } = optionsOf(made);
    const untilMs = Number.isSafeInteger(timeoutMs) ? begunAt + (timeoutMs as number) : 0;
    const { method, args, steps, feature } = made;
    const client = thread.id;
    const call: BegunCall = { method, args, steps, feature, client, site, begunAt, untilMs };
    if (this.#isSpinning(call)) return new Promise(() => {});
    if (untilMs > 0) bed.limits.recordTimeout(timeoutMs as number);
    if (once !== undefined) bed.limits.hasOnce = true;
    const end = this.#begin(call);
    const markDuplicate = (): void => {
      call.isRepeat = true;
    };
    const sendDetectingDuplicate: Send = (given) =>
      send(withDuplicateCallback({ method, args: given }, markDuplicate));
    return this.#send(call, once === undefined ? send : sendDetectingDuplicate).then(
      (value) => {
        if (call.method === 'lock' || call.method === 'lease') this.#recordHolding(value as Lease);
        else if (hasClaimed(made, value)) this.#recordClaim(made);
        end('ok', () => resultText(call, value));
        return value;
      },
      (error: unknown) => {
        bed.spin.failure = { error };
        if (isRaftError(error) && !bed.failedCalls.has(error)) bed.failedCalls.set(error, call);
        end(outcomeClaimedBy(error) === 'unknown' ? 'info' : 'fail', () => errorText(error));
        throw error;
      },
    );
  }

  /** Counts a `peek`, and throws if the application keeps peeking without letting time pass. */
  countPeek(): void {
    const { spin } = this.#bed;
    spin.peeks += 1;
    if (spin.peeks <= peeksMax) return;
    throw this.#stuck(
      'keeps calling peek() in a loop, so virtual time cannot advance. Await a timer in the loop.',
    );
  }

  /**
   * Registers a pending call, and returns the function that records its completion. An outcome of
   * `info` means that it is unknown whether the call took effect.
   */
  #begin(call: BegunCall): (outcome: CallEvent['outcome'], outcomeText: () => string) => void {
    const [bed, thread] = [this.#bed, this.#thread];
    // Format the call now, because the application may mutate its arguments later. A transaction
    // must wait until the end, when its steps are known.
    const early = bed.isTraced && call.method !== 'transaction' ? callText(call) : undefined;
    thread.calls.add(call);
    return (outcome, outcomeText) => {
      thread.calls.delete(call);
      const at = thread.nowMs();
      bed.activeAtMs = at;
      if (!bed.isTraced) return;
      const asked = early ?? callText(call);
      bed.calls.push(endedCall(call, { at, asked, outcomeText: outcomeText(), outcome }));
    };
  }

  /**
   * Asks which random faults the call gets, and sends it now or after a delay. A call whose
   * arguments cannot be copied is never delayed: all held calls are sent first, and then this one.
   */
  #send(call: BegunCall, send: Send): Promise<unknown> {
    const { heldCalls } = this.#thread;
    const { signal, once } = optionsOf(call);
    const { retry, exactlyOnce, requestTimeoutMs } = this.#settings;
    const limitMs = call.untilMs === 0 ? requestTimeoutMs : call.untilMs - call.begunAt;
    // The etcd engine rejects writes that name a session, so such a write never gets etcd's
    // connection errors.
    const mayBreak = isWrite(call) && !retry && !exactlyOnce && once?.session === undefined;
    const mayWait = !neverHeld.includes(call.method);
    const { delayMs, loss } = this.#bed.faults.call(this.#thread, call, {
      delayMsMax: mayWait ? limitMs / 2 : 0,
      mayBreak,
    });
    const go: Send = loss ? (args) => this.#loseConnection({ ...call, args }, loss, send) : send;
    if (!mayWait || (delayMs === 0 && heldCalls.isEmpty)) return go(call.args);
    const keys = writtenKeys(call);
    if (delayMs === 0 && !heldCalls.blocks(keys)) return go(call.args);
    const args = this.#copy(call);
    if (args === undefined || (signal as AbortSignal | undefined)?.aborted) {
      heldCalls.flush();
      return go(call.args);
    }
    const listener = signal instanceof AbortSignal ? onAbort(signal, heldCalls.flush) : undefined;
    return heldCalls.hold(keys, delayMs, () => {
      listener?.[Symbol.dispose]();
      return go(args);
    });
  }

  #copy(call: Call): unknown[] | undefined {
    return copyArguments(call, codecs[this.#bed.setup.codec]);
  }

  /**
   * Simulates a write whose connection breaks. Depending on `loss.fate`, the write is applied now,
   * later or never, and the call rejects with an unknown outcome.
   */
  async #loseConnection(call: BegunCall, loss: ConnectionLoss, send: Send): Promise<unknown> {
    const thread = this.#thread;
    // A transaction is always sent immediately, because its callback must not run after the call
    // has rejected.
    const args =
      loss.fate === 'done' || call.method === 'transaction' ? undefined : this.#copy(call);
    if (args === undefined) {
      const result = await send(call.args);
      if (call.method === 'transaction' && !call.steps?.some(isWrite)) return result;
    } else {
      const late = (): unknown => send(args).catch(() => undefined);
      if (loss.fate === 'late' && !this.#isProtected(call))
        thread.clock.setTimer(loss.lateMs, late);
      await sleep(thread.clock, 1);
    }
    throw connectionError(loss, thread, optionsOf(call).once);
  }

  /** Whether the call writes a key of an adapter or a cache, which etcd never applies late. */
  #isProtected(call: Call): boolean {
    return [call, ...(call.steps ?? [])].flatMap(keysOf).some((target) => {
      const { prefix, gte, gt } = Object(target);
      const key: unknown = prefix ?? gte ?? gt ?? target;
      const isKey = typeof key === 'string' || key instanceof Uint8Array;
      return isKey && this.#late.protects(Buffer.from(key));
    });
  }

  /**
   * Whether the application keeps retrying failed calls while no virtual time passes. If so, fails
   * the run.
   */
  #isSpinning(call: BegunCall): boolean {
    const { spin } = this.#bed;
    const { failure } = spin;
    if (failure === undefined) return false;
    spin.failure = undefined;
    spin.retries += 1;
    if (spin.retries <= retriesMax) return false;
    spin.failure = failure;
    this.#stuck(
      `keeps retrying ${callTextWithLine(call)}, which fails immediately, so virtual time cannot ` +
        'advance. Wait between attempts, or stop retrying this error.',
      failure.error,
    );
    return true;
  }

  #stuck(text: string, cause?: unknown): RaftError {
    const why = cause === undefined ? '' : ` The last error was: ${messageOf(cause)}`;
    const message = `${clientSubject(this.#thread.id)} ${text}${why}`;
    const error = new RaftError('RAFT_SIMULATION_STUCK', message, { cause });
    this.#bed.fail(error);
    return error;
  }

  /**
   * Handles a call to a store whose run is over. Ordinary code gets a rejection. Simulated code
   * fails its own run and never gets a response, because it might retry forever.
   */
  async #rejectAfterRun(call: Call): Promise<unknown> {
    const caller = current();
    if (caller === undefined) return this.#bed.assertRunning();
    const text =
      `The test used a store that was kept from an earlier simulation run, for ${callText(call)}. ` +
      'Open the store inside the test function, so that each run gets a new one.';
    caller.fail(new RaftError('RAFT_STOPPED', text, { details: { outcome: 'rejected' } }));
    return await new Promise(() => {});
  }

  /**
   * Records an acquired lock or lease, and reports it as a point at which a fault may begin,
   * because the holder may make no further calls.
   */
  #recordHolding({ signal }: Pick<Lease, 'signal'>): void {
    const thread = this.#thread;
    if (signal.aborted) return;
    thread.holdings += 1;
    signal.addEventListener('abort', () => {
      thread.holdings -= 1;
    });
    this.#bed.faults.moment(thread, 'holds');
  }

  /**
   * Records a successful write of a key with a TTL or a deadline, and reports it as a point at
   * which a fault may begin. Anything but an unconditional `set` counts as winning a contest for
   * the key.
   */
  #recordClaim(call: Call): void {
    const { ifAbsent, ifRevision } = optionsOf(call);
    this.#thread.hasClaimed = true;
    if (call.method !== 'set' || ifAbsent || ifRevision !== undefined)
      this.#thread.hasWonClaim = true;
    this.#bed.faults.moment(this.#thread, 'holds');
  }
}

/**
 * Whether a call with this result wrote a key with a TTL or a deadline, which may be a claim of
 * ownership.
 */
function hasClaimed({ isClaim, steps }: Call, result: unknown): boolean {
  if (!isClaim && !steps?.some((step) => step.isClaim)) return false;
  return Object(result).succeeded !== false;
}

function optionsOf(call: Call): Options {
  return Object(argumentOf(call, 'options'));
}
