/**
 * The network model behind balsa's fault injection. It decides what happens to each frame
 * and when the frame arrives.
 *
 * Frames travel on links, and a link is one direction between two endpoints. There are two kinds of
 * fault. A rule (`rule.ts`) drops, delays, duplicates, reorders, corrupts, throttles or holds the
 * frames that it matches. A partition (`partition.ts`) cuts a set of links. `link-table.ts` tracks
 * which faults apply to each link, `rule-evaluation.ts` evaluates the rules for a frame, and
 * `pending.ts` queues the frame until it is due.
 *
 *     submit(frame, now) --> rules, partitions --+--> scheduled --> due(now) --> the destination
 *                                                +--> held      --> released, or dropped
 *                                                +--> dropped (and counted)
 *
 * A `Network` is pure and deterministic, with no timer, thread or clock. The caller supplies the
 * current time, passes frames in with `submit`, and collects the ones that have arrived with `due`.
 * The router of a running cluster (`live/router.ts`) drives it with the real clock, and the
 * simulator with a virtual one. The same seed, calls and frames at the same times produce the same
 * deliveries.
 *
 * Frames on a link arrive in the order in which they were submitted, with three exceptions: a
 * `reorder` rule exempts frames from this order, other frames overtake a held one, and control
 * frames (such as heartbeats and votes) overtake data that is queued by a `throttle` rule.
 *
 * A fault is healed by disposing its handle. Disposing a rule cancels the delays that it added to
 * frames in flight, and releases the frames that it holds. Released frames are delivered, no
 * earlier than their remaining delays allow; `release({ deliver: false })` drops them instead. A
 * rule applies only to frames submitted after it was installed, whereas a partition also drops or
 * holds frames that are already in flight.
 */

import { invalidValue } from '../base/options/options.ts';
import { forkSeed, type Key, seedHashOf } from '../base/prng.ts';
import { covers, type Participants } from './coverage.ts';
import { type ActivePartition, isDelivered, type ReleaseOptions } from './installed.ts';
import { type CheckedFault, Installer } from './installer.ts';
import {
  type Arrival,
  addCounters,
  countDrop,
  createCounters,
  type DropReason,
  type Link,
  type NetworkFrame,
  type TrafficCounters,
} from './link.ts';
import { type LinkState, LinkTable, type TableState } from './link-table.ts';
import { type PendingFrame, PendingQueue, type QueueLimits } from './pending.ts';
import {
  type ActingRule,
  actingRulesOf,
  activate,
  copiesOf,
  hasJustStartedOrStopped,
  isBlocking,
  isLostBy,
  retire,
  type Treatment,
  treatmentOf,
} from './rule-evaluation.ts';

/** Options for creating a `Network`. */
export interface NetworkOptions<T = unknown> extends QueueLimits {
  /** The ids of the nodes, in order. */
  readonly nodes: readonly string[];
  /** Ids of the clients. Default: none. */
  readonly clients?: readonly string[];
  /** Seeds all random choices of the rules: a safe integer or any string. */
  readonly seed: number | string;
  /**
   * Called at the end of each call that changed rules, partitions or endpoints, or that discarded
   * frames. Also called when a rule gets past its `skip` or reaches its `limit`. After such a
   * change, different links may be clean (see `isClean`) and more frames may be due. Default: no
   * call.
   */
  readonly onChange?: () => void;
  /**
   * Called for each frame or copy at the moment it is dropped. The callback must not call back into
   * the network. Default: no call.
   */
  readonly onDrop?: (frame: NetworkFrame<T>, isCopy: boolean, reason: DropReason) => void;
}

/**
 * The complete state of a network, as returned by `save`. It is structured-cloneable unless a rule
 * or a frame has a function as its `content`.
 */
export interface NetworkState<T> {
  readonly table: TableState;
  readonly frames: readonly PendingFrame<T>[];
  /** Running totals, which provide fault ids, rule seeds and frame sequence numbers. */
  readonly counts: { faults: number; rules: number; frames: number };
  readonly nowMs: number;
}

/** The network of one cluster. `T` is the payload type of its frames. */
export class Network<T> extends Installer {
  readonly #links = new LinkTable();
  readonly #pending: PendingQueue<T>;
  readonly #rulesKey: Key;
  readonly #onChange: () => void;
  readonly #onDrop: (frame: NetworkFrame<T>, isCopy: boolean, reason: DropReason) => void;
  #counts = { faults: 0, rules: 0, frames: 0 };
  #nowMs = Number.NEGATIVE_INFINITY;

  /** Throws `RAFT_INVALID_OPTION` for a duplicate id. */
  constructor(options: NetworkOptions<T>) {
    super();
    this.#rulesKey = seedHashOf(forkSeed(seedHashOf(options.seed), 'rules'));
    this.#onChange = options.onChange ?? (() => {});
    this.#onDrop = options.onDrop ?? (() => {});
    this.#pending = new PendingQueue(options);
    for (const id of options.nodes) this.#links.addEnd(id, 'nodes');
    for (const id of options.clients ?? []) this.#links.addEnd(id, 'clients');
  }

  /**
   * Accepts a frame at `nowMs` and decides what happens to it. Time never goes backwards: an
   * earlier `nowMs` is treated as the latest time seen. A frame from or to an unknown endpoint is
   * dropped.
   *
   * Returns the time at which the frame will arrive if no fault is added or removed before then, or
   * `undefined` if the frame is lost or held.
   */
  submit(frame: NetworkFrame<T>, nowMs: number): number | undefined {
    this.#advance(nowMs);
    if (!(frame.byteLength >= 0)) {
      throw invalidValue('frame.byteLength', frame.byteLength, 'a non-negative number');
    }
    const link = this.#links.of(frame.source, frame.destination);
    if (link === undefined) {
      const { retired } = this.#links.state;
      retired.submitted += 1;
      this.#drop({ link: { counters: retired }, frame, isCopy: false }, 'discard');
      return undefined;
    }
    const actingRules = actingRulesOf(frame, link.rules);
    link.counters.submitted += 1;
    const arrivesMs = this.#evaluateRules(link, frame, actingRules);
    if (actingRules.some(({ rule }) => hasJustStartedOrStopped(rule))) this.#changed();
    return arrivesMs;
  }

  /** Removes and returns the frames that have arrived by `nowMs`, in order of arrival. */
  due(nowMs: number): Arrival<T>[] {
    this.#advance(nowMs);
    const deliveries: Arrival<T>[] = [];
    for (;;) {
      const frame = this.#pending.takeDue(this.#nowMs);
      if (frame === undefined) return deliveries;
      frame.link.counters.delivered += 1;
      deliveries.push(frame);
    }
  }

  /** The latest time that was passed to `submit` or `due`. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** When to call `due` next, possibly in the past, or `undefined` if no frame is scheduled. */
  nextDueMs(): number | undefined {
    return this.#pending.nextDueMs;
  }

  add(fault: CheckedFault): number {
    const { rules, partitions } = this.#links.state;
    this.#counts.faults += 1;
    const id = this.#counts.faults;
    if ('effect' in fault) {
      this.#counts.rules += 1;
      rules.set(id, activate(fault, this.#counts.rules, this.#rulesKey));
    } else {
      const isCut = ({ link }: PendingFrame<T>): boolean => this.#cuts(fault, link);
      partitions.set(id, fault);
      if (fault.mode === 'drop') this.#dropAll(this.#pending.removeScheduled(isCut), 'partition');
      else this.#holdInFlight(isCut);
    }
    this.#changed();
    return id;
  }

  remove(id: number, { deliver }: { readonly deliver: boolean }): void {
    const { rules, partitions } = this.#links.state;
    const [rule, partition] = [rules.get(id), partitions.get(id)];
    rules.delete(id);
    partitions.delete(id);
    if (rule !== undefined) {
      retire(rule);
      this.#pending.cancelDelays(rule);
      this.#releaseHeld(({ heldBy }) => heldBy === rule, deliver);
    } else if (partition?.mode === 'hold') {
      this.#releaseHeld(
        ({ heldBy, link }) => heldBy === 'partition' && this.#cuts(partition, link),
        deliver,
      );
    }
    this.#changed();
  }

  protected has(id: number): boolean {
    return this.#links.state.rules.has(id) || this.#links.state.partitions.has(id);
  }

  protected get participants(): Participants {
    return this.#links.state;
  }

  /**
   * Returns the network's state without copying it. Another network with the same seed and queue
   * limits can `load` the state and continue from there.
   */
  save(): NetworkState<T> {
    return {
      table: this.#links.state,
      frames: this.#pending.all,
      counts: this.#counts,
      nowMs: this.#nowMs,
    };
  }

  /** Restores a state returned by `save`. Call it before the first frame is submitted. */
  load({ table, frames, counts, nowMs }: NetworkState<T>): void {
    this.#links.state = table;
    this.#pending.load(frames);
    this.#counts = counts;
    this.#nowMs = nowMs;
  }

  /**
   * Removes all rules and partitions. Held frames are delivered unless `options` say otherwise, and
   * delayed frames become due immediately, all in the order in which they were submitted.
   */
  heal(options?: ReleaseOptions): void {
    const deliver = isDelivered(options);
    for (const rule of this.#links.state.rules.values()) retire(rule);
    this.#links.state.rules.clear();
    this.#links.state.partitions.clear();
    this.#pending.cancelDelays('all');
    this.#releaseHeld(() => true, deliver);
    this.#changed();
  }

  /** The frames that are currently held, oldest first. */
  held(): Pick<Arrival<T>, 'frame' | 'submittedMs'>[] {
    return this.#pending.held.map(({ frame, submittedMs }) => ({ frame, submittedMs }));
  }

  /** How many frames of a link are scheduled, and how many are held. */
  pending(source: string, destination: string): { scheduled: number; held: number } {
    const { scheduled, held } = this.#links.of(source, destination) ?? { scheduled: 0, held: 0 };
    return { scheduled, held };
  }

  /** Whether a rule or a partition is installed. */
  get hasFaults(): boolean {
    return this.#links.state.rules.size + this.#links.state.partitions.size > 0;
  }

  /**
   * Whether frames on this link may bypass the network. That requires that no rule applies to the
   * link, no partition cuts it, and none of its frames are waiting here, because a bypassing frame
   * would overtake them. A rule that has reached its `limit` no longer applies.
   */
  isClean(source: string, destination: string): boolean {
    const link = this.#links.of(source, destination);
    if (link === undefined) return true;
    const isIdle = link.scheduled === 0 && link.held === 0;
    return isIdle && link.cut === undefined && link.rules.length === 0;
  }

  /** Whether this link is certain to let no frame through until a fault is removed. */
  isBlocked(source: string, destination: string): boolean {
    const link = this.#links.of(source, destination);
    if (link === undefined) return false;
    return link.cut !== undefined || link.rules.some(({ rule }) => isBlocking(rule));
  }

  /** Every link between two nodes, or between a node and a client. */
  links(): Iterable<Link> {
    return this.#links.all();
  }

  /** A copy of the counters of one link. */
  counters(source: string, destination: string): TrafficCounters {
    const sum = createCounters();
    const link = this.#links.of(source, destination);
    if (link !== undefined) addCounters(sum, link.counters);
    return sum;
  }

  /** The counters summed over all links, including the links of removed endpoints. */
  totals(): TrafficCounters {
    const sum = createCounters();
    addCounters(sum, this.#links.state.retired);
    for (const { counters } of this.#links.known()) addCounters(sum, counters);
    return sum;
  }

  /** Adds a node or a client. Throws `RAFT_INVALID_OPTION` if the id is taken. */
  addEnd(id: string, group: 'nodes' | 'clients'): void {
    this.#links.addEnd(id, group);
    this.#changed();
  }

  /**
   * Removes a node or a client, and drops all waiting frames from or to it. Ignores an unknown id.
   */
  removeEnd(id: string): void {
    this.discard(({ source, destination }) => source === id || destination === id);
    if (this.#links.removeEnd(id)) this.#changed();
  }

  /** Drops the waiting frames that match, such as those of a crashed node. Returns how many. */
  discard(isDiscarded: (frame: NetworkFrame<T>) => boolean): number {
    const matches = ({ frame }: PendingFrame<T>): boolean => isDiscarded(frame);
    const scheduled = this.#pending.removeScheduled(matches);
    const held = this.#pending.removeHeld(matches);
    this.#dropAll([...scheduled, ...held], 'discard');
    if (scheduled.length + held.length > 0) this.#changed();
    return scheduled.length + held.length;
  }

  #advance(nowMs: number): void {
    if (!Number.isFinite(nowMs))
      throw invalidValue('nowMs', nowMs, 'a finite number of milliseconds');
    if (nowMs > this.#nowMs) this.#nowMs = nowMs;
  }

  #evaluateRules(
    link: LinkState,
    frame: NetworkFrame<T>,
    actingRules: readonly ActingRule[],
  ): number | undefined {
    const isLost = isLostBy(actingRules);
    const copies = copiesOf(actingRules);
    if (link.cut === 'drop' || isLost) {
      this.#drop({ link, frame, isCopy: false }, link.cut === 'drop' ? 'partition' : 'loss');
      return undefined;
    }
    const arrivesMs = this.#schedule(
      link,
      frame,
      false,
      treatmentOf(frame, actingRules, this.#nowMs),
    );
    for (let copy = 1; copy <= copies; copy++) {
      link.counters.duplicated += 1;
      this.#schedule(link, frame, true, treatmentOf(frame, actingRules, this.#nowMs));
    }
    return arrivesMs;
  }

  /**
   * Queues a frame or a copy of it. Returns its arrival time, or `undefined` if held or dropped.
   */
  #schedule(
    link: LinkState,
    frame: NetworkFrame<T>,
    isCopy: boolean,
    treatment: Treatment,
  ): number | undefined {
    const { delays, isReordered, corruption } = treatment;
    const { counters } = link;
    const heldBy = link.cut === 'hold' ? 'partition' : treatment.heldBy;
    const pending: PendingFrame<T> = {
      frame,
      submittedMs: this.#nowMs,
      dueMs: this.#nowMs,
      isCopy,
      ...(corruption === undefined ? {} : { corruption }),
      link,
      sequence: this.#counts.frames++,
      isReordered,
      delays,
      heldBy,
    };
    if (treatment.isDropped || !this.#pending.enter(pending, this.#nowMs)) {
      this.#drop(pending, treatment.isDropped ? 'throttle' : 'overflow');
      return undefined;
    }
    if (isReordered) counters.reordered += 1;
    if (corruption !== undefined) counters.corrupted += 1;
    if (treatment.isThrottled) counters.throttled += 1;
    if (heldBy !== undefined) counters.held += 1;
    else if (pending.dueMs > this.#nowMs) counters.delayed += 1;
    else counters.passed += 1;
    return heldBy === undefined ? pending.dueMs : undefined;
  }

  #cuts({ between }: ActivePartition, link: Link): boolean {
    return covers(between, link, this.participants);
  }

  #releaseHeld(isReleased: (frame: PendingFrame<T>) => boolean, deliver: boolean): void {
    if (deliver) this.#pending.release(isReleased);
    else this.#dropAll(this.#pending.removeHeld(isReleased), 'discard');
  }

  /** Holds the in-flight frames on links that a new 'hold' partition cuts. */
  #holdInFlight(isCaught: (frame: PendingFrame<T>) => boolean): void {
    const { caught, refused } = this.#pending.holdScheduled(isCaught);
    for (const { link } of caught) link.counters.held += 1;
    this.#dropAll(refused, 'overflow');
  }

  #dropAll(frames: readonly PendingFrame<T>[], reason: DropReason): void {
    for (const frame of frames) this.#drop(frame, reason);
  }

  #drop({ link, frame, isCopy }: Dropped<T>, reason: DropReason): void {
    countDrop(link.counters, reason);
    this.#onDrop(frame, isCopy, reason);
  }

  #changed(): void {
    this.#links.invalidate();
    this.#onChange();
  }
}

interface Dropped<T> extends Pick<PendingFrame<T>, 'frame' | 'isCopy'> {
  readonly link: { readonly counters: TrafficCounters };
}
