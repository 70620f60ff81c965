/** Follows each call of one store from its beginning to its end, and lets faults hit it. */

import { codecs } from '../../../api/codec.js';
import { methodsWhere } from '../../../api/method-table.js';
import type { Lease } from '../../../api/store.js';
import { outcomeSaidBy } from '../../../api/write-outcome.js';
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
  endedCall,
  errorText,
  isWrite,
  placedText,
  resultText,
  writtenKeys,
} from './call.js';
import type { CallSite } from './call-site.js';
import { argumentOf } from './call-table.js';
import { copyArguments } from './held-calls.js';
import { type ConnectionLoss, connectionError } from './lost-connection.js';
import { notingRepeat } from './repeats.js';

/** Hands a call to the real client. */
export type Send = (args: readonly unknown[]) => Promise<unknown>;

/** The options of a call that matter here. */
interface Options {
  readonly timeoutMs?: unknown;
  readonly signal?: unknown;
  readonly ifAbsent?: unknown;
  readonly ifRevision?: unknown;
  readonly once?: { readonly session?: unknown };
}

/** Within one step. A burst can have 65,536 calls, and each of them may be repeated. */
const retriesMax = 70_000;
const peeksMax = 1_000_000;

/** These go on with something that has begun, or etcd does not have them. */
const neverHeld = [
  ...methodsWhere(({ returns }) => returns === 'iterator'),
  ...['release', 'close', 'submit', 'query'],
];

export class CallNotes {
  readonly #bed: TestBed;
  readonly #thread: SimThread;
  readonly #settings: StoreSettings;

  constructor(bed: TestBed, thread: SimThread, settings: StoreSettings) {
    this.#bed = bed;
    this.#thread = thread;
    this.#settings = settings;
  }

  follow(made: Call, site: CallSite, send: Send): Promise<unknown> {
    const [bed, thread] = [this.#bed, this.#thread];
    if (bed.isOver) return this.#refuse(made);
    const begunAt = thread.nowMs();
    const { timeoutMs, once } = optionsOf(made);
    const untilMs = Number.isSafeInteger(timeoutMs) ? begunAt + (timeoutMs as number) : 0;
    const { method, args, steps, feature } = made;
    const client = thread.id;
    const call: BegunCall = { method, args, steps, feature, client, site, begunAt, untilMs };
    if (this.#isSpinning(call)) return new Promise(() => {});
    if (untilMs > 0) bed.limits.noteTimeout(timeoutMs as number);
    if (once !== undefined) bed.limits.hasOnce = true;
    const end = this.#begin(call);
    const noteRepeat = (): void => {
      call.isRepeat = true;
    };
    const noting: Send = (given) => send(notingRepeat({ method, args: given }, noteRepeat));
    return this.#send(call, once === undefined ? send : noting).then(
      (value) => {
        if (call.method === 'lock' || call.method === 'lease') this.#noteHolding(value as Lease);
        else if (hasClaimed(made, value)) this.#noteClaim(made);
        end('ok', () => resultText(call, value));
        return value;
      },
      (error: unknown) => {
        bed.spin.failure = { error };
        if (isRaftError(error) && !bed.failedCalls.has(error)) bed.failedCalls.set(error, call);
        end(outcomeSaidBy(error) === 'unknown' ? 'info' : 'fail', () => errorText(error));
        throw error;
      },
    );
  }

  /** Throws if a loop of `peek` lets no time pass. */
  countPeek(): void {
    const { spin } = this.#bed;
    spin.peeks += 1;
    if (spin.peeks > peeksMax) throw this.#stuck('calls peek in a loop that lets no time pass');
  }

  /** Returns what notes the end of the call. */
  #begin(call: BegunCall): (outcome: CallEvent['outcome'], told: () => string) => void {
    const [bed, thread] = [this.#bed, this.#thread];
    // The program may change a value later. The steps of a transaction are known only at its end.
    const early = bed.isTraced && call.method !== 'transaction' ? callText(call) : undefined;
    thread.calls.add(call);
    return (outcome, told) => {
      thread.calls.delete(call);
      const at = thread.nowMs();
      bed.activeAtMs = at;
      if (!bed.isTraced) return;
      const asked = early ?? callText(call);
      bed.calls.push(endedCall(call, { at, asked, told: told(), outcome }));
    };
  }

  #send(call: BegunCall, send: Send): Promise<unknown> {
    const { held } = this.#thread;
    const { signal, once } = optionsOf(call);
    const { retry, exactlyOnce, requestTimeoutMs } = this.#settings;
    const limitMs = call.untilMs === 0 ? requestTimeoutMs : call.untilMs - call.begunAt;
    // A write with a session is refused by etcd, so it never gets the errors of etcd.
    const mayBreak = isWrite(call) && !retry && !exactlyOnce && once?.session === undefined;
    const mayWait = !neverHeld.includes(call.method);
    const { delayMs, loss } = this.#bed.faults.call(this.#thread, call, {
      delayMsMax: mayWait ? limitMs / 2 : 0,
      mayBreak,
    });
    const go: Send = loss ? (args) => this.#break({ ...call, args }, loss, send) : send;
    if (!mayWait || (delayMs === 0 && held.isEmpty)) return go(call.args);
    const keys = writtenKeys(call);
    if (delayMs === 0 && !held.blocks(keys)) return go(call.args);
    const args = this.#copy(call);
    if (args === undefined || (signal as AbortSignal | undefined)?.aborted) {
      held.flush();
      return go(call.args);
    }
    const listener = signal instanceof AbortSignal ? onAbort(signal, held.flush) : undefined;
    return held.hold(keys, delayMs, () => {
      listener?.[Symbol.dispose]();
      return go(args);
    });
  }

  #copy(call: Call): unknown[] | undefined {
    return copyArguments(call, codecs[this.#bed.setup.codec]);
  }

  /** A write whose connection breaks. */
  async #break(call: BegunCall, loss: ConnectionLoss, send: Send): Promise<unknown> {
    const thread = this.#thread;
    // The code of a transaction must not run after its call has ended.
    const args =
      loss.fate === 'done' || call.method === 'transaction' ? undefined : this.#copy(call);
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

  /** Whether calls follow failures without end, while no time passes. That fails the seed. */
  #isSpinning(call: BegunCall): boolean {
    const { spin } = this.#bed;
    const { failure } = spin;
    if (failure === undefined) return false;
    spin.failure = undefined;
    spin.retries += 1;
    if (spin.retries <= retriesMax) return false;
    spin.failure = failure;
    this.#stuck(`repeats ${placedText(call)} for ever, and it rejects at once`, failure.error);
    return true;
  }

  #stuck(text: string, cause?: unknown): RaftError {
    const why = cause === undefined ? '' : `: ${messageOf(cause)}`;
    const error = new RaftError('RAFT_SIMULATION_STUCK', `${this.#thread.id} ${text}${why}`, {
      cause,
    });
    this.#bed.fail(error);
    return error;
  }

  /** The seed of this store is over. Simulated code gets no answer: it might try for ever. */
  async #refuse(call: Call): Promise<unknown> {
    const caller = current();
    if (caller === undefined) return this.#bed.assertRunning();
    const text =
      `${callText(call)} goes to the store of an earlier run, which a variable has kept; ` +
      'open the store anew in each run';
    caller.fail(new RaftError('RAFT_STOPPED', text, { details: { outcome: 'rejected' } }));
    return await new Promise(() => {});
  }

  /** Getting a lock or a lease is a moment of its own: the holder may make no further call. */
  #noteHolding({ signal }: Pick<Lease, 'signal'>): void {
    const thread = this.#thread;
    if (signal.aborted) return;
    thread.holdings += 1;
    signal.addEventListener('abort', () => {
      thread.holdings -= 1;
    });
    this.#bed.faults.moment(thread, 'holds');
  }

  #noteClaim(call: Call): void {
    const { ifAbsent, ifRevision } = optionsOf(call);
    this.#thread.hasClaimed = true;
    if (call.method !== 'set' || ifAbsent || ifRevision !== undefined)
      this.#thread.hasWonClaim = true;
    this.#bed.faults.moment(this.#thread, 'holds');
  }
}

/** Whether a call that has resolved to this has written a key that may be a claim. */
function hasClaimed({ isClaim, steps }: Call, result: unknown): boolean {
  if (!isClaim && !steps?.some((step) => step.isClaim)) return false;
  return Object(result).succeeded !== false;
}

function optionsOf(call: Call): Options {
  return Object(argumentOf(call, 'options'));
}
