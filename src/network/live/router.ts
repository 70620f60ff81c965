/**
 * The supervisor's router: it takes routed frames from its mailbox, asks the pure `Network` what
 * happens to each, and sends it on when it is due. It has no timer, and can run in any thread.
 *
 * The router owns the switch of every link. A link that a rule or a partition touches is *routed*.
 * It becomes *express* again when the network is clean for it. Its producer then waits until
 * everything that it sent on the detour has settled, so the link keeps its order.
 */
import { envelopeBytes, markDuplicate, sentMsOf } from '../../actor/mailbox/envelope.js';
import type { Lane } from '../../actor/mailbox/link.js';
import type { Frame, Mailbox } from '../../actor/mailbox/mailbox.js';
import type { ActorId, Space } from '../../actor/space.js';
import type { ReleaseOptions } from '../installed.js';
import type { CheckedFault } from '../installer.js';
import type { Arrival, Link, NetworkFrame, TrafficCounters } from '../link.js';
import { Network, type NetworkState } from '../network.js';
import { type End, RouterLinks, type SavedLinks } from './router-links.js';

/** A frame on its detour: the bytes with their envelope, and where they go. */
export interface RoutedFrame {
  readonly bytes: Uint8Array;
  readonly lane: Lane;
  readonly source: ActorId;
  readonly destination: ActorId;
}

/** A frame has entered the network. */
export interface SeenFrame {
  readonly frame: RoutedFrame;
  readonly at: number;
  /** `undefined` if it is lost or held. */
  readonly arrivesAt: number | undefined;
}

/** What rules may ask of a frame. */
export interface FrameReader {
  readonly kindOf: (kind: number) => string;
  /** The message in a frame, or `undefined`. Called only for rules with `content`. */
  readonly contentOf: (frame: Frame, source: string, destination: string) => unknown;
}

export interface RouterOptions extends FrameReader {
  readonly space: Space;
  /** The owner of its mailbox. */
  readonly actor: ActorId;
  readonly seed: number | string;
  readonly nowMs: () => number;
  /** A rule has passed its `skip`, or reached its `limit`. */
  readonly onRuleTurned: () => void;
  /** Called before a delayed frame goes on. */
  readonly onSeen?: (seen: SeenFrame) => void;
}

/** What a router takes along to another thread. */
export interface RouterState {
  readonly network: NetworkState<RoutedFrame>;
  readonly links: SavedLinks;
  readonly waiting: Map<ActorId, Arrival<RoutedFrame>[]>;
}

/** The methods that may be called from another thread. */
export type RouterMethod = Exclude<keyof Router, 'mailbox' | 'dueMs' | 'turn' | 'handOver'>;

/** A router, with the thread that gives it its turns. */
export interface RouterHost {
  call<Method extends RouterMethod>(
    method: Method,
    ...args: Parameters<Router[Method]>
  ): ReturnType<Router[Method]>;
  /** The router ends here. */
  handOver(): RouterState;
}

/** Frames that may wait for room in the ring of one destination. Any more are lost. */
const waitingMax = 10_000;

export class Router {
  readonly #options: RouterOptions;
  readonly #network: Network<RoutedFrame>;
  readonly #links: RouterLinks;
  /** Due frames that found no room, in order. Their destination rings when it has room again. */
  readonly #waiting: RouterState['waiting'];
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

  /** When it needs a turn even if nobody rings. */
  get dueMs(): number {
    return this.#network.nextDueMs() ?? Number.POSITIVE_INFINITY;
  }

  /** Routes what has come, and sends on what is due. True if more is in the mailbox. */
  turn(): boolean {
    this.mailbox.drain(this.#route);
    this.mailbox.release();
    this.#pump();
    return !this.mailbox.isDrained;
  }

  /** Call it between two turns, and use this router no more. */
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

  remove(id: number, options: Required<ReleaseOptions>): void {
    this.#network.remove(id, options);
  }

  heal(options: ReleaseOptions): void {
    this.#network.heal(options);
  }

  addEnd(end: End, links: SavedLinks['buffers']): void {
    this.#links.add({ ends: [end], buffers: links });
    this.#network.addEnd(end.id, end.group);
  }

  removeEnd(id: string): void {
    this.#links.remove(id);
    this.#network.removeEnd(id);
  }

  /** Delivers a frame past all faults. False if its destination has no room. */
  inject({ destination, lane, bytes }: RoutedFrame): boolean {
    return this.#links.to(destination)?.forward(lane, bytes) ?? false;
  }

  /** What is held between nodes, oldest first. */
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
    // The time that the router took to wake up is a part of the delay.
    const at = Math.max(sentMsOf(bytes, nowMs()), this.#network.nowMs);
    const payload = {
      bytes,
      lane: frame.lane,
      source: frame.source,
      destination: frame.destination,
    };
    // No end has an empty id, so the network drops the frame of an end that is gone.
    const source = this.#links.endOf(frame.source)?.id ?? '';
    const destination = this.#links.endOf(frame.destination)?.id ?? '';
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
    // A frame that waits must be able to move to another thread.
    submitted.content = undefined;
    // A viewer that cuts the link must not catch a frame that has already arrived.
    if (arrivesAt === at) this.#pump();
    onSeen?.({ frame: payload, at, arrivesAt });
    if (this.dueMs <= at) this.#pump();
  };

  #isBetweenNodes({ source, destination }: RoutedFrame): boolean {
    return [source, destination].every((actor) => this.#links.endOf(actor)?.group === 'nodes');
  }

  #onChange(): void {
    if (this.#isRouting) this.#options.onRuleTurned();
    this.#pump();
    for (const link of this.#network.links()) this.#switch(link);
  }

  #switch(link: Link): void {
    this.#links.memoryOf(link)?.setRouted(!this.#network.isClean(link.source, link.destination));
  }

  /** Forwards the frames that are due. */
  #pump(): void {
    for (const [destination, queue] of this.#waiting) {
      const unsent = queue.findIndex((arrival) => !this.#send(arrival));
      if (unsent === -1) this.#waiting.delete(destination);
      else queue.splice(0, unsent);
    }
    for (const arrival of this.#network.due(this.#options.nowMs())) {
      this.#deliver(arrival);
      this.#switch(arrival.frame);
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

  /** False when the frame has to wait. */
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

  #drop({ frame, isCopy }: Pick<Arrival<RoutedFrame>, 'frame' | 'isCopy'>): void {
    if (!isCopy) this.#links.memoryOf(frame)?.settle(bufferOf(frame.payload));
  }
}

/** A `Buffer` that has come from another thread is a plain array of bytes. */
export function bufferOf({ bytes }: RoutedFrame): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
