/**
 * Calls to etcd: sent to the right member, repeated where that does no harm, and always settled.
 *
 *     call ── a member? ── send ──> answer
 *                │          ├─────> refused   rejected
 *                │          ├─────> busy      again, until the time limit
 *                │          └─────> lost      again if a repeat does no harm; otherwise unknown
 *                └── none until the time limit: rejected, unless an attempt was lost before
 */
import { stopped } from '../client/failure.js';
import type { CheckedCall } from '../client/verb-options.js';
import { type Clock, sleep } from '../clock.js';
import { etcdText, isAbout, meaningOf } from './failure.js';
import { type Repeats, RequestFate } from './fate.js';
import type { GrpcPackage } from './grpc.js';
import { Login } from './login.js';
import { EtcdMember } from './member.js';
import { Members } from './members.js';
import type { MethodName, Received, RequestOf, ResponseOf } from './messages.js';
import { Newest } from './newest.js';
import type { ResolvedEtcdOptions } from './options.js';

/**
 * After this time a request that may be repeated goes to another member. Each repeat gets twice the
 * time, because all members may be slow.
 */
const attemptTimeoutMs = 1_000;
/** The waits before a repeat. The last one counts for all that follow. */
const pausesMs = [0, 20, 50, 100] as const;

interface Attempt {
  readonly method: MethodName;
  readonly member: EtcdMember;
  /** Whether etcd may have the request. */
  readonly isSent: boolean;
}

export class Connection {
  readonly clock: Clock;
  readonly #newest: Newest;
  readonly #members: Members;
  readonly #login: Login;
  #raftTerm = 0;
  #isStopped = false;
  #isClosed = false;

  constructor(
    clock: Clock,
    grpc: GrpcPackage,
    addresses: readonly string[],
    options: ResolvedEtcdOptions,
  ) {
    this.clock = clock;
    const all = addresses.map((address) => new EtcdMember(grpc, address, options));
    this.#newest = Newest.of(addresses);
    this.#members = new Members(clock, all, new grpc.Metadata());
    this.#login = new Login(grpc, options);
  }

  /** Changes that begin from now on have higher revisions. */
  get newest(): number {
    return this.#newest.revision;
  }

  /** The call with the time that is left for it, whenever it is asked. */
  restOf(call: CheckedCall): () => CheckedCall {
    const endMs = this.clock.nowMs() + call.timeoutMs;
    return () => ({ ...call, timeoutMs: Math.max(1, Math.ceil(endMs - this.clock.nowMs())) });
  }

  /** Rejects as `Store` says. */
  async call<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    call: CheckedCall,
    repeats: Repeats = 'harmless',
  ): Promise<ResponseOf<Method>> {
    const { signal } = call;
    const endMs = this.clock.nowMs() + call.timeoutMs;
    const fate = new RequestFate(call, repeats);
    for (;;) {
      const member = await this.#memberFor(method, call, endMs);
      const leftMs = endMs - this.clock.nowMs();
      if (member === undefined || leftMs <= 0) throw this.#nobody(fate);
      const patienceMs = attemptTimeoutMs * 2 ** fate.attempts;
      const timeoutMs = repeats === 'harmful' ? leftMs : Math.min(leftMs, patienceMs);
      let isSent = false;
      try {
        if (this.#login.isNeeded) await this.#login.ready(member, timeoutMs);
        isSent = true;
        const terms = { metadata: this.#login.metadata, timeoutMs, signal };
        const answer = await member.call(method, request, terms);
        this.observe(answer.header);
        return answer;
      } catch (failure) {
        signal?.throwIfAborted();
        this.#judge(fate, failure, { method, member, isSent });
      }
      const pauseMs = pausesMs[Math.min(fate.attempts, pausesMs.length) - 1] ?? 0;
      if (pauseMs > 0) await sleep(this.clock, pauseMs, signal ? { signal } : {});
    }
  }

  /**
   * The responses to a watch. If it breaks, it goes on with a new `request`, at `node` or at any
   * member. Throws the reason of the signal, and errors that no other member can help with.
   */
  async *watch(
    request: () => RequestOf<'watch'>,
    signal: AbortSignal,
    node?: string,
  ): AsyncGenerator<Received<'WatchResponse'>> {
    const call = { timeoutMs: Number.POSITIVE_INFINITY, signal, node };
    const fate = new RequestFate(call, 'harmless');
    let hasNewToken = false;
    for (;;) {
      const member = await this.#memberFor('watch', call, call.timeoutMs);
      if (member === undefined) throw this.#nobody(fate);
      try {
        if (this.#login.isNeeded) await this.#login.ready(member, attemptTimeoutMs);
        using stream = member.watch(request(), this.#login.metadata, signal);
        for await (const response of stream) {
          this.observe(response.header);
          // etcd 3.4 reports an expired token as a missing permission. So log in again, once.
          hasNewToken = !hasNewToken && response.created && response.canceled;
          if (hasNewToken) {
            this.#login.expire();
            break;
          }
          yield response;
        }
      } catch (failure) {
        signal.throwIfAborted();
        this.#judge(fate, failure, { method: 'watch', member, isSent: false });
      }
      await sleep(this.clock, pausesMs.at(-1) ?? 0, { signal });
    }
  }

  /** Remembers what an answer says about the store. */
  observe(header: Received<'Header'> | undefined): void {
    if (header === undefined) return;
    this.#newest.see(header.revision);
    if (header.raftTerm <= this.#raftTerm) return;
    // Another member leads now, and calls are quicker there.
    if (this.#raftTerm > 0) void this.#members.look();
    this.#raftTerm = header.raftTerm;
  }

  /** All calls reject with `RAFT_STOPPED`, except those that end a lease. */
  stop(): void {
    this.#isStopped = true;
    this.#members.cancel();
  }

  close(): void {
    this.#isClosed = true;
    this.#newest[Symbol.dispose]();
    this.#members.close();
  }

  #isOver(method: MethodName): boolean {
    return this.#isClosed || (this.#isStopped && method !== 'leaseRevoke');
  }

  /** Resolves to `undefined` if there is none until the end. */
  async #memberFor(
    method: MethodName,
    { node, signal }: CheckedCall,
    endMs: number,
  ): Promise<EtcdMember | undefined> {
    for (;;) {
      signal?.throwIfAborted();
      if (this.#isOver(method)) throw stopped('rejected');
      const member = node === undefined ? this.#members.chosen : this.#members.named(node);
      const leftMs = endMs - this.clock.nowMs();
      if (member || leftMs <= 0) return member;
      const until = this.#members.look();
      await sleep(this.clock, leftMs, signal ? { signal, until } : { until });
      if (this.#members.isHopeless) return undefined;
    }
  }

  #nobody(fate: RequestFate): Error {
    const { problem, isHopeless } = this.#members;
    return isHopeless && problem ? fate.ended(problem) : fate.timedOut(problem);
  }

  /** Throws unless the request shall be sent again. */
  #judge(fate: RequestFate, failure: unknown, { method, member, isSent }: Attempt): void {
    const { kind, error } = meaningOf(member.address, failure);
    fate.failed(error, isSent && kind === 'lost');
    if (this.#isOver(method)) throw stopped(fate.isInDoubt ? 'unknown' : 'rejected');
    if (isAbout(failure, etcdText.badToken)) this.#login.expire();
    if (kind === 'refused') throw fate.ended(error);
    this.#members.leave(member);
    if (fate.isFinal) throw fate.ended(error);
  }
}
