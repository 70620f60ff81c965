/**
 * The pending requests of a client, from the submission of a batch to its end.
 *
 * Everything happens in a turn (frames have come), at a submission, or in a pass: one timer, set
 * only while calls are pending, looks at deadlines, silence and deaths. So a process lives exactly
 * as long as its work, and a call costs no timer.
 *
 * A batch is settled once, by whichever comes first: the answer to any of its attempts, its
 * deadline, an abort, the end of the client. When and where it is sent is left to the `Sender`.
 */

import type { Frame } from '../../actor/mailbox/mailbox.js';
import { BudgetShare, type CallKind } from '../../api/call-budget.js';
import { OutstandingBytes } from '../../api/client-limits.js';
import { type Codec, codecs } from '../../api/codec.js';
import { stopped } from '../../api/refusal.js';
import { failureOf, outcomeSaidBy, type Settle } from '../../api/write-outcome.js';
import type { FailedOutcome } from '../../base/errors.js';
import { Prng } from '../../base/prng.js';
import { type Clock, systemClock, type Timer } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import { AnswerReader } from '../../protocol/answer.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { op } from '../../protocol/command.js';
import {
  clientFrame,
  leaderHintBytes,
  ownerName,
  partHeaderBytes,
  refusalBytes,
  refusalReason,
} from '../../protocol/frames.js';
import type { NodeId } from '../../raft/index.js';
import { presentRules } from '../../state-machine/settings.js';
import { type ClientBounds, clientBounds } from '../bounds.js';
import type { ClientCounters } from '../client.js';
import type { ClientActor } from '../client-actor.js';
import {
  majorityLost,
  mayHeal,
  namesFull,
  needsMajority,
  nodeDown,
  noSpace,
  refusedForGood,
  sessionExpired,
  timedOut,
} from '../failure.js';
import { type ResolvedClientOptions, resolveClientOptions } from '../options.js';
import type { FailureBoard, NodeFailure } from '../routing/failure-board.js';
import { Routing } from '../routing/routing.js';
import type { ClientSetup } from '../setup.js';
import { answerReads, answerRegistration, answerWrites } from './answers.js';
import type { Background } from './background.js';
import { type Batch, ClientRoute, Fragments, type LastWord } from './batch.js';
import { BatchPool } from './batch-pool.js';
import { refusalByHost } from './old-host.js';
import { isSilent } from './patience.js';
import { dropAnswered, hasRemainder } from './remainder.js';
import { Sender, type SenderReport } from './sender.js';
import { type ClaimSender, settleAhead, settleCall } from './settlement.js';
import { WaitSignal } from './wait-signal.js';

const passMs = 5;
/** The same while a shared store has no host. */
const dozeMsMax = 1_000;

export class Requests {
  readonly limits: ResolvedClientOptions;
  readonly bounds: ClientBounds;
  readonly clock: Clock;
  readonly pool: BatchPool;
  readonly routing: Routing;
  /** The route of calls without `node` and `once`. */
  readonly usualRoute: ClientRoute;
  /** See `PeerSetup.hostFormat`. */
  readonly hostFormat: () => number;
  /** Names the thread of this client for the leases and sessions that end with it. */
  readonly owner: string;
  /** The newest revision that an answer has named. */
  newestRevision = 0;
  /** Gets the body of each `lock-news` frame. The bytes are valid only during the call. */
  onLeaseUpdates: ((body: ByteRange) => void) | undefined;
  /** Called when a node has named a new leader, or a new term of the same leader. */
  onLeaderChange: (() => void) | undefined;
  background: Background | undefined;
  readonly #outstanding: Readonly<Record<CallKind, OutstandingBytes>>;
  readonly #actor: ClientActor;
  readonly #failures: FailureBoard | undefined;
  readonly #wait: WaitSignal;
  readonly #sender: Sender;
  readonly #unsettled = new Set<Batch>();
  readonly #claims: ClaimSender;
  #reader = new AnswerReader();
  readonly #codec: Codec;
  readonly #counts = { refusals: 0, silences: 0 };
  /**
   * Batches that no node could answer when they were made, and why. They fail in the next pass, not
   * at once: a caller that retries for ever must not block its thread.
   */
  #doomed: { readonly batch: Batch; readonly reason: unknown }[] = [];
  #pendingCalls = 0;
  #timer: Timer | undefined;
  #isDozing = false;
  readonly #hasHost: () => boolean;
  readonly #isShared: boolean;
  #isClosed = false;

  constructor(setup: ClientSetup) {
    const { actor, members, options, clock = systemClock, failures, peer, budget } = setup;
    const { bounds = clientBounds, run = '' } = setup;
    this.bounds = bounds;
    this.pool = new BatchPool(bounds);
    this.#hasHost = peer?.hasHost ?? (() => true);
    this.hostFormat = peer?.hostFormat ?? (() => presentRules);
    this.#isShared = peer !== undefined;
    this.limits = resolveClientOptions(options);
    const counter = (kind: CallKind): OutstandingBytes =>
      new OutstandingBytes(
        this.limits.outstandingBytesMax,
        budget && new BudgetShare(budget, kind),
      );
    this.#outstanding = { reads: counter('reads'), writes: counter('writes') };
    this.clock = clock;
    this.routing = new Routing(members, actor.space, (node) => actor.link(node) !== undefined);
    this.#codec = codecs[this.limits.codec];
    this.#actor = actor;
    this.#wait = new WaitSignal(actor);
    this.#failures = failures;
    const prng = new Prng(this.limits.seed).fork(actor.id);
    this.owner = peer?.owner ?? ownerName(run, actor.id, actor.space.incarnation(actor.id));
    const { routing, hostFormat, owner } = this;
    this.#sender = new Sender({ actor, routing, clock, prng, hostFormat, owner, bounds });
    this.usualRoute = this.addRoute(undefined);
    this.#claims = {
      routeOf: ({ options: { route } }) => {
        if (route.pin === undefined || this.routing.has(route.pin)) return route;
        // The number of a named write would mean another write in the usual session.
        const { name } = route.session;
        return name === '' ? this.usualRoute : this.addRoute(undefined, name);
      },
      timeoutMs: this.limits.requestTimeoutMs,
      nowMs: () => clock.nowMs(),
      dropAnswer: (batch) => this.#sender.dropAnswer(batch),
      submit: (claim, batch) => {
        this.#sender.shareSerials(claim, batch);
        this.#pendingCalls += 1;
        this.submit(claim);
      },
    };
  }

  get counters(): ClientCounters {
    const pendingCalls = this.#pendingCalls;
    const readers = this.background?.size ?? 0;
    return { ...this.#counts, ...this.#sender.counters, pendingCalls, readers };
  }

  /** Calls that are not settled, also those of a batch that is still open. */
  get pendingCalls(): number {
    return this.#pendingCalls;
  }

  /** Calls have joined an open batch or, if `count` is negative, were rejected there. */
  countCalls(count: number): void {
    this.#pendingCalls += count;
  }

  /** Reads are counted apart, so that a burst of writes does not make them fail. */
  outstandingOf({ isRead }: { readonly isRead: boolean }): OutstandingBytes {
    return isRead ? this.#outstanding.reads : this.#outstanding.writes;
  }

  /** Adds a route to one node, or to the leader. */
  addRoute(pin: NodeId | undefined, sessionName?: string): ClientRoute {
    const route = new ClientRoute(pin, this.limits.serialWindowMax, sessionName);
    this.#sender.addRoute(route);
    return route;
  }

  /** Takes over a sealed batch and sends it as soon as it may go. */
  submit(batch: Batch): void {
    const { signal } = batch.options;
    this.#unsettled.add(batch);
    batch.countedBytes = batch.byteLength;
    batch.countedHeapBytes = batch.heapBytes;
    this.outstandingOf(batch.options).count(batch.countedBytes, batch.countedHeapBytes);
    if (this.#isClosed || signal?.aborted) {
      this.#fail(batch, this.#isClosed ? stopped('rejected') : signal?.reason);
      return;
    }
    const refusal = refusalByHost(batch, this.hostFormat());
    if (refusal !== undefined) {
      this.#fail(batch, refusal, 'rejected');
      return;
    }
    if (signal) batch.abortListener = onAbort(signal, () => this.#fail(batch, signal.reason));
    this.passSoon();
    const lost = this.#lostMajority();
    if (lost && needsMajority(batch, lost, this.routing)) {
      this.#doomed.push({ batch, reason: majorityLost(batch, lost, this.#isShared) });
      return;
    }
    this.#actOn(this.#sender.send(batch));
  }

  /** Reads the frames that have arrived, and sends what may go now; true if a frame had arrived. */
  turn(): boolean {
    const { mailbox } = this.#actor;
    if (this.routing.noticeChanges()) this.#nodesChanged();
    const frames = mailbox.drain(this.#receive);
    mailbox.release();
    this.#actOn(this.#sender.pumpAll());
    return frames > 0;
  }

  /** A node has died, or another one leads: the requests of a dead node are repeated at once. */
  lookForDeaths(): void {
    if (this.#isDozing) this.passSoon();
    this.#findDeaths();
    this.#actOn(this.#sender.pumpAll());
  }

  /** Rejects everything that is under way with `RAFT_STOPPED`. */
  close(): void {
    this.#isClosed = true;
    for (const batch of [...this.#unsettled]) this.#fail(batch, stopped(batch.failedOutcome));
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.background?.close();
    // The program may keep a closed client, which must not keep rings or buffers.
    this.#reader = new AnswerReader();
    this.pool.clear();
    this.#wait.end();
  }

  /** Acts on what happened while batches were sent. */
  #actOn(reports: readonly SenderReport[]): void {
    if (reports.length === 0) return;
    for (const report of reports) {
      if (report.kind === 'registering') this.#unsettled.add(report.batch);
      else if (report.kind === 'in-doubt') settleAhead(this.#claims, report.batch);
      else this.#fail(report.batch, report.reason);
    }
  }

  readonly #receive = (frame: Frame): void => {
    const nodeId = this.routing.idOf(frame.source);
    if (nodeId === undefined) return;
    if (frame.kind === clientFrame.leaderHint) {
      this.#hinted(nodeId, frame);
      return;
    }
    if (frame.kind === clientFrame.lockNews) {
      this.onLeaseUpdates?.(frame);
      return;
    }
    if (frame.kind === clientFrame.watch || frame.kind === clientFrame.hold) {
      this.background?.receive(nodeId, frame);
      return;
    }
    const batch = this.#sender.batchOf(frame.correlationId);
    if (batch === undefined) return;
    this.routing.recordContact(nodeId);
    try {
      if (frame.kind === clientFrame.writeReply) this.#answered(batch, frame);
      else if (frame.kind === clientFrame.partOfReply) this.#answeredInPart(batch, frame);
      else if (frame.kind === clientFrame.writePending) this.#sender.postponeResend(batch);
      else if (frame.kind === clientFrame.refusal) this.#refused(batch, nodeId, frame);
    } catch (error) {
      // A malformed answer fails its batch, not the client.
      this.#fail(batch, refusedForGood(batch, 'malformed', error));
    }
  };

  /** A reader keeps its last answer alive, so a long answer gets one of its own. */
  #answered(batch: Batch, answer: ByteRange, reader: AnswerReader = this.#reader): void {
    reader.reset(answer);
    this.newestRevision = Math.max(this.newestRevision, reader.revision);
    // A claim gets the answer of the batch that it asks about.
    if (reader.isDeferral && batch.codes[0] !== op.claim) {
      this.#sender.deferred(batch);
      return;
    }
    this.#sender.accepted(batch, reader.byteLength);
    if (batch.registers) {
      this.#registered(batch, answerRegistration(batch, reader));
    } else if (batch.options.isRead) {
      answerReads(batch, reader, this.#codec);
    } else if (!answerWrites(batch, reader)) {
      if (!this.#sender.expired(batch)) this.#fail(batch, sessionExpired(batch));
      return;
    }
    if (hasRemainder(batch, reader.count)) {
      this.#pendingCalls -= dropAnswered(batch, reader.count);
      if (batch.options.isRead) this.#sender.sendRemainder(batch);
      else this.#sender.deferred(batch);
      return;
    }
    this.#retire(batch);
    batch.dropCalls();
  }

  #registered(registration: Batch, clientId: number): void {
    this.#sender.registered(registration, clientId);
    if (clientId !== 0) return;
    const reason = namesFull();
    for (const batch of this.#sender.takeWaiting(registration.options.route)) {
      // The nodes have never heard of its name.
      this.#fail(batch, reason, batch.delivery.doubts.outcome);
    }
  }

  #answeredInPart(batch: Batch, { bytes, start, end, correlationId }: Frame): void {
    if (end - start < partHeaderBytes) return;
    const offset = bytes.readUInt32LE(start);
    const total = bytes.readUInt32LE(start + 4);
    const partStart = start + partHeaderBytes;
    if (offset === 0 && end - partStart >= total) {
      this.#answered(batch, { bytes, start: partStart, end });
      return;
    }
    if (batch.fragments?.requestId !== correlationId) {
      if (batch.fragments?.requestId === batch.delivery.requestId) return;
      batch.fragments = new Fragments(correlationId, total);
    }
    this.#sender.answeredInPart(batch, total);
    if (!batch.fragments.add(bytes.subarray(partStart, end), offset)) return;
    this.#answered(
      batch,
      { bytes: batch.fragments.bytes, start: 0, end: total },
      new AnswerReader(),
    );
  }

  #refused(batch: Batch, nodeId: NodeId, { bytes, start, end, correlationId }: Frame): void {
    if (end - start < refusalBytes) return;
    const reason = refusalReason(bytes.readUInt32LE(start));
    const isCurrent = correlationId === batch.delivery.requestId && batch.delivery.isSent;
    this.#counts.refusals += 1;
    this.#sender.refused(batch, correlationId, reason);
    if (reason === 'malformed' || reason === 'wrong-machine' || reason === 'answer-too-large') {
      this.#fail(batch, refusedForGood(batch, reason));
      return;
    }
    if (reason === 'stopping') this.routing.suspect(nodeId, this.clock.nowMs());
    const hasOther = this.routing.refused(nodeId, bytes.readUInt32LE(start + 4));
    // A refusal of an earlier attempt says nothing about the current one.
    if (!isCurrent) return;
    if (reason === 'disk-full' || reason === 'memory-full') {
      this.#fail(batch, noSpace(batch, reason));
      return;
    }
    if (reason === 'out-of-order') this.#sender.repeatBefore(batch);
    this.#sender.backOff(batch, { hasOther });
    this.#repeat(batch, reason);
  }

  #hinted(nodeId: NodeId, { bytes, start, end }: Frame): void {
    if (end - start < leaderHintBytes) return;
    const leader = bytes.readUInt32LE(start);
    const { hasHadLeader } = this.routing;
    if (this.routing.hint(nodeId, leader, bytes.readDoubleLE(start + 8))) {
      this.#sender.endBackOffs();
      if (hasHadLeader) this.#followLeader();
      this.onLeaderChange?.();
    }
    this.#findDeaths();
  }

  /** Another node leads now. Those that have requests may be paused or cut off. */
  #followLeader(): void {
    for (const batch of this.#unsettled) {
      const { isSent, nodeId } = batch.delivery;
      const isElsewhere = isSent && nodeId !== this.routing.leaderId;
      if (isElsewhere && batch.options.route.pin === undefined) this.#repeat(batch, 'silent');
    }
  }

  passSoon(): void {
    if ((this.#timer !== undefined && !this.#isDozing) || this.#isClosed) return;
    this.#timer?.[Symbol.dispose]();
    this.#isDozing = false;
    this.#wait.begin(this.clock.nowMs());
    this.#timer = this.clock.setTimer(passMs, this.#pass);
  }

  /** Without a host, only a deadline can pass. A new call, or the next host, ends the pause. */
  #doze(nowMs: number): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    let untilMs = nowMs + dozeMsMax;
    for (const { deadlineMs } of this.#unsettled) untilMs = Math.min(untilMs, deadlineMs);
    this.#isDozing = true;
    this.#timer = this.clock.setTimer(Math.max(passMs, untilMs - nowMs), this.#pass);
  }

  readonly #pass = (): void => {
    this.#timer = undefined;
    this.#isDozing = false;
    // Answers that have arrived count, even if this thread was too busy to read them until now.
    this.turn();
    const doomed = this.#doomed;
    this.#doomed = [];
    for (const { batch, reason } of doomed) this.#fail(batch, reason);
    const nowMs = this.clock.nowMs();
    const lost = this.#lostMajority();
    for (const batch of this.#unsettled) {
      if (lost && needsMajority(batch, lost, this.routing)) {
        this.#fail(batch, majorityLost(batch, lost, this.#isShared));
      } else {
        this.#inspect(batch, nowMs);
      }
    }
    this.background?.review();
    if (this.#pendingCalls > 0 || this.background?.pursue(nowMs)) {
      this.#wait.pass(this.#unsettled, nowMs);
      this.#actOn(this.#sender.pumpAll());
      if (this.#hasHost()) this.passSoon();
      else this.#doze(nowMs);
      return;
    }
    this.#wait.end();
    // Only registrations are left, and no caller waits for them.
    for (const batch of [...this.#unsettled]) this.#fail(batch, undefined);
  };

  #inspect(batch: Batch, nowMs: number): void {
    const [{ resendMs }, { sentBytes }] = [this.limits, this.#sender];
    if (nowMs >= batch.deadlineMs) {
      this.#fail(batch, timedOut(batch, batch.outbox.lastWord));
    } else if (this.#hasDied(batch)) {
      this.#lost(batch);
    } else if (isSilent(batch, { resendMs, sentBytes, nowMs })) {
      this.#counts.silences += 1;
      this.routing.suspect(batch.delivery.nodeId, nowMs);
      this.#repeat(batch, 'silent');
    }
  }

  /** With `retry`, calls wait while a shared store heals itself. */
  #lostMajority(): readonly NodeFailure[] | undefined {
    const lost = this.#failures?.lostMajority();
    return lost && this.limits.retry && this.#isShared && mayHeal(lost) ? undefined : lost;
  }

  #nodesChanged(): void {
    this.#findDeaths();
    this.background?.nodesChanged();
  }

  #findDeaths(): void {
    for (const batch of this.#unsettled) if (this.#hasDied(batch)) this.#lost(batch);
    this.background?.review();
  }

  #hasDied({ delivery }: Batch): boolean {
    const { isSent, nodeId, actor, incarnation } = delivery;
    if (!isSent) return false;
    // The name of a node that never voted may be given to another one.
    const { routing } = this;
    return routing.incarnation(nodeId) !== incarnation || routing.actorOf(nodeId) !== actor;
  }

  #lost(batch: Batch): void {
    this.routing.died(batch.delivery.nodeId);
    if (batch.options.route.pin === undefined) this.#repeat(batch, 'died');
    else this.#fail(batch, nodeDown(batch, batch.delivery.nodeId, this.routing));
  }

  #repeat(batch: Batch, reason: LastWord['reason']): void {
    this.#sender.repeat(batch, reason);
    this.passSoon();
  }

  /** Every batch that gets no answer ends here, so that no reason can claim its own outcome. */
  #fail(batch: Batch, reason: unknown, outcome: FailedOutcome = batch.failedOutcome): void {
    if (batch.isSettled) return;
    if (batch.delivery.attempts > 0) this.#wait.giveUp();
    this.#retire(batch);
    // Only an error of balsa has `settle`.
    if (outcome === 'unknown' && outcomeSaidBy(reason) !== undefined)
      this.#sender.keepAnswer(batch);
    for (const [at, reject] of batch.rejects.entries()) {
      const settle: Settle = () => settleCall(this.#claims, batch, at);
      reject(batch.options.isRead ? reason : failureOf(reason, outcome, settle));
    }
    batch.dropCalls();
  }

  #retire(batch: Batch): void {
    batch.isSettled = true;
    this.#unsettled.delete(batch);
    this.#sender.forget(batch);
    this.#pendingCalls -= batch.codes.length;
    this.outstandingOf(batch.options).count(-batch.countedBytes, -batch.countedHeapBytes);
    batch.abortListener?.[Symbol.dispose]();
    this.pool.give(batch.memory);
    batch.dropBytes();
  }
}
