/**
 * The store client's request loop. `Requests` drives every batch (a group of calls sent as one
 * request) from its submission until it is settled. It dispatches the frames that arrive from the
 * nodes, and handles timeouts, leader changes and node deaths. `Sender` decides when and where each
 * batch is sent, `ResponseHandler` handles the responses and rejections, and `PendingBatches` ends
 * a batch. `BatchState` in `batch.ts` shows how they work together.
 *
 * All work happens at one of three points: in `submit`, in `turn` when frames have arrived, or in a
 * _pass_. A pass is a periodic check for expired deadlines, overdue responses and dead nodes. It
 * runs from a single timer (`PassTimer`) that is set only while calls are pending, so the client
 * keeps the process alive exactly as long as it has work, and a call needs no timer of its own.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { OutstandingBytes } from '../../api/client-limits.ts';
import { codecs } from '../../api/codec.ts';
import { stopped } from '../../api/store-errors.ts';
import { Prng } from '../../base/prng.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { clientFrame, leaderHintBytes, ownerName } from '../../protocol/frames.ts';
import type { NodeId } from '../../raft/index.ts';
import { currentRules } from '../../state-machine/settings.ts';
import { type ClientBounds, clientBounds } from '../bounds.ts';
import type { ClientCounters } from '../client.ts';
import type { ClientActor } from '../client-actor.ts';
import { majorityLost, mayRecover, needsMajority, nodeDown, timedOut } from '../failure.ts';
import { type ResolvedClientOptions, resolveClientOptions } from '../options.ts';
import type { FailureBoard, NodeFailure } from '../routing/failure-board.ts';
import { Routing } from '../routing/routing.ts';
import type { ClientSetup } from '../setup.ts';
import type { Background } from './background.ts';
import { type AttemptFailure, type Batch, ClientRoute } from './batch.ts';
import { BatchPool } from './batch-pool.ts';
import { PassTimer } from './pass-timer.ts';
import { PendingBatches } from './pending-batches.ts';
import { isResendDue } from './resend-timeout.ts';
import { ResponseHandler } from './response-handler.ts';
import { Sender } from './sender.ts';
import type { SenderReport } from './sender-parts.ts';
import { type ClaimSender, settleAhead, settleCall } from './settlement.ts';
import { WaitSignal } from './wait-signal.ts';

export class Requests {
  readonly limits: ResolvedClientOptions;
  readonly bounds: ClientBounds;
  readonly clock: Clock;
  readonly pool: BatchPool;
  readonly routing: Routing;
  /**
   * The default route, which leads to the leader. Calls without the `node` and `once` options use
   * it.
   */
  readonly defaultRoute: ClientRoute;
  /**
   * Returns the data format version of the nodes' release, which determines the values that they
   * support. In a store shared between processes, they may run an earlier release than this client.
   */
  readonly hostFormat: () => number;
  /**
   * The name under which the nodes record this client's leases and sessions, so that they can be
   * removed when its thread exits.
   */
  readonly owner: string;
  /**
   * Called with the body of each `lock-news` frame, which reports changes to this client's locks.
   * The bytes are valid only during the call.
   */
  onLeaseUpdates: ((body: ByteRange) => void) | undefined;
  /** Called when a node reports a new leader, or a new term of the same leader. */
  onLeaderChange: (() => void) | undefined;
  background: Background | undefined;
  readonly #actor: ClientActor;
  readonly #failures: FailureBoard | undefined;
  readonly #wait: WaitSignal;
  readonly #sender: Sender;
  readonly #responses: ResponseHandler;
  readonly #passTimer: PassTimer;
  readonly #pending: PendingBatches;
  /**
   * Sends the requests with which `error.settle()` finds out whether a failed write was applied.
   */
  readonly #claims: ClaimSender;
  /** The number of attempts that got no response in time. */
  #silences = 0;
  /**
   * Batches that no node could serve when they were submitted, with their errors. They fail in the
   * next pass rather than immediately, so that a caller that retries forever cannot block its
   * thread.
   */
  #doomed: { readonly batch: Batch; readonly reason: unknown }[] = [];
  /**
   * Returns false while no process runs the nodes of a shared store. Always true for other stores.
   */
  readonly #hasHost: () => boolean;
  readonly #isShared: boolean;
  #isClosed = false;

  constructor(setup: ClientSetup) {
    const { actor, members, options, clock = systemClock, failures, peer, budget } = setup;
    const { bounds = clientBounds, run = '' } = setup;
    this.bounds = bounds;
    this.pool = new BatchPool(bounds);
    this.#hasHost = peer?.hasHost ?? (() => true);
    this.hostFormat = peer?.hostFormat ?? (() => currentRules);
    this.#isShared = peer !== undefined;
    this.limits = resolveClientOptions(options);
    this.clock = clock;
    this.routing = new Routing(members, actor.space, (node) => actor.link(node) !== undefined);
    this.#actor = actor;
    this.#wait = new WaitSignal(actor);
    this.#passTimer = new PassTimer(clock, this.#wait, this.#pass);
    this.#failures = failures;
    const prng = new Prng(this.limits.seed).fork(actor.id);
    this.owner = peer?.owner ?? ownerName(run, actor.id, actor.space.incarnation(actor.id));
    const { routing, owner } = this;
    const { resendMs } = this.limits;
    this.#sender = new Sender({ actor, routing, clock, prng, owner, bounds, resendMs });
    this.#pending = new PendingBatches({
      sender: this.#sender,
      pool: this.pool,
      wait: this.#wait,
      outstandingBytesMax: this.limits.outstandingBytesMax,
      budget,
      settleCall: (batch, at) => settleCall(this.#claims, batch, at),
    });
    this.#responses = new ResponseHandler({
      pending: this.#pending,
      sender: this.#sender,
      routing,
      passTimer: this.#passTimer,
      clock,
      codec: codecs[this.limits.codec],
    });
    this.defaultRoute = this.addRoute(undefined);
    this.#claims = this.#createClaimSender();
  }

  #createClaimSender(): ClaimSender {
    return {
      routeOf: ({ options: { route } }) => {
        if (route.pin === undefined || this.routing.has(route.pin)) return route;
        // The batch's node was removed. The serial number of a named session would identify a
        // different write in the default session, so a named session needs its own route.
        const { name } = route.session;
        return name === '' ? this.defaultRoute : this.addRoute(undefined, name);
      },
      timeoutMs: this.limits.requestTimeoutMs,
      nowMs: () => this.clock.nowMs(),
      dropResponse: (batch) => {
        batch.state = 'settled';
      },
      submit: (claim, batch) => {
        this.#sender.shareSerials(claim, batch);
        this.#pending.calls += 1;
        this.submit(claim);
      },
    };
  }

  get counters(): ClientCounters {
    const pendingCalls = this.#pending.calls;
    const readers = this.background?.size ?? 0;
    return {
      refusals: this.#responses.rejections,
      silences: this.#silences,
      ...this.#sender.transmitter.counters,
      pendingCalls,
      readers,
    };
  }

  /** The newest store revision seen in any response or watch report. */
  get newestRevision(): number {
    return this.#responses.newestRevision;
  }

  set newestRevision(revision: number) {
    this.#responses.newestRevision = revision;
  }

  /** The number of unsettled calls, including those in a batch that is still being filled. */
  get pendingCalls(): number {
    return this.#pending.calls;
  }

  /**
   * Adjusts `pendingCalls` for calls that were added to an open batch or, if `count` is negative,
   * rejected before it was submitted.
   */
  countCalls(count: number): void {
    this.#pending.calls += count;
  }

  /**
   * Returns the counter of outstanding bytes for reads or for writes. They are counted separately,
   * so that a burst of writes does not make reads fail.
   */
  outstandingOf(options: { readonly isRead: boolean }): OutstandingBytes {
    return this.#pending.outstandingOf(options);
  }

  /** Creates a route to the node `pin`, or to the leader if `pin` is `undefined`. */
  addRoute(pin: NodeId | undefined, sessionName?: string): ClientRoute {
    const route = new ClientRoute(pin, this.limits.serialWindowMax, sessionName);
    this.#sender.addRoute(route);
    return route;
  }

  /** Takes ownership of a sealed batch, and sends it as soon as possible. */
  submit(batch: Batch): void {
    const { signal } = batch.options;
    this.#pending.add(batch);
    if (this.#isClosed || signal?.aborted) {
      this.#pending.fail(batch, this.#isClosed ? stopped('rejected') : signal?.reason);
      return;
    }
    if (signal)
      batch.abortListener = onAbort(signal, () => this.#pending.fail(batch, signal.reason));
    this.schedulePass();
    const lost = this.#lostMajority();
    if (lost && needsMajority(batch, lost, this.routing)) {
      this.#doomed.push({ batch, reason: majorityLost(batch, lost, this.#isShared) });
      return;
    }
    this.#handleReports(this.#sender.send(batch));
  }

  /**
   * Processes the frames that have arrived, and sends every batch that can be sent now. Returns
   * whether any frame had arrived.
   */
  turn(): boolean {
    const { mailbox } = this.#actor;
    if (this.routing.checkMembership()) this.#nodesChanged();
    const frames = mailbox.drain(this.#receive);
    mailbox.release();
    this.#handleReports(this.#sender.pumpAll());
    return frames > 0;
  }

  /**
   * Immediately resends the requests whose node has died. Called when a node dies or the leader
   * changes.
   */
  checkForDeadNodes(): void {
    if (this.#passTimer.isSlow) this.schedulePass();
    this.#handleDeadNodes();
    this.#handleReports(this.#sender.pumpAll());
  }

  /** Rejects all pending calls with `RAFT_STOPPED`. */
  close(): void {
    this.#isClosed = true;
    for (const batch of [...this.#pending.batches])
      this.#pending.fail(batch, stopped(batch.failedOutcome));
    this.#passTimer.cancel();
    this.background?.close();
    // The application may keep a closed client, which must not keep ring buffers or pooled buffers
    // alive.
    this.#responses.releaseResponse();
    this.pool.clear();
    this.#wait.end();
  }

  /** Handles the events that `Sender` reported while sending. */
  #handleReports(reports: readonly SenderReport[]): void {
    if (reports.length === 0) return;
    for (const report of reports) {
      if (report.kind === 'registering') this.#pending.addRegistration(report.batch);
      else if (report.kind === 'in-doubt') settleAhead(this.#claims, report.batch);
      else this.#pending.fail(report.batch, report.reason);
    }
  }

  readonly #receive = (frame: Frame): void => {
    const nodeId = this.routing.idOf(frame.source);
    if (nodeId === undefined) return;
    if (frame.kind === clientFrame.leaderHint) {
      this.#handleLeaderHint(nodeId, frame);
    } else if (frame.kind === clientFrame.lockNews) {
      this.onLeaseUpdates?.(frame);
    } else if (frame.kind === clientFrame.watch || frame.kind === clientFrame.hold) {
      this.background?.receive(nodeId, frame);
    } else {
      this.#responses.receive(nodeId, frame);
    }
  };

  /** Handles a `leader-hint` frame, in which a node reports the current leader and term. */
  #handleLeaderHint(nodeId: NodeId, { bytes, start, end }: Frame): void {
    if (end - start < leaderHintBytes) return;
    const leader = bytes.readUInt32LE(start);
    const { hasHadLeader } = this.routing;
    if (this.routing.handleLeaderHint(nodeId, leader, bytes.readDoubleLE(start + 8))) {
      this.#sender.endBackOffs();
      if (hasHadLeader) this.#followLeader();
      this.onLeaderChange?.();
    }
    this.#handleDeadNodes();
  }

  /**
   * Resends pending batches after a leader change, because the nodes that received them may be
   * paused or partitioned.
   */
  #followLeader(): void {
    for (const batch of this.#pending.batches) {
      const isElsewhere = batch.state === 'sent' && batch.delivery.nodeId !== this.routing.leaderId;
      if (isElsewhere && batch.options.route.pin === undefined) this.#retry(batch, 'silent');
    }
  }

  /** Makes sure that a pass runs within the normal interval, unless the client is closed. */
  schedulePass(): void {
    if (!this.#isClosed) this.#passTimer.schedule();
  }

  readonly #pass = (): void => {
    // Process waiting responses first, so that calls do not time out just because this thread was
    // too busy to read them.
    this.turn();
    const doomed = this.#doomed;
    this.#doomed = [];
    for (const { batch, reason } of doomed) this.#pending.fail(batch, reason);
    const nowMs = this.clock.nowMs();
    const lost = this.#lostMajority();
    for (const batch of this.#pending.batches) {
      if (lost && needsMajority(batch, lost, this.routing)) {
        this.#pending.fail(batch, majorityLost(batch, lost, this.#isShared));
      } else {
        this.#inspect(batch, nowMs);
      }
    }
    this.background?.review();
    if (this.#pending.calls > 0 || this.background?.pollPendingChanges(nowMs)) {
      this.#wait.pass(this.#pending.batches, nowMs);
      this.#handleReports(this.#sender.pumpAll());
      if (this.#hasHost()) this.schedulePass();
      else if (!this.#isClosed) this.#passTimer.scheduleSlow(this.#pending.batches, nowMs);
      return;
    }
    this.#wait.end();
    // Only session registrations are left, and no caller is waiting for them.
    for (const batch of [...this.#pending.batches]) this.#pending.fail(batch, undefined);
  };

  #inspect(batch: Batch, nowMs: number): void {
    const { resendMs } = this.limits;
    const { sentBytes } = this.#sender.transmitter;
    if (nowMs >= batch.deadlineMs) {
      this.#pending.fail(batch, timedOut(batch, batch.outbox.lastFailure));
    } else if (this.#hasDied(batch)) {
      this.#handleNodeDeath(batch);
    } else if (isResendDue(batch, { resendMs, sentBytes, nowMs })) {
      this.#silences += 1;
      this.routing.suspect(batch.delivery.nodeId, nowMs);
      this.#sender.transmitter.abandon(batch);
      this.#retry(batch, 'silent');
    }
  }

  /**
   * Returns the permanent node failures if they leave no majority. With `retry`, failures that a
   * shared store may repair automatically are ignored, so that calls keep waiting.
   */
  #lostMajority(): readonly NodeFailure[] | undefined {
    const lost = this.#failures?.lostMajority();
    return lost && this.limits.retry && this.#isShared && mayRecover(lost) ? undefined : lost;
  }

  #nodesChanged(): void {
    this.#handleDeadNodes();
    this.background?.nodesChanged();
  }

  #handleDeadNodes(): void {
    for (const batch of this.#pending.batches)
      if (this.#hasDied(batch)) this.#handleNodeDeath(batch);
    this.background?.review();
  }

  #hasDied({ state, delivery }: Batch): boolean {
    const { nodeId, actor, incarnation } = delivery;
    if (state !== 'sent') return false;
    // Compare the actor too, because the id of a node that never voted may be reused for another
    // node.
    const { routing } = this;
    return routing.incarnation(nodeId) !== incarnation || routing.actorOf(nodeId) !== actor;
  }

  #handleNodeDeath(batch: Batch): void {
    this.routing.died(batch.delivery.nodeId);
    if (batch.options.route.pin === undefined) this.#retry(batch, 'died');
    else this.#pending.fail(batch, nodeDown(batch, batch.delivery.nodeId, this.routing));
  }

  /** Queues a batch to be sent again after its current attempt failed. */
  #retry(batch: Batch, reason: AttemptFailure['reason']): void {
    this.#sender.retry(batch, reason);
    this.schedulePass();
  }
}
