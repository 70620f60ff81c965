/**
 * Tracks each call that the application makes to one store in `simulate`, from start to completion,
 * and applies the faults that target individual calls. `tracked-store.ts` intercepts the calls and
 * passes them to `CallTracker.track`, which:
 *
 * - records the call, for error messages, the replay page and deadlock detection;
 * - reports it as an opportunity for a random fault, and delays it (`slow-call`) or fails it as a
 *   broken etcd connection would (`connection-loss`) if its fault says so;
 * - records the locks, leases and keys with a TTL that the client acquires, so that faults can
 *   target their holder;
 * - fails the run if the application spins in a loop that lets no virtual time pass.
 */

import { transactionOn } from '../../../api/call-context.ts';
import { codecs } from '../../../api/codec.ts';
import { lateWritesOf } from '../../../api/hooks.ts';
import type { Lease } from '../../../api/store.ts';
import { outcomeClaimedBy } from '../../../api/write-outcome.ts';
import { isRaftError, RaftError } from '../../../base/errors.ts';
import { sleep } from '../../../base/time/clock.ts';
import { onAbort } from '../../../base/time/on-abort.ts';
import type { CallEvent } from '../../recording/recording.ts';
import { current } from '../ambient/context.ts';
import type { CallFault } from '../faults/fault-hooks.ts';
import { messageOf } from '../simulation-error.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread, StoreSettings } from '../thread.ts';
import {
  type BegunCall,
  type Call,
  callText,
  callTextWithLine,
  clientSubject,
  endedCall,
  errorText,
  featureOf,
  isWrite,
  resultText,
  writtenKeys,
} from './call.ts';
import type { CallSite } from './call-site.ts';
import { argumentOf, keysOf } from './call-table.ts';
import { type CallTraits, traitsOf } from './call-traits.ts';
import { withDuplicateCallback } from './duplicate-writes.ts';
import { copyArguments } from './held-calls.ts';
import { type ConnectionLoss, connectionError } from './lost-connection.ts';

/** Passes a call to the real client. */
export type Send = (args: readonly unknown[]) => Promise<unknown>;

/** The call options that this file inspects. */
interface Options {
  readonly timeoutMs?: unknown;
  readonly signal?: unknown;
  /** The write's deduplication option: an idempotency key, or the name of a session. */
  readonly once?: unknown;
}

/**
 * The limit on calls that follow a failure within one simulation step. It allows for a burst of
 * 65,536 calls that are each retried.
 */
const retriesMax = 70_000;
/** The limit on calls of `peek`, the synchronous read, within one simulation step. */
const peeksMax = 1_000_000;

export class CallTracker {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  /** The simulated application process that makes the calls. */
  readonly #thread: SimThread;
  readonly #settings: StoreSettings;
  /** The `client` of the store's `info()`. */
  readonly #client: object;

  constructor(bed: TestBed, thread: SimThread, settings: StoreSettings, client: object) {
    this.#bed = bed;
    this.#thread = thread;
    this.#settings = settings;
    this.#client = client;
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
    const { method, args, steps, feature, isClaim } = made;
    const maker = featureOf(made);
    const outer = maker && bed.features.outerCallOf(thread, maker);
    const client = thread.id;
    const call: BegunCall = {
      ...{ method, args, steps, feature, isClaim },
      client,
      site,
      begunAt,
      untilMs,
    };
    if (outer) call.outer = outer;
    if (this.#isSpinning(call)) return new Promise(() => {});
    if (untilMs > 0) bed.limits.recordTimeout(timeoutMs as number);
    if (once !== undefined) bed.limits.hasOnce = true;
    const end = this.#begin(call);
    const markDuplicate = (): void => {
      call.isRepeat = true;
    };
    const sendDetectingDuplicate: Send = (given) =>
      send(withDuplicateCallback({ method, args: given }, markDuplicate));
    const traits = traitsOf(call, thread, {
      ...this.#settings,
      isTest: thread === bed.test,
      isRefused: transactionOn(this.#client) !== undefined,
      isProtected: (one) => this.#isProtected(one),
    });
    thread.hasWritten ||= traits.writes;
    const fault = bed.faults.callBegins(thread, call, traits) ?? {};
    // If a fault stops the client at the end of the call, the application must not see the result.
    const deliver = (result: 'ok' | 'failed', settle: () => unknown): unknown => {
      bed.faults.callEnds(thread, call, traits, result);
      if (!fault.after?.() && !thread.isPaused) return settle();
      return new Promise<void>((resume) => thread.do(resume)).then(settle);
    };
    return this.#send(call, traits, fault, once === undefined ? send : sendDetectingDuplicate).then(
      (value) => {
        this.#recordOwnership(call, traits, value);
        // Estimate when the write took effect. That is before its response arrives, and other
        // clients may already have reacted to it.
        if (traits.writes && method !== 'lock')
          call.tookEffectAt ??= Math.max(begunAt + 1e-6, thread.nowMs() - bed.hopMsMax);
        end('ok', () => resultText(call, value));
        return deliver('ok', () => value);
      },
      (error: unknown) => {
        bed.spin.failure = { error };
        if (isRaftError(error) && !bed.failedCalls.has(error)) bed.failedCalls.set(error, call);
        end(outcomeClaimedBy(error) === 'unknown' ? 'info' : 'fail', () => errorText(error));
        return deliver('failed', () => {
          throw error;
        });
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
   * Sends a call, now or after the delay that its fault requires. A call whose arguments cannot be
   * copied is never delayed: all held calls are sent first, and then this one.
   */
  #send(call: BegunCall, traits: CallTraits, fault: CallFault, send: Send): Promise<unknown> {
    const { heldCalls } = this.#thread;
    const { signal } = optionsOf(call);
    const { delayMs = 0, loss, beforeCommit } = fault;
    const mayWait = traits.delayMsMax > 0;
    let go = send;
    if (loss) go = (args) => this.#loseConnection({ ...call, args }, loss, send);
    if (beforeCommit) go = (args) => send(args.with(0, followedBy(args[0], beforeCommit)));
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
    const args = loss.fate === 'done' ? undefined : this.#copy(call);
    if (args === undefined) {
      const result = await send(call.args);
      if (call.method === 'transaction' && !call.steps?.some(isWrite)) return result;
    } else {
      const late = (): unknown => send(args).catch(() => undefined);
      if (loss.fate === 'late') thread.clock.setTimer(loss.lateMs, late);
      await sleep(thread.clock, 1);
    }
    throw connectionError(loss, thread, optionsOf(call).once);
  }

  /**
   * Whether the call uses a key of an adapter or a cache. On etcd, writes to such keys are
   * protected against taking effect after their call has rejected.
   */
  #isProtected(call: Call): boolean {
    return [call, ...(call.steps ?? [])].flatMap(keysOf).some((target) => {
      const { prefix, gte, gt } = Object(target);
      const key: unknown = prefix ?? gte ?? gt ?? target;
      const isKey = typeof key === 'string' || key instanceof Uint8Array;
      return isKey && lateWritesOf(this.#client).protects(Buffer.from(key));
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

  /** Records the lock, the lease or the key with a TTL that a call has acquired, if any. */
  #recordOwnership(call: Call, traits: CallTraits, result: unknown): void {
    const thread = this.#thread;
    const isClaim = traits.isClaim || call.steps?.some((step) => step.isClaim);
    const { succeeded, signal } = Object(result) as Partial<Lease> & { succeeded?: boolean };
    if (!isClaim || succeeded === false) return;
    traits.acquires = true;
    thread.hasClaimed ||= traits.origin === 'application';
    if ((call.method !== 'lock' && call.method !== 'lease') || !signal || signal.aborted) return;
    traits.acquiresLease = true;
    thread.holdings += 1;
    signal.addEventListener('abort', () => {
      thread.holdings -= 1;
    });
  }
}

/**
 * Returns a transaction's callback that also calls `action` when its first attempt has finished.
 */
function followedBy(callback: unknown, action: () => void): unknown {
  if (typeof callback !== 'function') return callback;
  let isDue = true;
  return async (tx: unknown): Promise<unknown> => {
    const result = await callback(tx);
    if (isDue) action();
    isDue = false;
    return result;
  };
}

function optionsOf(call: Call): Options {
  return Object(argumentOf(call, 'options'));
}
