/**
 * The router applies injected network faults to the traffic of a running cluster. It reads frames
 * from its mailbox, submits each to the deterministic `Network` model, and forwards it to its
 * destination when it is due. The router has no timer and can run in any thread: a `RouterHost`
 * calls `turn` when frames arrive or `dueMs` is reached.
 *
 * The router also controls the mode of every link. A healthy link is *express*: its frames go
 * straight to the destination. A link affected by a rule or a partition is *routed*: its frames
 * take a detour through the router. The link becomes express again once no fault applies to it and
 * none of its frames are waiting. The sender then keeps using the detour until every frame that it
 * sent there has settled (been delivered or dropped), which preserves the order of the link.
 */

import { envelopeBytes, markDuplicate, sentMsOf } from '../../actor/mailbox/envelope.ts';
import type { Lane } from '../../actor/mailbox/link.ts';
import type { Frame, Mailbox } from '../../actor/mailbox/mailbox.ts';
import type { ActorId, Space } from '../../actor/space.ts';
import type { Filled } from '../../base/options/options.ts';
import type { ReleaseOptions } from '../installed.ts';
import type { CheckedFault } from '../installer.ts';
import type { Arrival, Link, NetworkFrame, TrafficCounters } from '../link.ts';
import { Network, type NetworkState } from '../network.ts';
import { type Endpoint, RouterLinks, type SavedLinks } from './router-links.ts';

/**
 * A frame passing through the router: its bytes, including the envelope (the frame's header), and
 * its addressing. `lane` says whether it travels on its link's control ring or bulk ring.
 */
export interface RoutedFrame {
  readonly bytes: Uint8Array;
  readonly lane: Lane;
  readonly source: ActorId;
  readonly destination: ActorId;
}

/** Reports that a frame has entered the network. */
export interface SeenFrame {
  readonly frame: RoutedFrame;
  readonly at: number;
  /** When the frame will arrive, or `undefined` if it is lost or held. */
  readonly arrivesAt: number | undefined;
}

/** Decodes the parts of a frame that rules can filter on. */
export interface FrameReader {
  readonly kindOf: (kind: number) => string;
  /**
   * Decodes the message in a frame, if it has one. Called only for rules with a `content` filter.
   */
  readonly contentOf: (frame: Frame, source: string, destination: string) => unknown;
}

export interface RouterOptions extends FrameReader {
  readonly space: Space;
  /** The actor id that owns the router's mailbox. */
  readonly actor: ActorId;
  readonly seed: number | string;
  readonly nowMs: () => number;
  /** Called when a rule gets past its `skip` or reaches its `limit`. */
  readonly onRuleChange: () => void;
  /** Called for each routed frame. For a delayed frame, the call precedes its delivery. */
  readonly onSeen?: (seen: SeenFrame) => void;
}

/** The state that is transferred when the router moves to another thread. */
export interface RouterState {
  readonly network: NetworkState<RoutedFrame>;
  readonly links: SavedLinks;
  readonly waiting: Map<ActorId, Arrival<RoutedFrame>[]>;
}

/** The methods that may be called from another thread. */
export type RouterMethod = Exclude<keyof Router, 'mailbox' | 'dueMs' | 'turn' | 'handOver'>;

/** Runs a router in some thread, and gives access to its methods. */
export interface RouterHost {
  call<Method extends RouterMethod>(
    method: Method,
    ...args: Parameters<Router[Method]>
  ): ReturnType<Router[Method]>;
  /** Stops the router on this host, and returns its state so that another host can continue. */
  handOver(): RouterState;
}

/**
 * The maximum number of due frames that may wait for space in one destination's ring buffer.
 * Further frames are dropped.
 */
const waitingMax = 10_000;

export class Router {
  readonly #options: RouterOptions;
  readonly #network: Network<RoutedFrame>;
  readonly #links: RouterLinks;
  /**
   * Due frames that did not fit into their destination's ring buffer, in order. The destination
   * wakes the router when it has space again.
   */
  readonly #waiting: RouterState['waiting'];
  /** True while a frame is being submitted, when a change can only come from a rule. */
  #isRouting = false;

  constructor(options: RouterOptions, state?: RouterState) {
    this.#options = options;
    this.#links = new RouterLinks(options.space, options.actor, state?.links);
    this.#waiting = state?.waiting ?? new Map();
    this.#network = new Network<RoutedFrame>({
      nodes: [],
      seed: options.seed,
      onChange: () => this.#onChange(),
      onDrop: (frame, isCopy) => this.#drop({ frame, isCopy }),
    });
    if (state !== undefined) this.#network.load(state.network);
  }

  get mailbox(): Mailbox {
    return this.#links.mailbox;
  }

  /** When `turn` must next be called, even if no new frame arrives. */
  get dueMs(): number {
    return this.#network.nextDueMs() ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Routes incoming frames and forwards those that are due. Returns true if the mailbox has more.
   */
  turn(): boolean {
    this.mailbox.drain(this.#route);
    this.mailbox.release();
    this.#forwardDue();
    return !this.mailbox.isDrained;
  }

  /**
   * Returns the router's state. Call it between calls of `turn`, and do not use the router after.
   */
  handOver(): RouterState {
    return {
      network: this.#network.save(),
      links: this.#links.save(),
      waiting: this.#waiting,
    };
  }

  add(fault: CheckedFault): number {
    return this.#network.add(fault);
  }

  remove(id: number, options: Filled<ReleaseOptions>): void {
    this.#network.remove(id, options);
  }

  heal(options: ReleaseOptions): void {
    this.#network.heal(options);
  }

  addEnd(end: Endpoint, links: SavedLinks['buffers']): void {
    this.#links.add({ ends: [end], buffers: links });
    this.#network.addEnd(end.id, end.group);
  }

  removeEnd(id: string): void {
    this.#links.remove(id);
    this.#network.removeEnd(id);
  }

  /** Delivers a frame, bypassing all faults. Returns false if its destination has no space. */
  inject({ destination, lane, bytes }: RoutedFrame): boolean {
    return this.#links.to(destination)?.forward(lane, bytes) ?? false;
  }

  /** The held frames between nodes (not clients), oldest first. */
  held(): RoutedFrame[] {
    const frames = this.#network.held().map(({ frame }) => frame.payload);
    return frames.filter((frame) => this.#isBetweenNodes(frame));
  }

  /** The links that let no frame through. */
  blocked(): Link[] {
    const network = this.#network;
    return [...network.links()].filter((link) => network.isBlocked(link.source, link.destination));
  }

  totals(): TrafficCounters {
    return this.#network.totals();
  }

  readonly #route = (frame: Frame): void => {
    const { kindOf, contentOf, nowMs, onSeen } = this.#options;
    const bytes = Buffer.from(frame.bytes.subarray(frame.start - envelopeBytes, frame.end));
    // Measure from the send time, so that the router's wake-up latency counts toward the delay.
    const at = Math.max(sentMsOf(bytes, nowMs()), this.#network.nowMs);
    const payload = {
      bytes,
      lane: frame.lane,
      source: frame.source,
      destination: frame.destination,
    };
    // No endpoint has an empty id, so the network drops frames from or to a removed endpoint.
    const source = this.#links.endpointOf(frame.source)?.id ?? '';
    const destination = this.#links.endpointOf(frame.destination)?.id ?? '';
    const submitted: NetworkFrame<RoutedFrame> & { content: unknown } = {
      source,
      destination,
      kind: kindOf(frame.kind),
      byteLength: frame.end - frame.start,
      isControl: frame.lane === 'control',
      content: () => contentOf(frame, source, destination),
      payload,
    };
    this.#isRouting = true;
    const arrivesAt = this.#network.submit(submitted, at);
    this.#isRouting = false;
    // Remove the closure, so that a waiting frame can be cloned to another thread.
    submitted.content = undefined;
    // Deliver an undelayed frame first. Otherwise an `onSeen` callback that cuts the link would
    // catch a frame that has already arrived.
    if (arrivesAt === at) this.#forwardDue();
    onSeen?.({ frame: payload, at, arrivesAt });
    if (this.dueMs <= at) this.#forwardDue();
  };

  #isBetweenNodes({ source, destination }: RoutedFrame): boolean {
    return [source, destination].every((actor) => this.#links.endpointOf(actor)?.group === 'nodes');
  }

  #onChange(): void {
    if (this.#isRouting) this.#options.onRuleChange();
    this.#forwardDue();
    for (const link of this.#network.links()) this.#updateLinkMode(link);
  }

  /** Makes a link routed if a fault or a waiting frame affects it, and express otherwise. */
  #updateLinkMode(link: Link): void {
    this.#links.memoryOf(link)?.setRouted(!this.#network.isClean(link.source, link.destination));
  }

  /** Forwards the frames that are due. */
  #forwardDue(): void {
    for (const [destination, queue] of this.#waiting) {
      const unsent = queue.findIndex((arrival) => !this.#send(arrival));
      if (unsent === -1) this.#waiting.delete(destination);
      else queue.splice(0, unsent);
    }
    for (const arrival of this.#network.due(this.#options.nowMs())) {
      this.#deliver(arrival);
      this.#updateLinkMode(arrival.frame);
    }
  }

  #deliver(arrival: Arrival<RoutedFrame>): void {
    const { destination } = arrival.frame.payload;
    const queue = this.#waiting.get(destination);
    if (queue === undefined) {
      if (!this.#send(arrival)) this.#waiting.set(destination, [arrival]);
    } else if (queue.length < waitingMax) queue.push(arrival);
    else this.#drop(arrival);
  }

  /** Forwards a frame, applying any corruption. Returns false if the destination's ring is full. */
  #send({ frame, isCopy, corruption }: Arrival<RoutedFrame>): boolean {
    const { bytes, lane, destination } = frame.payload;
    const link = this.#links.to(destination);
    if (link === undefined) return true;
    if (!isCopy && corruption === undefined) return link.forward(lane, bytes);
    const sent = Buffer.from(bytes);
    if (isCopy) markDuplicate(sent);
    if (corruption !== undefined) {
      const at = envelopeBytes + corruption.byteOffset;
      sent[at] = (sent[at] ?? 0) ^ (1 << corruption.bit);
    }
    return link.forward(lane, sent);
  }

  /** Marks a dropped frame as settled on its link. Copies were never counted there. */
  #drop({ frame, isCopy }: Pick<Arrival<RoutedFrame>, 'frame' | 'isCopy'>): void {
    if (!isCopy) this.#links.memoryOf(frame)?.settle(bufferOf(frame.payload));
  }
}

/** Returns the frame's bytes as a `Buffer`, which becomes a plain `Uint8Array` when cloned. */
export function bufferOf({ bytes }: RoutedFrame): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
