/**
 * Applies committed log entries to the store's state machine.
 *
 * An entry holds one or more batches, and a batch holds the commands that one client sent together.
 * A batch is applied exactly once, however often it appears in the log: the client's session caches
 * the response, and a retry gets that response again (dissertation §6.3).
 *
 *     batch ──> expiry ──> session: seen before? ──no──> commands ──> response, cached for retries
 *                                      └──yes──> the cached response, or "no longer cached"
 *
 * An entry that changes many keys pauses when the work budget runs out, and resumes in a later
 * iteration of the node's loop (`work.ts`).
 *
 * If a session caches too many response bytes, all or part of its next batch is _deferred_: it is
 * not applied, and the client sends it again later (`sessions/response-limits.ts`).
 */
import { bugError } from '../base/errors.ts';
import { BatchReader } from '../protocol/batch-reader.ts';
import { type ByteRange, copyOf } from '../protocol/bytes.ts';
import { op } from '../protocol/command.ts';
import { submitRules } from '../protocol/custom-machine.ts';
import { type Outcome, outcome } from '../protocol/outcome.ts';
import { ResponseWriter } from '../protocol/response.ts';
import { beginFormat2Term } from './commands/clock-commands.ts';
import { applyCommand } from './commands/dispatch.ts';
import { hasLongResult } from './commands/machine-command.ts';
import { applyPlainSet } from './commands/plain-set.ts';
import { trackReserve } from './commands/reserve.ts';
import { expire, nextExpiryMs } from './expiry.ts';
import type { Publisher } from './publisher.ts';
import { capacityFor, isResponseLong, ResponseMeter } from './sessions/deferral.ts';
import { settlingRules } from './sessions/deferral-markers.ts';
import { RecentCauses } from './sessions/recent-causes.ts';
import type { Session } from './sessions/session.ts';
import { currentRules } from './settings.ts';
import type { State } from './state.ts';
import type { Work } from './work.ts';

/** Operations that the cluster logs for its own use. They do not count as client commands. */
const internalOps: readonly number[] = [op.clock, op.limit, op.skip, op.deferral];

/** The position of an entry in the Raft log. */
export interface EntryPosition {
  readonly index: number;
  readonly term: number;
}

/** The entry that is being applied, and the progress of its current batch. */
interface OpenEntry extends EntryPosition {
  readonly onResponse: ((response: Uint8Array) => void) | undefined;
  commands: number;
  /**
   * What comes next for the batch: read its header (`next`), look it up in its session (`open`),
   * apply its `commands`, or deliver its response (`respond`).
   */
  stage: 'next' | 'open' | 'commands' | 'respond';
  session: Session | undefined;
  /**
   * Measures the response, to stop the batch early. Set only if there is little space for the
   * response, or if it is long or may contain long results.
   */
  meter: ResponseMeter | undefined;
  /**
   * When to record a deferral marker, which tells a replay without the custom state machines' code
   * how much of the batch was applied. See `DeferralMarkers`.
   */
  markerPolicy: 'never' | 'if-deferred' | 'always';
  /** The store's revision before the batch. */
  revision: number;
  response: Uint8Array | undefined;
  /** Paused work that must finish before `stage` continues. */
  work: Work | undefined;
}

/** Applies one entry at a time, taking each of its batches through the stages of `OpenEntry`. */
export class EntryApplier {
  /** The number of commands in the last entry that were parts of a commit (an atomic group). */
  commitPartCount = 0;
  /** The encoded errors that custom state machines threw in the batch being responded to. */
  causes: readonly Buffer[] | undefined;
  readonly #recentCauses = new RecentCauses();
  readonly #state: State;
  readonly #publisher: Publisher;
  readonly #replayFormat: number | undefined;
  readonly #reader = new BatchReader();
  readonly #response = new ResponseWriter();
  /** The index of the newest entry applied since startup or the last `reset`. */
  #lastApplied = 0;
  /** The partly applied entry, if one has paused. */
  #paused: OpenEntry | undefined;

  /**
   * `replayFormat` is the lowest data format (version of the command set) by which entries are
   * read. See `StateMachineOptions.replayFormat`.
   */
  constructor(state: State, publisher: Publisher, replayFormat: number | undefined) {
    this.#state = state;
    this.#publisher = publisher;
    this.#replayFormat = replayFormat;
  }

  get isBusy(): boolean {
    return this.#paused !== undefined;
  }

  /** Discards any paused entry. Called when a snapshot has replaced the state. */
  reset(): void {
    this.#paused = undefined;
    this.#lastApplied = 0;
  }

  /** See `StateMachine.apply`. */
  apply(
    payload: ByteRange,
    { index, term }: EntryPosition,
    onResponse?: (response: Uint8Array) => void,
  ): number {
    if (!(index > this.#lastApplied && Number.isSafeInteger(index))) {
      const message =
        `Cannot apply log entry ${index}: its index must be an integer ` +
        `greater than the last applied index, ${this.#lastApplied}.`;
      throw bugError(message);
    }
    this.#reader.reset(payload);
    // Prefetching parses every command, so a malformed payload throws before it has any effect.
    this.#state.contents.records.prefetch(this.#reader);
    this.#lastApplied = index;
    this.commitPartCount = 0;
    this.#reader.reset(payload);
    const entry: OpenEntry = {
      index,
      term,
      onResponse,
      commands: 0,
      stage: 'next',
      session: undefined,
      meter: undefined,
      markerPolicy: 'never',
      revision: 0,
      response: undefined,
      work: undefined,
    };
    if (this.#proceed(entry)) return entry.commands;
    this.#reader.detach();
    this.#paused = entry;
    return 0;
  }

  /** See `StateMachine.resume`. */
  resume(): number {
    const entry = this.#paused;
    if (entry === undefined || !this.#proceed(entry)) return 0;
    this.#paused = undefined;
    return entry.commands;
  }

  /**
   * Continues to apply the entry. Returns true when it is done, and false if it has to pause. This
   * is a hand-written loop because a generator would slow down single writes.
   */
  #proceed(entry: OpenEntry): boolean {
    for (;;) {
      if (entry.work !== undefined && !entry.work.next().done) return false;
      entry.work = undefined;
      if (entry.stage === 'next') {
        if (!this.#reader.nextBatch()) break;
        entry.work = this.#beginBatch(entry);
      } else if (entry.stage === 'open') {
        entry.work = this.#openBatch(entry);
      } else if (entry.stage === 'commands') {
        entry.work = this.#applyCommands(entry) ?? this.#endBatch(entry);
      } else {
        entry.stage = 'next';
        entry.onResponse?.(entry.response as Uint8Array);
      }
    }
    this.#state.sessions.sweep(entry.index, this.#state.time.sessionMs);
    return true;
  }

  /** Advances the store's clock to the batch's timestamp, and expires whatever is due by then. */
  #beginBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const state = this.#state;
    const { time } = state;
    entry.stage = 'open';
    state.hasRejectedAsFull = false;
    state.hasLostLock = false;
    entry.commands += batch.count;
    batch.format = Math.max(state.settings.rules ?? 0, this.#replayFormat ?? 0) || currentRules;
    trackReserve(state, batch);
    time.advance(batch.timeMs);
    const isFormat2Term = entry.term > state.term && time.run === undefined;
    state.term = entry.term;
    if (isFormat2Term) return beginFormat2Term(state);
    return nextExpiryMs(state.contents) <= time.nowMs ? expire(state) : undefined;
  }

  /**
   * Looks the batch up in its session. A retry gets the cached response and skips its commands. For
   * a new batch, this prepares the response and decides how large it may become.
   */
  #openBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const { clientId } = batch;
    const { sessions, time, contents, machines } = this.#state;
    const wasDeferred = machines.size > 0 && sessions.isDeferred(clientId);
    entry.session = clientId === 0 ? undefined : sessions.open(clientId, batch, time.sessionMs);
    entry.response = clientId === 0 ? undefined : this.#earlierResponse(entry.session, entry.index);
    entry.stage = entry.response === undefined ? 'commands' : 'respond';
    this.causes = entry.response && this.#recentCauses.recall(batch);
    if (entry.response !== undefined) return this.#publisher.publish();
    entry.revision = contents.records.revision;
    const capacity = entry.session ? capacityFor(entry.session, batch, this.#state) : Infinity;
    entry.meter =
      capacity < Infinity ? new ResponseMeter(this.#state, this.#response, capacity) : undefined;
    // A batch that waits behind a deferred one needs no marker: every node can work that out.
    if (machines.size === 0 || entry.session?.isDeferred !== false) entry.markerPolicy = 'never';
    else {
      const isAlways = wasDeferred && batch.format >= submitRules && batch.format < settlingRules;
      entry.markerPolicy = isAlways ? 'always' : 'if-deferred';
      this.#followMarker(entry);
    }
    this.#response.begin();
    return undefined;
  }

  /**
   * Makes a node with a placeholder state machine, which produces no results, stop the batch where
   * the real state machine stopped it, according to the deferral marker in the log.
   */
  #followMarker(entry: OpenEntry): void {
    const { deferrals, machines } = this.#state;
    const applied = deferrals.appliedOf(entry.index, this.#reader);
    const isPlaceholder = machines.values().some((host) => host.isPlaceholder);
    if (isPlaceholder && entry.session?.name === '')
      deferrals.checkWithoutCode(this.#reader, entry, {
        needsMarker: entry.markerPolicy === 'always',
      });
    if (applied === undefined) return;
    entry.meter = new ResponseMeter(this.#state, this.#response, Infinity);
    entry.meter.countMax = applied;
  }

  /** Finishes the response, caches it in the session, and publishes the changes to readers. */
  #endBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const { firstSerial, count } = batch;
    const { session, meter } = entry;
    this.#state.receipts?.endBatch(this.#state, entry);
    meter?.dropExcess();
    const applied = meter ? this.#response.count : count;
    if (meter && applied === 0) this.#response.push(outcome.deferred);
    const { identity } = batch;
    if (identity) this.#response.addIdentity(identity);
    const response = copyOf(this.#response.finish(entry.index, entry.revision));
    this.causes = this.#response.causes;
    if (session && this.causes) this.#recentCauses.keep(batch, this.causes);
    // An empty batch has no serial number under which to cache its response. A write that lost its
    // lock leaves the application's serial number free for a retry under another lock. Its own
    // duplicates fail in the same way, because a fencing token is never granted again.
    const usesSerial = count > 0 && !(identity && this.#state.hasLostLock);
    if (session && usesSerial) this.#state.sessions.keep(session, firstSerial, response);
    if (session && applied > 0 && applied < count) this.#deferRest(session, applied, entry.index);
    if (session && entry.markerPolicy !== 'never') this.#recordMarker(entry, session, applied);
    if (count === 1 && internalOps.includes(batch.op)) entry.commands -= 1;
    entry.response = response;
    entry.stage = 'respond';
    return this.#publisher.publish();
  }

  #recordMarker(entry: OpenEntry, { name, byteLength }: Session, applied: number): void {
    const [batch, { deferrals, sessions, bounds }] = [this.#reader, this.#state];
    const sizes = { ownBytes: byteLength, allBytes: sessions.allBytes };
    if (name === '') deferrals.checkCrowding(batch, entry, sizes, bounds);
    if (entry.markerPolicy === 'always' || applied < batch.count)
      deferrals.add(entry.index, batch, applied);
  }

  /**
   * Returns the response to a batch that must not be applied, because it is a retry or its session
   * has expired. Returns `undefined` for a new batch.
   */
  #earlierResponse(session: Session | undefined, index: number): Uint8Array | undefined {
    const batch = this.#reader;
    if (session === undefined) return this.#reject(batch, index, outcome.sessionExpired);
    if (batch.firstSerial >= session.floor) return session.cachedResponse(batch.firstSerial);
    return this.#reject(batch, index, outcome.respondedLongAgo);
  }

  /**
   * Records the unapplied rest of the batch as deferred in its session, so that no later batch can
   * overtake it.
   */
  #deferRest(session: Session, applied: number, index: number): void {
    const deferral = this.#reject({ count: 1 }, index, outcome.deferred);
    this.#state.sessions.keep(session, this.#reader.firstSerial + applied, deferral);
  }

  /**
   * Executes commands until the batch ends or stops early, and then returns `undefined`. If it
   * reaches work that may pause, or runs out of budget, it returns the work to finish first.
   */
  #applyCommands(entry: OpenEntry): Work | undefined {
    const { index, session } = entry;
    const batch = this.#reader;
    const response = this.#response;
    const state = this.#state;
    while (batch.nextCommand()) {
      if (isResponseLong(response, batch, session)) {
        entry.meter ??= new ResponseMeter(state, response, Infinity);
        break;
      }
      if (hasLongResult(batch) && session?.name === '') {
        entry.meter ??= new ResponseMeter(
          state,
          response,
          state.bounds.sessionBytes - session.byteLength,
        );
      }
      if (entry.meter !== undefined && !entry.meter.admits(batch)) break;
      if (applyPlainSet(state.contents, batch)) {
        response.push(outcome.ok);
      } else {
        if (batch.op === op.atomic) this.commitPartCount += batch.partCount;
        const work = applyCommand(state, batch, index, response);
        if (work) return work;
      }
      if (state.budget.spend()) return pause();
    }
    return undefined;
  }

  /** Builds the response to a batch that is not applied: the outcome `code` for each command. */
  #reject({ count }: Pick<BatchReader, 'count'>, index: number, code: Outcome): Uint8Array {
    this.#response.begin();
    for (let left = count; left > 0; left -= 1) this.#response.push(code);
    return copyOf(this.#response.finish(index, this.#state.contents.records.revision));
  }
}

function* pause(): Work {
  yield;
}
