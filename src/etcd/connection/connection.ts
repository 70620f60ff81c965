/**
 * Sends the requests of the etcd-backed store to an etcd cluster. `Connection` picks the member,
 * limits the number of requests in flight, retries when that is safe, and ensures that every call
 * settles. It also reopens broken watch streams, and inspects responses for leader changes and
 * restores from a backup.
 *
 *     call ── member and free slot? ── send ──> response
 *                │                       ├────> final failure: throw
 *                │                       ├────> write in doubt and unsafe to retry: throw
 *                │                       └────> any other failure: retry until the timeout
 *                └── none before the timeout: throw
 *
 * Errors thrown here have the outcome `rejected`, which is correct for a read. A write may have
 * been applied despite an error, so it takes its outcome from its `WriteAttempts` instead.
 */

import { type CheckedCall, remainderOf } from '../../api/call-options.ts';
import type { LeaseId } from '../../api/store.ts';
import { stopped } from '../../api/store-errors.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../base/time/clock.ts';
import type { EtcdEnvironment } from '../environment.ts';
import { KeySpace } from '../key-space.ts';
import { Renewals } from '../leases/renewals.ts';
import type { EtcdLimits } from '../limits.ts';
import { NewestRevision } from '../newest-revision.ts';
import type { ResolvedEtcdOptions } from '../options.ts';
import {
  keyMethods,
  type MethodName,
  type Outgoing,
  type Received,
  type RequestOf,
  type ResponseOf,
} from '../protobuf/messages.ts';
import { type KnownAtSend, RestoreCheck, versionIn } from '../restore-check.ts';
import { responsesOf, type WatchAttempts } from '../watches/watch-attempt.ts';
import { noStalls } from '../watches/watch-stream.ts';
import type { WriteAttempts } from '../writes/attempts.ts';
import { EtcdClock } from './etcd-clock.ts';
import { EtcdMember } from './member.ts';
import { Members } from './members.ts';
import { RequestLimiter } from './request-limiter.ts';

/**
 * The timeout of the first attempt of a retryable request, after which a member is chosen again. It
 * doubles with each retry, because all members may be slow.
 */
const attemptTimeoutMs = 1_000;
/** The pauses before successive retries. The last value applies to all further retries. */
const pausesMs = [0, 20, 50, 100] as const;
/** The call options for the reads that check whether etcd was restored from a backup. */
const checkCall = { timeoutMs: 5_000, signal: undefined, node: undefined };
/**
 * The call options for the reads that find empty leases. `Connection` recognizes this object, and
 * still allows such reads while the store is closing.
 */
export const cleanUpCall: CheckedCall = { ...checkCall };

export class Connection {
  readonly clock: Clock;
  /** Returns the wall clock time minus the time of `clock`. */
  readonly wallOffsetMs: () => number;
  readonly etcdClock: EtcdClock;
  readonly prng: EtcdEnvironment['prng'];
  readonly limits: EtcdLimits;
  /** The leases that this store has granted for keys with a TTL. `TtlPool` maintains the map. */
  readonly ownLeases: Map<LeaseId, { readonly haveKeysExpired: boolean }> = new Map();
  readonly restores: RestoreCheck;
  readonly renewals: Renewals;
  /** The store's `retry` option. */
  readonly retry: boolean;
  readonly #requestTimeoutMs: number;
  readonly #newest: NewestRevision;
  readonly #members: Members;
  readonly #limiter: RequestLimiter;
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
    this.wallOffsetMs = environment.wallOffsetMs;
    this.prng = environment.prng;
    this.limits = limits;
    this.retry = options.retry;
    this.#requestTimeoutMs = Math.max(options.requestTimeoutMs, attemptTimeoutMs);
    const all = addresses.map((address) => new EtcdMember(environment, address, options));
    const { key } = new KeySpace(options).emptySpan;
    this.#newest = NewestRevision.of(addresses, environment.seen);
    this.#members = new Members(clock, all, key);
    this.etcdClock = new EtcdClock(clock, async (signal) => {
      const call = { ...checkCall, signal };
      const member = await this.#memberFor('status', call, clock.nowMs() + attemptTimeoutMs);
      return (await member?.readDate(signal)) ?? Number.NaN;
    });
    this.#limiter = new RequestLimiter(clock, limits.requestsMax);
    this.restores = new RestoreCheck(environment, this.#newest, key, (request) => {
      return this.call('range', request, checkCall);
    });
    this.renewals = new Renewals(environment, (request, call) => {
      return this.call('leaseKeepAlive', request, call);
    });
  }

  /** The newest Raft term that a response from etcd has reported. */
  get raftTerm(): number {
    return this.#raftTerm;
  }

  /** Whether etcd is known to include the leases in a keys-only read. */
  get listsLeases(): boolean {
    return this.#members.chosen?.listsLeases === true;
  }

  /**
   * Returns a function that gives the call's options with the timeout reduced by the time elapsed.
   */
  remainderOf<Call extends CheckedCall>(call: Call): () => Call {
    return remainderOf(call, this.clock);
  }

  /**
   * Sends a request and resolves to its response, retrying until the call's timeout.
   *
   * `write` records the attempts and says whether a retry is safe. Omit it for reads, and for
   * requests whose effect does not matter. If `given` is a function, it is called once, just before
   * the first attempt is sent.
   */
  async call<Method extends MethodName>(
    method: Method,
    given: RequestOf<Method> | (() => RequestOf<Method>),
    call: CheckedCall,
    write?: WriteAttempts,
  ): Promise<ResponseOf<Method>> {
    const { signal } = call;
    const endMs = this.clock.nowMs() + call.timeoutMs;
    const isRepeatable = write?.isRepeatable ?? true;
    // A closing store sends its revokes again, in case they are lost. This one must not be sent again
    // (`leases/ttl-pool.ts`), so it continues instead.
    const isSpared = method === 'leaseRevoke' && !isRepeatable;
    let last: RaftError | undefined;
    let request: RequestOf<Method> | undefined;
    for (let attempts = 0; ; attempts += 1) {
      let member = await this.#memberFor(method, call, endMs);
      // A slot is one of the `requestsMax` places for requests in flight. Two kinds of request need
      // none: lease renewals must not be late, and a call for a specific member (`node`) must not
      // wait behind calls to another.
      const needsSlot = member && method !== 'leaseKeepAlive' && call.node === undefined;
      let slot = needsSlot ? this.#limiter.tryAcquire() : undefined;
      const waits = needsSlot && !slot;
      if (waits) [member, slot] = await this.#waitForSlot(method, call, endMs, last);
      using _ = slot;
      // A call without a timeout must not wait forever for a single member.
      const leftMs = endMs < Infinity ? endMs - this.clock.nowMs() : this.#requestTimeoutMs;
      if (member === undefined || leftMs <= 0) throw this.#noMemberError(call, attempts, last);
      const attemptLimitMs = Math.min(leftMs, attemptTimeoutMs * 2 ** attempts);
      let isSent = false;
      try {
        const isReady = member.isReady;
        if (!isReady) await member.prepare({ timeoutMs: attemptLimitMs, signal });
        this.#checkOpen(method, call);
        const restMs = isReady ? leftMs : Math.min(leftMs, Math.max(1, endMs - this.clock.nowMs()));
        const timeoutMs = isRepeatable ? Math.min(restMs, attemptLimitMs) : restMs;
        const { before } = this.restores;
        request ??= typeof given === 'function' ? given() : given;
        isSent = true;
        write?.sent();
        const response = await member.call(method, request, { timeoutMs, signal, isSpared });
        this.#observe(before, method, request, response);
        return response;
      } catch (failure) {
        this.#checkOpen(method, call);
        const { effect, isFinal, error } = member.explain(failure);
        if (isSent) write?.ended(effect);
        if (isFinal) throw error;
        // Don't blame the member if the call spent most of its time waiting for a slot.
        if (!waits || leftMs >= attemptTimeoutMs) this.#members.deselect(member);
        if (!isRepeatable && write?.isInDoubt) throw error;
        last = error;
      }
      const pauseMs = pausesMs[Math.min(attempts, pausesMs.length - 1)] ?? 0;
      if (pauseMs > 0) await sleep(this.clock, pauseMs, signal ? { signal } : {});
    }
  }

  /**
   * Retries an idempotent request through timeouts, until it gets a response or the signal aborts.
   */
  async callUntilResponse<Method extends MethodName>(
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
   * Yields the responses of a watch. When the stream breaks, this calls `create` for a new request
   * and continues at `node`, or at any member if none is given.
   *
   * Throws the signal's reason, and errors that switching to another member cannot fix.
   */
  async *watch(
    create: () => Outgoing<'WatchCreateRequest'>,
    signal: AbortSignal,
    node?: string,
  ): AsyncGenerator<Received<'WatchResponse'>> {
    const call = { timeoutMs: Number.POSITIVE_INFINITY, signal, node };
    const attempts: WatchAttempts = { stalls: noStalls, wasDenied: false, wasIgnored: false };
    for (;;) {
      const member = await this.#memberFor('watch', call, call.timeoutMs);
      if (member === undefined) throw this.#noMemberError(call, 0, undefined);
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
        // A round-robin proxy routes the very next request to another member, so retry immediately.
        if (attempts.wasIgnored && this.#members.isOnlyOne) continue;
        member.redial();
        this.#members.deselect(member);
      }
      // Check for a restore first, so that the next stream does not resume in a different history.
      const checked = this.restores.check();
      await sleep(this.clock, pausesMs.at(-1) ?? 0, { signal });
      await sleep(this.clock, checkCall.timeoutMs, { signal, until: checked });
    }
  }

  /** Creates the error for a call that timed out while it waited for the request of another. */
  timeoutError(call: CheckedCall): RaftError {
    return this.#noMemberError(call, 0, undefined);
  }

  /** Starts the shutdown: calls reject with `RAFT_STOPPED`, except those that clean up leases. */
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

  /** Records the revision, key version and Raft term that a response reveals. */
  #observe(
    before: KnownAtSend,
    method: MethodName,
    request: object,
    response: ResponseWithHeader,
  ): void {
    const { header } = response;
    if (header === undefined) return;
    const { timeline } = before;
    const { serializable } = request as Outgoing<'RangeRequest'>;
    if (keyMethods.has(method) && !serializable) this.restores.compare(before, header);
    timeline.recordRevision(header.revision);
    const version = versionIn(method, request, response);
    if (version) this.restores.remember(timeline, version);
    if (timeline !== this.restores.timeline) this.#raftTerm = 0;
    if (header.raftTerm <= this.#raftTerm) return;
    if (this.#raftTerm > 0) {
      // The leader has changed. Find the new one, because calls are faster there.
      void this.#members.choose();
      this.renewals.handleLeaderChange();
    }
    this.#raftTerm = header.raftTerm;
  }

  /** Throws if the call was aborted or the store was closed. */
  #checkOpen(method: MethodName, call: CheckedCall): void {
    call.signal?.throwIfAborted();
    if (!this.#isStopped) return;
    const endsLease = method === 'leaseRevoke' || call === cleanUpCall;
    if (this.#isClosed || !endsLease) throw stopped('rejected');
  }

  /**
   * Waits for a usable member. Resolves to `undefined` if there is none by `endMs`, or if there
   * never can be one.
   */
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
      // The next member to respond may have been restored from a backup. Keep a key version that
      // was seen earlier (the witness), so that the next restore check can look for it.
      this.restores.pinWitness();
      const until = this.#members.choose();
      await sleep(this.clock, leftMs, signal ? { signal, until } : { until });
      this.#checkOpen(method, call);
      if (this.#members.areAllUnusable) return undefined;
    }
  }

  /**
   * Waits for a request slot, and returns it with the member chosen at that time, which may have
   * changed during the wait. A call does not hold a slot while no member is chosen.
   */
  async #waitForSlot(
    method: MethodName,
    call: CheckedCall,
    endMs: number,
    last: RaftError | undefined,
  ): Promise<[EtcdMember | undefined, Disposable | undefined]> {
    do {
      this.#checkOpen(method, call);
      const slot = this.#limiter.tryAcquire() ?? (await this.#limiter.wait(endMs, call.signal));
      if (slot === undefined || this.clock.nowMs() >= endMs) {
        slot?.[Symbol.dispose]();
        this.#checkOpen(method, call);
        throw this.#slotTimeoutError(call, last);
      }
      if (this.#members.chosen) return [this.#members.chosen, slot];
      slot[Symbol.dispose]();
    } while (await this.#memberFor(method, call, endMs));
    return [undefined, undefined];
  }

  #slotTimeoutError({ timeoutMs }: CheckedCall, last: RaftError | undefined): RaftError {
    const message =
      `The call timed out after ${timeoutMs} ms while queued behind ${this.limits.requestsMax} ` +
      'other requests to etcd. Make fewer concurrent calls.';
    return new RaftError('RAFT_TIMEOUT', message, {
      ...(last && { cause: last }),
      details: { outcome: 'rejected', timeoutMs },
    });
  }

  /**
   * Creates the error for a call that timed out or that no member can ever serve. `last` is the
   * error of the last attempt.
   */
  #noMemberError(
    { timeoutMs }: CheckedCall,
    attempts: number,
    last: RaftError | undefined,
  ): RaftError {
    const { problem, areAllUnusable } = this.#members;
    if (areAllUnusable && problem) return problem;
    // `problem` lists every member's failure, so it may already include the last one.
    const isRepeated = last && problem?.message.includes(last.message);
    const known = [isRepeated ? undefined : last, problem].flatMap((error) => error?.message ?? []);
    const why =
      known.join(' ') || 'No etcd member responded. Check that etcd is running and reachable.';
    const cause = last ?? problem;
    return new RaftError('RAFT_TIMEOUT', `The call timed out after ${timeoutMs} ms. ${why}`, {
      ...(cause && { cause }),
      details: { outcome: 'rejected', timeoutMs, attempts },
    });
  }
}

interface ResponseWithHeader {
  readonly header: Received<'Header'> | undefined;
}
