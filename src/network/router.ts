/**
 * The live half of the network: it drives the pure `Network` by the machine's clock.
 *
 * The router owns the switch of every link. A link that a rule or a partition touches is *routed*:
 * its frames come here with their envelopes, pass through the network, and go on when they are due.
 * A link becomes *express* again when the network is clean for it. Its producer then waits until
 * everything that it sent on the detour has settled, so the link keeps its order.
 */
import { envelopeBytes, markDuplicate, readEnvelope } from '../actor/mailbox/envelope.js';
import type { Lane, LinkMemory, LinkWriter } from '../actor/mailbox/link.js';
import type { Frame } from '../actor/mailbox/mailbox.js';
import type { ActorId } from '../actor/space.js';
import type { Clock, Timer } from '../time/clock.js';
import type { Arrival } from './link.js';
import { Network, type NetworkOptions } from './network.js';

/** A frame on its detour: the bytes with their envelope, and where they go. */
export interface RoutedFrame {
  readonly bytes: Buffer;
  readonly lane: Lane;
  readonly source: ActorId;
  readonly destination: ActorId;
}

/** What the router needs of the runtime. */
export interface RouterPorts {
  /** Returns the link from the supervisor to an actor, or `undefined` if the actor is gone. */
  linkTo(destination: ActorId): LinkWriter | undefined;
  linkMemory(source: ActorId, destination: ActorId): LinkMemory | undefined;
}

export interface RouterOptions extends NetworkOptions {
  readonly ports: RouterPorts;
  readonly clock: Clock;
  /** The end (`n1`, `c1`) that an actor plays. */
  readonly endOf: (actor: ActorId) => string;
  /** The actors of all ends that are there now. */
  readonly actors: () => ReadonlyMap<string, ActorId>;
  /** The name of a frame's kind, which rules may ask for. */
  readonly kindOf: (kind: number) => string;
  /** The message in a frame, or `undefined`. Called only for rules with `content`. */
  readonly contentOf?: (frame: Frame) => unknown;
}

/** Frames that may wait for room in the ring of one destination. Any more are lost. */
const waitingMax = 10_000;

/** How long a frame waits before the next attempt if its destination has no room, in ms. */
const retryMs = 1;

export class Router implements Disposable {
  readonly network: Network<RoutedFrame>;
  readonly #options: RouterOptions;
  /** Due frames that found no room; in order. */
  readonly #waiting = new Map<ActorId, Arrival<RoutedFrame>[]>();
  #timer: Timer | undefined;
  #timerMs = Number.POSITIVE_INFINITY;
  #isPumping = false;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.network = new Network<RoutedFrame>({
      ...options,
      onChange: () => this.#onChange(),
      onDrop: (frame, isCopy) => {
        if (!isCopy) this.#settle(frame.payload);
      },
    });
  }

  /**
   * Accepts a frame that reached the supervisor on its way to another actor. Returns when it
   * arrives; `undefined` if it is lost or held.
   */
  route(frame: Frame): number | undefined {
    const { endOf, kindOf, contentOf, clock } = this.#options;
    const { source, destination, lane } = frame;
    const bytes = Buffer.from(frame.bytes.subarray(frame.start - envelopeBytes, frame.end));
    const nowMs = clock.nowMs();
    const arrivesMs = this.network.submit(
      {
        source: endOf(source),
        destination: endOf(destination),
        kind: kindOf(frame.kind),
        byteLength: frame.end - frame.start,
        content: () => contentOf?.(frame),
        payload: { bytes, lane, source, destination },
      },
      nowMs,
    );
    this.#pump(nowMs);
    return arrivesMs;
  }

  /** What is held, oldest first; each frame is a copy of its own. */
  held(): Frame[] {
    return this.network.held().map(({ frame }) => {
      const { bytes, lane } = frame.payload;
      return { ...readEnvelope(bytes), lane, bytes, start: envelopeBytes, end: bytes.length };
    });
  }

  /** Sets the switch of every link again, after ends came or went, or a thread was restarted. */
  refresh(): void {
    const actors = this.#options.actors();
    for (const { source, destination } of this.network.links()) {
      const [from, to] = [actors.get(source), actors.get(destination)];
      if (from === undefined || to === undefined) continue;
      const isRouted = !this.network.isClean(source, destination);
      this.#options.ports.linkMemory(from, to)?.setRouted(isRouted);
    }
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.#timerMs = Number.NEGATIVE_INFINITY;
    this.#waiting.clear();
  }

  #onChange(): void {
    this.#options.onChange?.();
    this.#pump(this.#options.clock.nowMs());
    this.refresh();
  }

  /**
   * Forwards the frames that are due, and makes sure that this is called again for the next ones.
   */
  #pump(nowMs: number): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    const due = this.network.due(nowMs);
    for (const delivery of due) this.#enqueue(delivery);
    for (const [destination, queue] of this.#waiting) this.#sendOn(destination, queue);
    this.#isPumping = false;
    if (due.length > 0) this.refresh();
    this.#arm(nowMs);
  }

  #enqueue(delivery: Arrival<RoutedFrame>): void {
    const { destination } = delivery.frame.payload;
    const queue = this.#waiting.get(destination);
    if (queue === undefined) {
      this.#waiting.set(destination, [delivery]);
    } else if (queue.length < waitingMax) {
      queue.push(delivery);
    } else if (!delivery.isCopy) {
      this.#settle(delivery.frame.payload);
    }
  }

  #sendOn(destination: ActorId, queue: Arrival<RoutedFrame>[]): void {
    let sent = 0;
    for (const delivery of queue) {
      if (!this.#send(delivery)) break;
      sent += 1;
    }
    queue.splice(0, sent);
    if (queue.length === 0) this.#waiting.delete(destination);
  }

  /** False when the frame has to wait. */
  #send({ frame, isCopy, corruption }: Arrival<RoutedFrame>): boolean {
    const { bytes, lane, destination } = frame.payload;
    const link = this.#options.ports.linkTo(destination);
    if (link === undefined) {
      if (!isCopy) this.#settle(frame.payload);
      return true;
    }
    const sent = Buffer.from(bytes);
    if (isCopy) markDuplicate(sent);
    if (corruption !== undefined) {
      const at = envelopeBytes + corruption.byteOffset;
      sent[at] = (sent[at] ?? 0) ^ (1 << corruption.bit);
    }
    return link.forward(lane, sent);
  }

  #settle({ source, destination, bytes }: RoutedFrame): void {
    this.#options.ports.linkMemory(source, destination)?.settle(bytes);
  }

  #arm(nowMs: number): void {
    const retryAtMs = this.#waiting.size > 0 ? nowMs + retryMs : Number.POSITIVE_INFINITY;
    const nextMs = Math.min(this.network.nextDueMs() ?? Number.POSITIVE_INFINITY, retryAtMs);
    if (nextMs === Number.POSITIVE_INFINITY || nextMs >= this.#timerMs) return;
    this.#timer?.[Symbol.dispose]();
    this.#timerMs = nextMs;
    const fire = (): void => {
      this.#timerMs = Number.POSITIVE_INFINITY;
      this.#pump(this.#options.clock.nowMs());
    };
    const delayMs = Math.max(0, nextMs - nowMs);
    this.#timer = this.#options.clock.setTimer(delayMs, fire, { keepsAlive: false });
  }
}
