/**
 * Calls to etcd: sent to the right member, repeated where that does no harm, and always settled.
 *
 *     call ── a member, and a place in the line? ── send ──> answer
 *                │                                   ├─────> a final failure
 *                │                                   ├─────> a write in doubt that cannot be repeated
 *                │                                   └─────> any other failure: again, until the limit
 *                └── none until the time limit
 *
 * Its errors are those of a read: `rejected`. A write gets its outcome from its `WriteAttempts`.
 */

import { type CheckedCall, remainderOf } from '../../api/call-options.js';
import { stopped } from '../../api/refusal.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import type { EtcdEnvironment } from '../environment.js';
import { KeySpace } from '../key-space.js';
import { Renewals } from '../leases/renewals.js';
import type { EtcdLimits } from '../limits.js';
import { Newest } from '../newest.js';
import type { ResolvedEtcdOptions } from '../options.js';
import {
  type Given,
  keyMethods,
  type MethodName,
  type Received,
  type RequestOf,
  type ResponseOf,
} from '../protobuf/messages.js';
import { type Before, RestoreCheck, versionIn } from '../restore-check.js';
import { responsesOf, type WatchAttempts } from '../watches/watch-attempt.js';
import type { WriteAttempts } from '../writes/attempts.js';
import { EtcdMember } from './member.js';
import { Members } from './members.js';
import { RequestLine } from './request-line.js';

/**
 * After this time a request that may be repeated goes to another member. Each repeat gets twice the
 * time, because all members may be slow.
 */
const attemptTimeoutMs = 1_000;
/** The waits before a repeat. The last one counts for all that follow. */
const pausesMs = [0, 20, 50, 100] as const;
const checkCall = { timeoutMs: 5_000, signal: undefined, node: undefined };
/** For the reads that find empty leases. They go on while the store closes. */
export const cleanUpCall: CheckedCall = { ...checkCall };

export class Connection {
  readonly clock: Clock;
  readonly limits: EtcdLimits;
  readonly restores: RestoreCheck;
  readonly renewals: Renewals;
  /** The option `retry`. */
  readonly retry: boolean;
  readonly #requestTimeoutMs: number;
  readonly #newest: Newest;
  readonly #members: Members;
  readonly #line: RequestLine;
  #raftTerm = 0;
  #isStopped = false;
  #isClosed = false;

  constructor(
    environment: EtcdEnvironment,
    addresses: readonly string[],
    options: ResolvedEtcdOptions,
  ) {
    const { clock, limits } = environment;
    this.clock = clock;
    this.limits = limits;
    this.retry = options.retry;
    this.#requestTimeoutMs = Math.max(options.requestTimeoutMs, attemptTimeoutMs);
    const all = addresses.map((address) => new EtcdMember(environment, address, options));
    const { key } = new KeySpace(options).nothing;
    this.#newest = Newest.of(addresses, environment.seen);
    this.#members = new Members(clock, all, key);
    this.#line = new RequestLine(clock, limits.requestsMax);
    this.restores = new RestoreCheck(environment, this.#newest, key, (request) => {
      return this.call('range', request, checkCall);
    });
    this.renewals = new Renewals(environment, (request, call) => {
      return this.call('leaseKeepAlive', request, call);
    });
  }

  /** The newest term of etcd that an answer has shown. */
  get raftTerm(): number {
    return this.#raftTerm;
  }

  /** The call with the time that is left for it, whenever it is asked. */
  remainderOf<Call extends CheckedCall>(call: Call): () => Call {
    return remainderOf(call, this.clock);
  }

  /** `write` counts the attempts. Without it, the request reads, or its effect does not matter. */
  async call<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    call: CheckedCall,
    write?: WriteAttempts,
  ): Promise<ResponseOf<Method>> {
    const { signal } = call;
    const endMs = this.clock.nowMs() + call.timeoutMs;
    const isRepeatable = write?.isRepeatable ?? true;
    let last: RaftError | undefined;
    for (let attempts = 0; ; attempts += 1) {
      let member = await this.#memberFor(method, call, endMs);
      // A renewal must be in time, and a call for one member must not wait for another.
      const isInLine = member && method !== 'leaseKeepAlive' && call.node === undefined;
      let place = isInLine ? this.#line.enter() : undefined;
      const waits = isInLine && !place;
      if (waits) [member, place] = await this.#waitInLine(method, call, endMs, last);
      using _ = place;
      // A call without an end must not wait for one member for ever.
      const leftMs = endMs < Infinity ? endMs - this.clock.nowMs() : this.#requestTimeoutMs;
      if (member === undefined || leftMs <= 0) throw this.#nobody(call, attempts, last);
      const patienceMs = Math.min(leftMs, attemptTimeoutMs * 2 ** attempts);
      let isSent = false;
      try {
        const isReady = member.isReady;
        if (!isReady) await member.prepare({ timeoutMs: patienceMs, signal });
        this.#checkOpen(method, call);
        const restMs = isReady ? leftMs : Math.min(leftMs, Math.max(1, endMs - this.clock.nowMs()));
        const timeoutMs = isRepeatable ? Math.min(restMs, patienceMs) : restMs;
        const { before } = this.restores;
        isSent = true;
        write?.sent();
        const answer = await member.call(method, request, { timeoutMs, signal });
        this.#observe(before, method, request, answer);
        return answer;
      } catch (failure) {
        this.#checkOpen(method, call);
        const { effect, isFinal, error } = member.explain(failure);
        if (isSent) write?.ended(effect);
        if (isFinal) throw error;
        // The member is not to blame if the line has taken the time.
        if (!waits || leftMs >= attemptTimeoutMs) this.#members.leave(member);
        if (!isRepeatable && write?.isInDoubt) throw error;
        last = error;
      }
      const pauseMs = pausesMs[Math.min(attempts, pausesMs.length - 1)] ?? 0;
      if (pauseMs > 0) await sleep(this.clock, pauseMs, signal ? { signal } : {});
    }
  }

  /** Repeats a request that does no harm twice, until it is answered or the signal comes. */
  async callUntilAnswered<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    call: Pick<CheckedCall, 'node'> & { readonly signal: AbortSignal },
  ): Promise<ResponseOf<Method>> {
    for (;;) {
      try {
        return await this.call(method, request, { ...call, timeoutMs: checkCall.timeoutMs });
      } catch (error) {
        call.signal.throwIfAborted();
        if (!isRaftError(error, 'RAFT_TIMEOUT')) throw error;
      }
    }
  }

  /**
   * The responses to a watch. If it breaks, it goes on with a new `create`, at `node` or at any
   * member. Throws the reason of the signal, and errors that no other member can help with.
   */
  async *watch(
    create: () => Given<'WatchCreateRequest'>,
    signal: AbortSignal,
    node?: string,
  ): AsyncGenerator<Received<'WatchResponse'>> {
    const call = { timeoutMs: Number.POSITIVE_INFINITY, signal, node };
    const attempts: WatchAttempts = { stalls: 0, wasDenied: false, wasIgnored: false };
    for (;;) {
      const member = await this.#memberFor('watch', call, call.timeoutMs);
      if (member === undefined) throw this.#nobody(call, 0, undefined);
      attempts.wasIgnored = false;
      try {
        if (member.login.isNeeded) await member.prepare({ timeoutMs: attemptTimeoutMs, signal });
        this.#checkOpen('watch', call);
        yield* responsesOf(member, create(), signal, attempts);
      } catch (failure) {
        this.#checkOpen('watch', call);
        const { isFinal, error } = member.explain(failure);
        if (isFinal) throw error;
        member.watches.redial();
        // A proxy that takes its members in turn leads the very next request to another one.
        if (attempts.wasIgnored && this.#members.isOnlyOne) continue;
        member.redial();
        this.#members.leave(member);
      }
      // The next stream must not go on in another history.
      const checked = this.restores.check();
      await sleep(this.clock, pausesMs.at(-1) ?? 0, { signal });
      await sleep(this.clock, checkCall.timeoutMs, { signal, until: checked });
    }
  }

  /** All calls reject with `RAFT_STOPPED`, except those that end a lease. */
  stop(): void {
    this.#isStopped = true;
    this.restores[Symbol.dispose]();
    this.#members.cancel();
  }

  close(): void {
    this.#isStopped = true;
    this.#isClosed = true;
    this.#newest[Symbol.dispose]();
    this.#members.close();
  }

  /** Remembers what an answer says about the store. */
  #observe(before: Before, method: MethodName, request: object, answer: Answer): void {
    const { header } = answer;
    if (header === undefined) return;
    const { timeline } = before;
    const { serializable } = request as Given<'RangeRequest'>;
    if (keyMethods.has(method) && !serializable) this.restores.compare(before, header);
    timeline.see(header.revision);
    const version = versionIn(method, request, answer);
    if (version) this.restores.remember(timeline, version);
    if (timeline !== this.restores.timeline) this.#raftTerm = 0;
    if (header.raftTerm <= this.#raftTerm) return;
    if (this.#raftTerm > 0) {
      // Another member leads now, and calls are quicker there.
      void this.#members.look();
      this.renewals.doubt();
    }
    this.#raftTerm = header.raftTerm;
  }

  /** Throws if the call has been aborted, or the store closed. */
  #checkOpen(method: MethodName, call: CheckedCall): void {
    call.signal?.throwIfAborted();
    if (!this.#isStopped) return;
    const endsLease = method === 'leaseRevoke' || call === cleanUpCall;
    if (this.#isClosed || !endsLease) throw stopped('rejected');
  }

  /** Resolves to `undefined` if there is none until the end. */
  async #memberFor(
    method: MethodName,
    call: CheckedCall,
    endMs: number,
  ): Promise<EtcdMember | undefined> {
    const { node, signal } = call;
    for (;;) {
      this.#checkOpen(method, call);
      const member = node === undefined ? this.#members.chosen : this.#members.named(node);
      const leftMs = endMs - this.clock.nowMs();
      if (member || leftMs <= 0) return member;
      this.restores.doubt();
      const until = this.#members.look();
      await sleep(this.clock, leftMs, signal ? { signal, until } : { until });
      this.#checkOpen(method, call);
      if (this.#members.isHopeless) return undefined;
    }
  }

  /** Another member may be chosen meanwhile, or none. Nobody keeps a place while there is none. */
  async #waitInLine(
    method: MethodName,
    call: CheckedCall,
    endMs: number,
    last: RaftError | undefined,
  ): Promise<[EtcdMember | undefined, Disposable | undefined]> {
    do {
      this.#checkOpen(method, call);
      const place = this.#line.enter() ?? (await this.#line.wait(endMs, call.signal));
      if (place === undefined || this.clock.nowMs() >= endMs) {
        place?.[Symbol.dispose]();
        this.#checkOpen(method, call);
        throw this.#crowded(call, last);
      }
      if (this.#members.chosen) return [this.#members.chosen, place];
      place[Symbol.dispose]();
    } while (await this.#memberFor(method, call, endMs));
    return [undefined, undefined];
  }

  #crowded({ timeoutMs }: CheckedCall, last: RaftError | undefined): RaftError {
    const why = `it has waited behind ${this.limits.requestsMax} requests; make fewer calls at once`;
    return new RaftError('RAFT_TIMEOUT', `no answer within ${timeoutMs} ms; ${why}`, {
      ...(last && { cause: last }),
      details: { outcome: 'rejected', timeoutMs },
    });
  }

  /** The time is over, or no member will ever serve. `last`: why the last attempt has failed. */
  #nobody({ timeoutMs }: CheckedCall, attempts: number, last: RaftError | undefined): RaftError {
    const { problem, isHopeless } = this.#members;
    if (isHopeless && problem) return problem;
    const known = [last, problem].flatMap((error) => error?.message ?? []);
    const why = [...new Set(known)].join('; ') || 'no member has answered';
    const cause = last ?? problem;
    return new RaftError('RAFT_TIMEOUT', `no answer within ${timeoutMs} ms; ${why}`, {
      ...(cause && { cause }),
      details: { outcome: 'rejected', timeoutMs, attempts },
    });
  }
}

interface Answer {
  readonly header: Received<'Header'> | undefined;
}
