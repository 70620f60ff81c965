/**
 * The network between nodes: what happens to each frame, and when it arrives.
 *
 * A `Network` is pure and deterministic. It has no timer, no thread and no clock: the caller says
 * what time it is, hands in frames with `submit`, and gets those that have arrived from `due`. The
 * live router drives it by the clock of the machine, the simulator by a virtual one. The same seed,
 * calls and frames at the same times give the same deliveries.
 *
 *     submit(frame, now) --> rules, partitions --+--> scheduled --> due(now) --> the destination
 *                                                +--> held      --> released, or dropped
 *                                                +--> dropped (and counted)
 *
 * Order: frames of one link arrive in the order in which they were submitted. There are two
 * exceptions: a `reorder` rule releases frames from this order, and other frames overtake a held
 * one.
 *
 * Healing is disposing. Disposing a rule ends the delays that it added to frames on their way, and
 * releases the frames that it holds. Released frames are delivered, no earlier than their delays
 * allow; `release({ deliver: false })` drops them instead. A rule acts only on frames that are
 * submitted after it was installed. A partition also drops, or holds, frames that are already on
 * their way.
 */

import { checkOption, checkOptions, invalidValue } from '../options/options.js';
import { Prng } from '../prng.js';
import {
  type ActivePartition,
  Handle,
  type Installed,
  isDelivered,
  type PartitionOptions,
  partitionOptions,
  type ReleaseOptions,
} from './installed.js';
import {
  type Arrival,
  addCounters,
  countDrop,
  createCounters,
  type DropReason,
  type Link,
  type NetworkFrame,
  type TrafficCounters,
} from './link.js';
import { type LinkState, LinkTable } from './link-table.js';
import { Pending, type PendingFrame, type QueueBounds } from './pending.js';
import {
  type CheckedRule,
  checkLink,
  checkRule,
  type LinkOptions,
  linksIn,
  type Rule,
} from './rule.js';
import {
  type ActingRule,
  type ActiveRule,
  actingRulesOf,
  activate,
  copiesOf,
  hasTurned,
  isBlocking,
  isLostBy,
  type Treatment,
  treatmentOf,
} from './verdict.js';

/** What a network is made of. */
export interface NetworkOptions<T = unknown> extends QueueBounds {
  /** Ids of the nodes, in their order. */
  readonly nodes: readonly string[];
  /** Ids of the clients. Default: none. */
  readonly clients?: readonly string[];
  /** Fixes every draw of every rule: a safe integer or any string. */
  readonly seed: number | string;
  /**
   * Called at the end of each call that changed rules, partitions or ends, or that discarded
   * frames. Also called when a rule has passed its `skip` or reached its `limit`. After that, other
   * links may be clean, and other frames due. Default: no call.
   */
  readonly onChange?: () => void;
  /**
   * Called for each frame, and each copy, at the moment when it is dropped. It must not call the
   * network. Default: no call.
   */
  readonly onDrop?: (frame: NetworkFrame<T>, isCopy: boolean, reason: DropReason) => void;
}

/** The network of one cluster. `T` is what its frames carry. */
export class Network<T> {
  readonly #rules = new Set<ActiveRule>();
  readonly #partitions = new Set<ActivePartition>();
  readonly #links = new LinkTable({ rules: this.#rules, partitions: this.#partitions });
  readonly #pending: Pending<T>;
  readonly #rulesPrng: Prng;
  readonly #onChange: () => void;
  readonly #onDrop: (frame: NetworkFrame<T>, isCopy: boolean, reason: DropReason) => void;
  #rulesInstalled = 0;
  #sequence = 0;
  #nowMs = Number.NEGATIVE_INFINITY;

  /** Throws `RAFT_INVALID_OPTION` for a duplicate id. */
  constructor(options: NetworkOptions<T>) {
    this.#rulesPrng = new Prng(options.seed).fork('rules');
    this.#onChange = options.onChange ?? (() => {});
    this.#onDrop = options.onDrop ?? (() => {});
    this.#pending = new Pending(options);
    for (const id of options.nodes) this.#links.addEnd(id, 'nodes');
    for (const id of options.clients ?? []) this.#links.addEnd(id, 'clients');
  }

  /**
   * Accepts a frame at `nowMs` and decides what happens to it. Time never goes back: an earlier
   * `nowMs` counts as the latest one seen. A frame from or to an unknown end is dropped.
   *
   * Returns when it arrives if no fault begins or ends meanwhile, or `undefined` if it is lost or
   * held.
   */
  submit(frame: NetworkFrame<T>, nowMs: number): number | undefined {
    this.#advance(nowMs);
    if (!(frame.byteLength >= 0)) {
      throw invalidValue('frame.byteLength', frame.byteLength, 'a number from 0');
    }
    const link = this.#links.of(frame.source, frame.destination);
    if (link === undefined) {
      const { retired } = this.#links;
      retired.submitted += 1;
      this.#drop({ link: { counters: retired }, frame, isCopy: false }, 'discard');
      return undefined;
    }
    const actingRules = actingRulesOf(frame, link.rules);
    link.counters.submitted += 1;
    const arrivesMs = this.#judge(link, frame, actingRules);
    if (actingRules.some(({ rule }) => hasTurned(rule))) this.#changed();
    return arrivesMs;
  }

  /** Takes out the frames that have arrived by `nowMs`, in the order of arrival. */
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

  /** When to call `due` next; `undefined` if no frame is scheduled. It may be in the past. */
  nextDueMs(): number | undefined {
    return this.#pending.nextDueMs;
  }

  /**
   * Installs a rule behind the existing ones. Throws `RAFT_INVALID_OPTION`, or `RAFT_UNKNOWN_NODE`
   * for an unknown end, and changes nothing then.
   */
  install(rule: Rule): Installed {
    return this.#install(checkRule(rule, this.#links));
  }

  /**
   * Makes links lossy, slow, …: installs one rule for each option that is given. The handle takes
   * away all of them. Throws as `install` does.
   *
   * @example
   * using storm = network.link({ between: { from: 'n1' }, lossRate: 0.1, delayMs: 20 });
   */
  link(options: LinkOptions): Installed {
    const handles = checkLink(options, this.#links).map((rule) => this.#install(rule));
    return new Handle('link', {
      isInstalled: () => handles.some((handle) => handle.isInstalled),
      release: (deliver) => {
        for (const handle of handles) handle.release({ deliver });
      },
    });
  }

  /**
   * Cuts links; `partition.ts` has the shapes. A link is cut while at least one partition cuts it;
   * if one of those drops, its frames are dropped, else held.
   *
   * Releasing a partition that holds frames releases all frames that any partition holds on its
   * links, even where another one still cuts the link (chistributed 6.2). Throws
   * `RAFT_UNKNOWN_NODE`, and `RAFT_INVALID_OPTION` for a link from an end to itself.
   */
  partition(links: readonly Link[], options: PartitionOptions = {}): Installed {
    const { mode, name } = checkOptions(partitionOptions, options, 'partition');
    const covers = checkOption(linksIn(this.#links), 'partition.links', links);
    const active = { mode, covers };
    const isCut = ({ link }: PendingFrame<T>): boolean => covers(link.source, link.destination);
    const handle = new Handle(name, {
      isInstalled: () => this.#partitions.has(active),
      release: (deliver) => {
        this.#partitions.delete(active);
        const isLetGo = (frame: PendingFrame<T>) => frame.heldBy === 'partition' && isCut(frame);
        if (mode === 'hold') this.#letGo(isLetGo, deliver);
        this.#changed();
      },
    });
    this.#partitions.add(active);
    if (mode === 'drop') this.#dropAll(this.#pending.removeScheduled(isCut), 'partition');
    else this.#catch(isCut);
    this.#changed();
    return handle;
  }

  /**
   * Removes all rules and partitions. Held frames are delivered, unless `options` say otherwise,
   * and delayed ones are due at once, all in the order in which they were submitted.
   */
  heal(options?: ReleaseOptions): void {
    const deliver = isDelivered(options);
    this.#rules.clear();
    this.#partitions.clear();
    this.#pending.endDelays('all');
    this.#letGo(() => true, deliver);
    this.#changed();
  }

  /** What is held, oldest first. */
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
    return this.#rules.size + this.#partitions.size > 0;
  }

  /**
   * Whether frames of this link may bypass the network: no rule acts on the link, no partition cuts
   * it, and none of its frames waits here. (The next frame would overtake those that wait.) A rule
   * that has reached its `limit` no longer acts.
   */
  isClean(source: string, destination: string): boolean {
    const link = this.#links.of(source, destination);
    if (link === undefined) return true;
    const isIdle = link.scheduled === 0 && link.held === 0;
    return isIdle && link.cut === undefined && link.rules.length === 0;
  }

  /** Whether no frame gets through this link until a fault is taken away. */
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

  /** The sum over all links, including those of removed ends. */
  totals(): TrafficCounters {
    const sum = createCounters();
    addCounters(sum, this.#links.retired);
    for (const { counters } of this.#links.known()) addCounters(sum, counters);
    return sum;
  }

  /** Adds a node or a client. Throws `RAFT_INVALID_OPTION` if the id is taken. */
  addEnd(id: string, group: 'nodes' | 'clients'): void {
    this.#links.addEnd(id, group);
    this.#changed();
  }

  /** Removes a node or a client, and all frames that wait from or to it. Ignores an unknown id. */
  removeEnd(id: string): void {
    this.discard(({ source, destination }) => source === id || destination === id);
    if (this.#links.removeEnd(id)) this.#changed();
  }

  /**
   * Drops the waiting frames that match, such as those of a node that died. Returns their number.
   */
  discard(isDiscarded: (frame: NetworkFrame<T>) => boolean): number {
    const matches = ({ frame }: PendingFrame<T>): boolean => isDiscarded(frame);
    const scheduled = this.#pending.removeScheduled(matches);
    const held = this.#pending.removeHeld(matches);
    this.#dropAll([...scheduled, ...held], 'discard');
    if (scheduled.length + held.length > 0) this.#changed();
    return scheduled.length + held.length;
  }

  #advance(nowMs: number): void {
    if (!Number.isFinite(nowMs)) throw invalidValue('nowMs', nowMs, 'ms');
    if (nowMs > this.#nowMs) this.#nowMs = nowMs;
  }

  #judge(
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

  /** Decides when a frame, or a copy of it, arrives. */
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
      sequence: this.#sequence++,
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

  #install(rule: CheckedRule): Installed {
    this.#rulesInstalled += 1;
    const active = activate(rule, this.#rulesInstalled, this.#rulesPrng);
    const handle = new Handle(rule.name, {
      isInstalled: () => this.#rules.has(active),
      release: (deliver) => {
        this.#deactivate(active, deliver);
        this.#changed();
      },
    });
    this.#rules.add(active);
    this.#changed();
    return handle;
  }

  #deactivate(rule: ActiveRule, deliver: boolean): void {
    this.#rules.delete(rule);
    this.#pending.endDelays(rule);
    this.#letGo((frame) => frame.heldBy === rule, deliver);
  }

  #letGo(isLetGo: (frame: PendingFrame<T>) => boolean, deliver: boolean): void {
    if (deliver) this.#pending.release(isLetGo);
    else this.#dropAll(this.#pending.removeHeld(isLetGo), 'discard');
  }

  #catch(isCaught: (frame: PendingFrame<T>) => boolean): void {
    const { caught, refused } = this.#pending.catch(isCaught);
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
