/**
 * The simulator's transport between actors (nodes and clients). It replaces the shared-memory ring
 * buffers that connect real threads.
 *
 * A sender writes a message to a `Wire`, which encodes it as a frame. If the link has a fault, the
 * frame first passes through the `Network` model, which may drop, delay or duplicate it. Every
 * frame then takes the normal latency to reach the receiver's inbox.
 *
 *     begin, fill, end ─┬─ link without faults ───────────────────────┬─ latency ──> the inbox
 *                       └─ Network.submit ──(loss, delay, …)──> due ──┘
 *
 * A link has limited capacity and rejects frames when it is full. As between real threads, every
 * frame has its own bytes, so a sender cannot modify what was received.
 */
import type { Lane, Refusal } from '../../actor/mailbox/link.ts';
import { type ActorId, allocateSpace, Space, supervisorId } from '../../actor/space.ts';
import type { ClientLink } from '../../client/client-actor.ts';
import { Network } from '../../network/network.ts';
import type { Channel } from '../../replica/channel.ts';
import { decodeMessage, frameName } from '../../replica/wire.ts';
import type { SimFrame } from './inbox.ts';
import type { VirtualTime } from './virtual-time.ts';

/** A network endpoint: the name of a node or client, and its actor id. */
export interface Endpoint {
  readonly id: string;
  readonly actor: ActorId;
}

export interface WiringOptions {
  /**
   * Returns how long an actor has been blocked during its current loop iteration. The next frame
   * that it sends departs that much later. Default: 0.
   */
  readonly blockedMs?: (actor: ActorId) => number;
  readonly time: VirtualTime;
  readonly nodes: readonly Endpoint[];
  readonly clients: readonly Endpoint[];
  /**
   * An exclusive upper limit for all actor ids, including those of actors added later. By default
   * there is no allowance for later actors.
   */
  readonly actorsMax?: number | undefined;
  readonly seed: number | string;
  /** Generates the latency, in ms, of one frame on a link without faults. */
  readonly drawLatencyMs: () => number;
  /**
   * The bytes that may be in flight in each lane of a link. An empty lane accepts a frame of any
   * size.
   */
  readonly capacity: Readonly<Record<'controlBytes' | 'bulkBytes' | 'responseBytes', number>>;
  /** Called when a frame arrives at a running actor. */
  readonly deliver: (frame: SimFrame) => void;
  /** Called for every frame that is sent, so that checks and recorders can inspect it. */
  readonly sent: (frame: SimFrame) => void;
  /** Rings an actor's doorbell, which wakes it up. */
  readonly ring: (actor: ActorId) => void;
}

const slabBytes = 2 ** 18;
/** The first slab of frame memory is smaller, because many runs are short. */
const firstSlabBytes = 2 ** 15;
/**
 * If the actors send more frames than this without virtual time advancing, they are assumed to be
 * in an endless loop.
 */
const framesPerInstantMax = 20_000;

/** The control words that all actors share (`Space`), with doorbells that work in virtual time. */
class SimulatedSpace extends Space {
  readonly #ring: (actor: ActorId) => void;

  constructor(actorsMax: number, { ring, time }: WiringOptions) {
    super(allocateSpace(actorsMax), time);
    this.#ring = ring;
  }

  override ring(id: ActorId): void {
    this.#ring(id);
  }
}

/** All links between the actors, and the network model that applies faults to them. */
export class Wiring {
  readonly network: Network<SimFrame>;
  readonly options: WiringOptions;
  readonly space: Space;
  readonly #names = new Map<ActorId, string>();
  readonly #nodes = new Set<ActorId>();
  readonly #wires = new Map<number, Wire>();
  #slab: Buffer = Buffer.alloc(firstSlabBytes);
  #used = 0;
  #framesNow = 0;
  #countedMs = -1;

  constructor(options: WiringOptions) {
    this.options = options;
    const { nodes, clients, seed } = options;
    const actors = [...nodes, ...clients].map(({ actor }) => actor);
    this.space = new SimulatedSpace(options.actorsMax ?? Math.max(...actors) + 1, options);
    this.network = new Network<SimFrame>({
      nodes: nodes.map(({ id }) => id),
      clients: clients.map(({ id }) => id),
      seed,
      onChange: () => {
        this.space.setWaiting(supervisorId, this.network.hasFaults);
      },
      onDrop: ({ payload }, isCopy) => {
        if (!isCopy) payload.freeCapacity();
      },
    });
    for (const { id, actor } of [...nodes, ...clients]) this.#names.set(actor, id);
    for (const { actor } of nodes) this.#nodes.add(actor);
    for (const { actor } of clients) this.space.setIncarnation(actor, 1);
  }

  /** Registers a new client. A client that replaces a dead one may reuse its name. */
  addClient({ id, actor }: Endpoint): void {
    if (![...this.#names.values()].includes(id)) this.network.addEnd(id, 'clients');
    this.#names.set(actor, id);
    this.space.setIncarnation(actor, 1);
  }

  /** Registers a new node. Its actor id may have belonged to another node before. */
  addNode({ id, actor }: Endpoint): void {
    this.network.addEnd(id, 'nodes');
    this.#names.set(actor, id);
    this.#nodes.add(actor);
    for (const wire of this.#wires.values()) wire.readNames();
  }

  /** Whether an actor id belongs to a node, or did so earlier. */
  isNode(actor: ActorId): boolean {
    return this.#nodes.has(actor);
  }

  nameOf(actor: ActorId): string {
    return this.#names.get(actor) ?? `actor-${actor}`;
  }

  wire(source: ActorId, destination: ActorId): Wire {
    const key = source * 0x10000 + destination;
    const known = this.#wires.get(key);
    if (known !== undefined) return known;
    const wire = new Wire(this, source, destination);
    this.#wires.set(key, wire);
    return wire;
  }

  /** Forwards the frames that the network model has released by now. */
  takeDue(): void {
    for (const { frame, isCopy, corruption } of this.network.due(this.options.time.nowMs())) {
      const { payload } = frame;
      if (corruption === undefined) {
        this.carry(isCopy ? { ...payload, freeCapacity: () => {} } : payload);
      } else if (!isCopy) {
        // A flipped bit would fail the envelope's checksum, so a corrupted frame is dropped.
        payload.freeCapacity();
      }
    }
  }

  /**
   * Delivers a frame after the normal latency. Frames on the same link stay in order in this stage.
   */
  carry(frame: SimFrame): void {
    const { time, drawLatencyMs } = this.options;
    const wire = this.wire(frame.source, frame.destination);
    const nowMs = time.nowMs();
    const arrivalMs = Math.max(wire.lastArrivalMs, nowMs + drawLatencyMs());
    wire.lastArrivalMs = arrivalMs;
    time.setTimer(arrivalMs - nowMs, () => this.#arrive(frame));
  }

  #arrive(frame: SimFrame): void {
    const isStale =
      frame.destinationIncarnation !== this.space.incarnation(frame.destination) ||
      frame.sourceIncarnation !== this.space.incarnation(frame.source);
    if (isStale) frame.freeCapacity();
    else this.options.deliver(frame);
  }

  /** Counts a sent frame, and throws if the actors appear to be in an endless loop. */
  count(): void {
    const nowMs = this.options.time.nowMs();
    this.#framesNow = nowMs === this.#countedMs ? this.#framesNow + 1 : 1;
    this.#countedMs = nowMs;
    if (this.#framesNow > framesPerInstantMax)
      throw new Error(
        `More than ${framesPerInstantMax} messages were sent without ` +
          'virtual time advancing, which indicates an endless loop.',
      );
  }

  /** Returns space for a frame. The space is zeroed, so no run can see the bytes of another. */
  reserve(byteLength: number): { readonly bytes: Buffer; readonly offset: number } {
    if (this.#used + byteLength > this.#slab.length) {
      this.#slab = Buffer.alloc(Math.max(slabBytes, byteLength));
      this.#used = 0;
    }
    return { bytes: this.#slab, offset: this.#used };
  }

  /** Marks the first `byteLength` bytes of the last reservation as used. */
  take(byteLength: number): void {
    this.#used += (byteLength + 7) & ~7;
  }
}

/**
 * A one-way link between two actors. To send, call `begin`, write the body to `bytes` at `offset`,
 * and call `end`.
 */
export class Wire implements Channel, ClientLink {
  bytes: Buffer = Buffer.alloc(0);
  offset = 0;
  refusal: Refusal = 'full';
  destinationIncarnation = 0;
  isDetoured = false;
  lastArrivalMs = 0;
  readonly sent = { messages: 0, bytes: 0 };
  readonly #wiring: Wiring;
  readonly #source: ActorId;
  readonly #destination: ActorId;
  #link = { source: '', destination: '' };
  readonly #inFlightBytes = { control: 0, bulk: 0 };
  readonly #capacity: { readonly control: number; readonly bulk: number };
  #lane: Lane = 'bulk';
  #kind = 0;
  #correlationId = 0;

  constructor(wiring: Wiring, source: ActorId, destination: ActorId) {
    this.#wiring = wiring;
    this.#source = source;
    this.#destination = destination;
    const { capacity } = wiring.options;
    const isToClient = !wiring.isNode(destination);
    this.#capacity = {
      control: isToClient ? capacity.responseBytes : capacity.controlBytes,
      bulk: capacity.bulkBytes,
    };
    this.readNames();
  }

  /** Refreshes the cached network names of the link's two endpoints. */
  readNames(): void {
    const source = this.#wiring.nameOf(this.#source);
    this.#link = { source, destination: this.#wiring.nameOf(this.#destination) };
  }

  begin(
    lane: Lane,
    kind: number,
    bodyBytesMax: number,
    correlationId = 0,
    incarnation = 0,
  ): boolean {
    const living = this.#wiring.space.incarnation(this.#destination);
    this.destinationIncarnation = living;
    if (living === 0 || (incarnation !== 0 && incarnation !== living)) return this.#reject('dead');
    const inFlightBytes = this.#inFlightBytes[lane];
    if (inFlightBytes > 0 && inFlightBytes + bodyBytesMax > this.#capacity[lane])
      return this.#reject('full');
    const { bytes, offset } = this.#wiring.reserve(bodyBytesMax);
    this.bytes = bytes;
    this.offset = offset;
    this.#lane = lane;
    this.#kind = kind;
    this.#correlationId = correlationId;
    return true;
  }

  end(bodyBytes: number): void {
    const wiring = this.#wiring;
    wiring.count();
    wiring.take(bodyBytes);
    const lane = this.#lane;
    const inFlightBytes = this.#inFlightBytes;
    inFlightBytes[lane] += bodyBytes;
    const frame: SimFrame = {
      source: this.#source,
      sourceIncarnation: wiring.space.incarnation(this.#source),
      destination: this.#destination,
      destinationIncarnation: this.destinationIncarnation,
      kind: this.#kind,
      lane,
      correlationId: this.#correlationId,
      bytes: this.bytes,
      start: this.offset,
      end: this.offset + bodyBytes,
      freeCapacity: () => {
        inFlightBytes[lane] -= bodyBytes;
      },
    };
    wiring.options.sent(frame);
    const { source, destination } = this.#link;
    this.isDetoured = !wiring.network.isClean(source, destination);
    this.sent.messages += 1;
    this.sent.bytes += bodyBytes;
    const blockedMs = wiring.options.blockedMs?.(this.#source) ?? 0;
    if (blockedMs === 0) this.#transmit(frame);
    else wiring.options.time.setTimer(blockedMs, () => this.#transmit(frame));
  }

  #transmit(frame: SimFrame): void {
    const wiring = this.#wiring;
    const { source, destination } = this.#link;
    if (wiring.network.isClean(source, destination)) {
      wiring.carry(frame);
      return;
    }
    const kind = frameName(frame.kind);
    const byteLength = frame.end - frame.start;
    const nowMs = wiring.options.time.nowMs();
    const content = (): unknown => decodeMessage(frame, source, destination);
    wiring.network.submit(
      {
        source,
        destination,
        kind,
        byteLength,
        isControl: frame.lane === 'control',
        content,
        payload: frame,
      },
      nowMs,
    );
  }

  send(lane: Lane, kind: number, body: Uint8Array, correlationId: number): boolean {
    if (!this.begin(lane, kind, body.length, correlationId)) return false;
    this.bytes.set(body, this.offset);
    this.end(body.length);
    return true;
  }

  #reject(refusal: Refusal): false {
    this.refusal = refusal;
    return false;
  }
}
