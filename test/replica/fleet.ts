/**
 * Provides `Fleet`, a cluster of replicas that runs in one thread with manual time. It uses the
 * real links, mailboxes, storage, Raft core and state machine, so that tests can drive every
 * exchange step by step. In one round, each node reads its mailbox, ticks and flushes.
 */

import { allocateLink } from '../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../src/actor/mailbox/link-writer.ts';
import { type Frame, Mailbox } from '../../src/actor/mailbox/mailbox.ts';
import { type ActorId, allocateSpace, Space } from '../../src/actor/space.ts';
import {
  createMemberTable,
  type Member,
  type MemberTable,
} from '../../src/base/memory/member-table.ts';
import { BatchWriter } from '../../src/protocol/batch-writer.ts';
import { op } from '../../src/protocol/command.ts';
import {
  type Consistency,
  clientFrame,
  consistencyCode,
  type RejectionReason,
  readHeaderBytes,
  rejectionReason,
} from '../../src/protocol/frames.ts';
import { outcome } from '../../src/protocol/outcome.ts';
import { ResponseReader } from '../../src/protocol/response.ts';
import { decodeValue, type Value } from '../../src/protocol/value.ts';
import type { Raft, Ready } from '../../src/raft/index.ts';
import { bootReplica } from '../../src/replica/boot.ts';
import type { Replica } from '../../src/replica/replica.ts';
import type { HistoryLimits } from '../../src/state-machine/keys/history.ts';
import { reserveStoreMemory } from '../../src/state-machine/memory/memory.ts';
import type { StateMachine } from '../../src/state-machine/state-machine.ts';
import { createMemory, openMemoryStorage } from '../../src/storage/index.ts';

/** One node of the fleet. */
export interface FleetNode extends Member {
  replica: Replica;
  raft: Raft;
  machine: StateMachine;
  storage: ReturnType<typeof openMemoryStorage>;
  mailbox: Mailbox;
  readonly links: Map<ActorId, LinkWriter>;
  readonly memory: ReturnType<typeof createMemory>;
  readonly storeMemory: SharedArrayBuffer;
  isDown: boolean;
  readonly leaderships: NonNullable<Ready['leadership']>[];
}

/** The response that the client received for one request. */
export type ClientResponse =
  | { readonly kind: 'ok'; readonly index: number; readonly outcomes: readonly number[] }
  | { readonly kind: 'registered'; readonly clientId: number }
  | {
      readonly kind: 'values';
      readonly index: number;
      readonly values: readonly (Value | undefined)[];
    }
  | { readonly kind: 'refused'; readonly reason: RejectionReason; readonly leader: ActorId };

export interface FleetOptions {
  readonly size?: number;
  readonly seed?: number;
  readonly checkpointBytes?: number;
  readonly partialBytesMin?: number;
  readonly snapshotBytesMax?: number;
  readonly patienceTicks?: number;
  readonly logBytesMax?: number;
  readonly entryBytesMax?: number;
  /** The memory for the store of each node. */
  readonly memoryBytes?: number;
  readonly history?: Partial<HistoryLimits>;
}

export const clientActor = 100;

export class Fleet {
  readonly space: Space = new Space(allocateSpace(128));
  readonly members: MemberTable;
  readonly nodes: FleetNode[];
  readonly responses: Map<number, ClientResponse> = new Map();
  readonly hints: ActorId[] = [];
  /** The links, as `source>destination`, whose frames are not delivered. */
  readonly cut: Set<string> = new Set();
  #clientMailbox: Mailbox;
  readonly #clientLinks = new Map<ActorId, LinkWriter>();
  readonly #options: Required<FleetOptions>;
  readonly #fragments = new Map<number, Buffer>();
  #nextRequest = 1;
  #nowMs = 0;
  /** The run id for nodes that start from now on. A new id simulates reopening the cluster. */
  run = 'fleet';

  constructor(options: FleetOptions = {}) {
    this.#options = {
      size: 3,
      seed: 1,
      checkpointBytes: 2 ** 20,
      partialBytesMin: Number.POSITIVE_INFINITY,
      snapshotBytesMax: 2 ** 24,
      patienceTicks: 60,
      logBytesMax: 2 ** 24,
      entryBytesMax: 2 ** 16,
      memoryBytes: 2 ** 30,
      history: {},
      ...options,
    };
    const members = Array.from({ length: this.#options.size }, (_, at) => ({
      id: `n${at + 1}`,
      actor: at + 1,
    }));
    this.members = createMemberTable(members);
    for (const { actor } of members) this.space.setIncarnation(actor, 1);
    this.space.setIncarnation(clientActor, 1);
    this.#clientMailbox = new Mailbox(this.space, clientActor);
    this.nodes = members.map((member) => ({
      ...member,
      links: new Map(),
      memory: createMemory({
        logBytesMax: this.#options.logBytesMax,
        entryBytesMax: this.#options.entryBytesMax,
        snapshotBytesMax: this.#options.snapshotBytesMax,
        entriesMax: 2 ** 16,
      }),
      storeMemory: reserveStoreMemory(this.#options.memoryBytes),
      isDown: false,
      leaderships: [],
      ...({} as { replica: Replica; raft: Raft; machine: StateMachine; mailbox: Mailbox }),
    }));
    for (const node of this.nodes) node.mailbox = new Mailbox(this.space, node.actor);
    for (const node of this.nodes) {
      for (const peer of this.nodes) if (peer !== node) this.#connect(node, peer);
      this.#connectClient(node);
    }
    for (const node of this.nodes) this.#boot(node);
  }

  node(id: string): FleetNode {
    const found = this.nodes.find((node) => node.id === id);
    if (found === undefined) throw new Error(`no ${id} in this fleet`);
    return found;
  }

  get leader(): FleetNode | undefined {
    const leaders = this.nodes.filter((node) => !node.isDown && node.raft.role === 'leader');
    return leaders.sort((a, b) => b.raft.currentTerm - a.raft.currentTerm)[0];
  }

  /** Lets every node drain, tick and flush once. */
  round({ ticks = 1 }: { ticks?: number } = {}): void {
    for (const node of this.nodes) {
      if (node.isDown) continue;
      node.mailbox.drain((frame) => {
        const source = this.nodes.find(({ actor }) => actor === frame.source)?.id ?? 'client';
        if (!this.cut.has(`${source}>${node.id}`)) node.replica.receive(frame);
      });
      for (let tick = 0; tick < ticks; tick += 1) node.replica.tick();
      while (node.replica.flush());
      node.mailbox.release();
    }
    this.#nowMs += ticks;
    this.#clientMailbox.drain((frame) => this.#receive(frame));
    this.#clientMailbox.release();
  }

  /** Runs rounds until the condition holds. Throws after `roundsMax` rounds. */
  until(
    isMet: () => boolean,
    { roundsMax = 1000, ticks = 1 }: { roundsMax?: number; ticks?: number } = {},
  ): void {
    for (let round = 0; round < roundsMax; round += 1) {
      if (isMet()) return;
      this.round({ ticks });
    }
    throw new Error(`the condition was not met within ${roundsMax} rounds`);
  }

  elect(): FleetNode {
    this.until(() => this.leader !== undefined && this.nodes.every((node) => this.#knows(node)));
    return this.leader as FleetNode;
  }

  /** Cuts a node off from its peers, both ways; clients still reach it. */
  isolate(id: string): void {
    for (const peer of this.nodes) {
      if (peer.id === id) continue;
      this.cut.add(`${id}>${peer.id}`);
      this.cut.add(`${peer.id}>${id}`);
    }
  }

  heal(): void {
    this.cut.clear();
  }

  crash(id: string): void {
    const node = this.node(id);
    node.isDown = true;
    this.space.setIncarnation(node.actor, 0);
  }

  restart(id: string): void {
    const node = this.node(id);
    const incarnation = this.#incarnations.get(id) ?? 1;
    this.#incarnations.set(id, incarnation + 1);
    this.space.setIncarnation(node.actor, incarnation + 1);
    node.isDown = false;
    node.mailbox = new Mailbox(this.space, node.actor);
    for (const peer of this.nodes) if (peer !== node) this.#connect(peer, node);
    for (const peer of this.nodes) if (peer !== node) this.#connect(node, peer);
    this.#connectClient(node);
    this.#boot(node);
  }

  /** Disconnects the client, and connects a new one with the same actor number. */
  replaceClient(): void {
    this.space.setIncarnation(clientActor, this.space.incarnation(clientActor) + 1);
    this.#clientMailbox = new Mailbox(this.space, clientActor);
    for (const node of this.nodes) {
      node.replica.detachClient(clientActor);
      node.mailbox.detach(clientActor);
      this.#connectClient(node);
      node.replica.attachClient(clientActor, this.space.incarnation(clientActor));
    }
  }

  /** Sends a batch to a node, and returns the request id for looking up its response. */
  write(id: string, fill: (batch: BatchWriter) => void, stamp: Partial<Stamp> = {}): number {
    const { clientId = 0, firstSerial = 0, requestId = this.#nextRequest++ } = stamp;
    const bytes = Buffer.alloc(this.#options.entryBytesMax);
    const writer = new BatchWriter();
    writer.reset(bytes);
    fill(writer);
    const end = writer.finish({
      clientId,
      firstSerial,
      lowestSerial: firstSerial,
    });
    return this.send(id, clientFrame.write, bytes.subarray(0, end), requestId);
  }

  /** Sends arbitrary bytes as a frame body, as a faulty client might. */
  send(
    id: string,
    kind: number,
    body: Uint8Array,
    requestId: number = this.#nextRequest++,
  ): number {
    this.#send(id, kind, body, requestId);
    return requestId;
  }

  set(id: string, key: string, value: Value, stamp: Partial<Stamp> = {}): number {
    return this.write(id, (batch) => batch.set(key, value), stamp);
  }

  get(id: string, keys: readonly string[], consistency: Consistency = 'linearizable'): number {
    const requestId = this.#nextRequest++;
    const bytes = Buffer.alloc(this.#options.entryBytesMax);
    bytes.writeUInt32LE(consistencyCode[consistency], 0);
    const writer = new BatchWriter();
    writer.reset(bytes, readHeaderBytes);
    for (const key of keys) writer.add(op.get, key);
    const end = writer.finish({
      clientId: 0,
      firstSerial: 0,
      lowestSerial: 0,
    });
    this.#send(id, clientFrame.read, bytes.subarray(0, end), requestId);
    return requestId;
  }

  /** Runs rounds until the request has a response, and returns that response. */
  responseTo(requestId: number, roundsMax = 1000): ClientResponse {
    this.until(() => this.responses.has(requestId), { roundsMax });
    return this.responses.get(requestId) as ClientResponse;
  }

  readonly #incarnations = new Map<string, number>();

  #knows(node: FleetNode): boolean {
    return node.isDown || node.raft.leaderId === this.leader?.id;
  }

  #connect(source: FleetNode, destination: FleetNode): void {
    const buffers = allocateLink(source.actor, destination.actor, { bulkBytes: 2 ** 20 });
    source.links.set(destination.actor, new LinkWriter(this.space, buffers));
    destination.mailbox.attach(buffers);
  }

  #connectClient(node: FleetNode): void {
    const up = allocateLink(clientActor, node.actor, { bulkBytes: 2 ** 20 });
    const down = allocateLink(node.actor, clientActor, { bulkBytes: 2 ** 20 });
    this.#clientLinks.set(node.actor, new LinkWriter(this.space, up));
    node.mailbox.attach(up);
    node.links.set(clientActor, new LinkWriter(this.space, down));
    this.#clientMailbox.attach(down);
  }

  #boot(node: FleetNode): void {
    const { entryBytesMax } = this.#options;
    const record = {
      self: { id: node.id, actor: node.actor },
      seed: this.#options.seed,
      raft: {
        electionTicksMin: 10,
        electionTicksMax: 20,
        heartbeatTicks: 3,
        inflightBytesMax: 2 ** 18,
        appendBytesMax: entryBytesMax,
      },
      store: this.#options.history,
      tickMs: 1,
      startedAtMs: this.#nowMs,
      run: this.run,
      limits: {
        entryBytesMax,
        applyBytesMax: 2 ** 20,
        checkpointBytes: this.#options.checkpointBytes,
        partialBytesMin: this.#options.partialBytesMin,
        forwardsMax: 16,
        patienceTicks: this.#options.patienceTicks,
      },
    };
    const storage = openMemoryStorage(node.memory);
    const booted = bootReplica(record, {
      members: this.members,
      incarnation: this.space.incarnation(node.actor),
      storage,
      memory: node.storeMemory,
      exchange: {
        channel: (to) => node.links.get(to),
        hold: (source) => node.mailbox.hold(source),
        unhold: (source) => node.mailbox.unhold(source),
        wake: (to) => this.space.ring(to),
      },
      clients: [[clientActor, this.space.incarnation(clientActor)]],
      onLeadership: (leadership) => node.leaderships.push(leadership),
      onDurable: () => {},
    });
    Object.assign(node, booted, { storage });
  }

  #send(id: string, kind: number, body: Uint8Array, requestId: number): void {
    const link = this.#clientLinks.get(this.node(id).actor);
    if (!link?.send('bulk', kind, body, requestId)) throw new Error(`no room to ${id}`);
  }

  #receive(frame: Frame): void {
    const { bytes, start, end, correlationId } = frame;
    switch (frame.kind) {
      case clientFrame.leaderHint:
        this.hints.push(bytes.readUInt32LE(start));
        return;
      case clientFrame.refusal:
        this.responses.set(correlationId, {
          kind: 'refused',
          reason: rejectionReason(bytes.readUInt32LE(start)),
          leader: bytes.readUInt32LE(start + 4),
        });
        return;
      case clientFrame.writeResponse:
        this.responses.set(
          correlationId,
          readWriteResponse(Buffer.from(bytes.subarray(start, end))),
        );
        return;
      case clientFrame.partOfResponse:
        this.#collect(correlationId, bytes.subarray(start, end));
        return;
      case clientFrame.hold:
        return;
      default:
        throw new Error(`a client got a frame of kind ${frame.kind}`);
    }
  }

  #collect(requestId: number, body: Buffer): void {
    const total = body.readUInt32LE(4);
    const whole = this.#fragments.get(requestId) ?? Buffer.alloc(total);
    body.copy(whole, body.readUInt32LE(0), readHeaderBytes);
    this.#fragments.set(requestId, whole);
    if (body.readUInt32LE(0) + body.length - readHeaderBytes < total) return;
    this.#fragments.delete(requestId);
    const reader = new ResponseReader();
    reader.reset({ bytes: whole, start: 0, end: total });
    const values: (Value | undefined)[] = [];
    while (reader.next()) {
      values.push(
        reader.hasValue ? decodeValue(reader.bytes, reader.valueStart, reader.valueEnd) : undefined,
      );
    }
    this.responses.set(requestId, { kind: 'values', index: reader.index, values });
  }
}

interface Stamp {
  readonly clientId: number;
  readonly firstSerial: number;
  /** The id of an earlier request, to simulate a duplicate of it. */
  readonly requestId: number;
}

function readWriteResponse(bytes: Buffer): ClientResponse {
  const reader = new ResponseReader();
  reader.reset({ bytes, start: 0, end: bytes.length });
  const outcomes: number[] = [];
  while (reader.next()) {
    outcomes.push(reader.outcome);
    if (reader.hasValue && reader.count === 1 && reader.outcome === outcome.registered) {
      return { kind: 'registered', clientId: reader.number() };
    }
  }
  return { kind: 'ok', index: reader.index, outcomes };
}
