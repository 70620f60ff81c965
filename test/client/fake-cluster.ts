/**
 * A fake cluster for client tests. Its nodes run in the test's thread without consensus, and share
 * one state machine and one log.
 *
 * Requests travel through real links and mailboxes. The test decides what happens to each one: a
 * node can reject, lose or duplicate it, respond twice or never, or be killed.
 */

import {
  allocateLink,
  type Lane,
  type LinkBuffers,
  type RingOptions,
} from '../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../src/actor/mailbox/link-writer.ts';
import { type Frame, Mailbox } from '../../src/actor/mailbox/mailbox.ts';
import { type ActorId, allocateSpace, Space, supervisorId } from '../../src/actor/space.ts';
import {
  createMemberTable,
  type Member,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../../src/base/memory/member-table.ts';
import type { ClientActor } from '../../src/client/client-actor.ts';
import { EmbeddedClient } from '../../src/client/embedded-client.ts';
import type { ClientOptions } from '../../src/client/options.ts';
import { allocateFailures, FailureBoard } from '../../src/client/routing/failure-board.ts';
import { viewOf } from '../../src/protocol/bytes.ts';
import { batchField } from '../../src/protocol/command.ts';
import {
  clientFrame,
  leaderHintBytes,
  noActor,
  type RejectionReason,
  readHeaderBytes,
  rejectionBytes,
  rejectionCode,
} from '../../src/protocol/frames.ts';
import type { StoreOptions } from '../../src/replica/boot.ts';
import { StoreReader } from '../../src/state-machine/reader.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { ManualClock } from './manual-clock.ts';

/** How a node handles a request. */
export type Reaction =
  | 'respond'
  /** The request is dropped. */
  | 'lose'
  /** The request is applied, but its response is lost. */
  | 'lose-response'
  /** The request is applied, and its response is sent twice. */
  | 'respond-twice'
  /** The request arrives twice, and both copies are processed. */
  | 'copy'
  /** The request is held until `release()`. */
  | 'hold'
  | { readonly refuse: RejectionReason; readonly leader?: string };

/** A request as a node sees it; the body is a copy. */
export interface Request {
  readonly node: string;
  readonly kind: 'write' | 'read';
  readonly requestId: number;
  readonly body: Buffer;
}

export interface FakeClusterOptions {
  readonly nodes?: readonly string[];
  readonly client?: ClientOptions;
  readonly link?: RingOptions;
  readonly store?: StoreOptions;
  /** Routes client frames through the supervisor, as when network faults are injected. */
  readonly isRouted?: boolean;
  /** The maximum size of one part of a read response, in bytes. */
  readonly fragmentBytesMax?: number;
  /** The data format that the client assumes the nodes to use. */
  readonly hostFormat?: () => number;
  /** The state machines that the client assumes the nodes to have. */
  readonly machines?: readonly string[];
}

const clientActor: ActorId = 20;

export class FakeCluster implements AsyncDisposable {
  readonly clock: ManualClock = new ManualClock();
  readonly machine: StateMachine;
  readonly client: EmbeddedClient;
  readonly nodes: FakeNode[] = [];
  /** Every request that arrived, in order. */
  readonly requests: Request[] = [];
  /** Decides the reaction to each request. */
  reaction: (request: Request) => Reaction = () => 'respond';
  lastIndex = 0;
  hasLeft = false;
  /** Tells the client which nodes have failed permanently. */
  readonly failures: FailureBoard;

  readonly #space = new Space(allocateSpace(32));
  readonly #supervisor: Mailbox;
  readonly #members: MemberTable;
  readonly #writers: Map<ActorId, LinkWriter>;
  /** Starts a node. The function that it returns gives the client its links. */
  readonly #build: (member: Member) => () => void;

  constructor(options: FakeClusterOptions = {}) {
    const { nodes: ids = ['n1', 'n2', 'n3'], link = {}, isRouted = false, hostFormat } = options;
    this.machine = new StateMachine(options.store);
    this.#space.setIncarnation(clientActor, 1);
    this.#space.setIncarnation(supervisorId, 1);
    const detourBuffers = allocateLink(clientActor, supervisorId);
    const detour = new LinkWriter(this.#space, detourBuffers);
    const mailbox = new Mailbox(this.#space, clientActor);
    const writers = new Map<ActorId, LinkWriter>();
    const supervisor = new Mailbox(this.#space, supervisorId);
    supervisor.attach(detourBuffers);
    this.#build = ({ id, actor }) => {
      const to = allocateLink(clientActor, actor, link);
      const from = allocateLink(actor, clientActor, link);
      const writer = new LinkWriter(this.#space, to, detour);
      writer.memory.setRouted(isRouted);
      this.nodes.push(new FakeNode({ id, actor }, { space: this.#space, to, from, cluster: this }));
      return () => {
        mailbox.attach(from);
        writers.set(actor, writer);
      };
    };
    this.#writers = writers;
    for (const [at, id] of ids.entries()) this.#build({ id, actor: at + 1 })();
    this.#supervisor = supervisor;
    const actor: ClientActor = {
      id: clientActor,
      space: this.#space,
      mailbox,
      link: (peer) => writers.get(peer),
    };
    const members = createMemberTable(this.nodes);
    this.failures = new FailureBoard(allocateFailures(16), members);
    this.#members = members;
    this.fragmentBytesMax = options.fragmentBytesMax ?? 2 ** 15;
    this.client = new EmbeddedClient({
      actor,
      members,
      options: options.client ?? {},
      clock: this.clock,
      failures: this.failures,
      machines: options.machines ?? [],
      peer: hostFormat && {
        owner: 'guest',
        reader: new StoreReader([]),
        hasHost: () => true,
        hostFormat,
        findRevision: (onFound) => onFound(0),
      },
      leave: () => {
        this.hasLeft = true;
      },
    });
  }

  readonly fragmentBytesMax: number;

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
  }

  node(id: string): FakeNode {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** Starts a learner. Returns a function that links the client to it. */
  add(row: MemberRow): () => void {
    const { all, configuration, memory } = this.#members;
    const learners = [...configuration.learners, row.id];
    const members = [...all, row];
    publishMembership(memory, { members, configuration: { ...configuration, learners } });
    return this.#build(row);
  }

  /** Removes a node, and frees its slot and its actor id. */
  remove(id: string): MemberRow {
    const { all, configuration, memory } = this.#members;
    const row = this.#members.withId(id) as MemberRow;
    this.node(id).die();
    this.nodes.splice(this.nodes.indexOf(this.node(id)), 1);
    this.#writers.delete(row.actor);
    const others = (ids: readonly string[]): string[] => ids.filter((other) => other !== id);
    publishMembership(memory, {
      members: all.filter((other) => other !== row),
      configuration: {
        voters: others(configuration.voters),
        learners: others(configuration.learners),
      },
    });
    return row;
  }

  /** Sends the calls of this tick, and runs the client and the nodes until all are idle. */
  async settle(): Promise<void> {
    let isMoving = true;
    while (isMoving) isMoving = await this.round();
  }

  /** Runs the client and each node once. Returns false if all were idle. */
  async round(): Promise<boolean> {
    await new Promise(setImmediate);
    const moved = [this.#route(), ...this.nodes.map((node) => node.turn()), this.client.turn()];
    return moved.includes(true);
  }

  /** Lets time pass as a busy event loop would: in small steps, with work between them. */
  async advance(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    await this.settle();
    while (this.clock.nowMs() < endMs) {
      this.clock.advance(Math.min(5, endMs - this.clock.nowMs()));
      await this.settle();
    }
  }

  /** Forwards the frames that were routed through the supervisor. */
  #route(): boolean {
    const count = this.#supervisor.drain((frame) => {
      this.nodes.find(({ actor }) => actor === frame.destination)?.arrive(frame);
    });
    this.#supervisor.release();
    return count > 0;
  }

  /** Applies a write to the state machine, and returns the response. */
  apply(body: Buffer): Buffer {
    this.lastIndex += 1;
    let response = Buffer.alloc(0);
    const payload = { bytes: body, start: 0, end: body.length };
    this.machine.apply(payload, { index: this.lastIndex, term: 1 }, (bytes) => {
      response = Buffer.from(bytes);
    });
    return response;
  }

  /** Returns the response to a read. It is empty for a read that waits for changes. */
  query(body: Buffer): Buffer {
    const request = { bytes: body, start: readHeaderBytes, end: body.length };
    const response = this.machine.query(request, this.lastIndex);
    return Buffer.from(response?.bytes.subarray(response.start, response.end) ?? []);
  }
}

interface NodeEnvironment {
  readonly space: Space;
  readonly to: LinkBuffers;
  readonly from: LinkBuffers;
  readonly cluster: FakeCluster;
}

export class FakeNode {
  readonly id: string;
  readonly actor: ActorId;
  /** While true, the node does not read its mailbox, like a paused thread. */
  isPaused = false;
  holdFrames = 0;
  readonly #around: NodeEnvironment;
  #mailbox: Mailbox | undefined;
  #writer: LinkWriter | undefined;
  #held: Request[] = [];
  #unsent: { lane: Lane; kind: number; body: Uint8Array; requestId: number }[] = [];
  #incarnation = 0;

  constructor({ id, actor }: Member, environment: NodeEnvironment) {
    this.id = id;
    this.actor = actor;
    this.#around = environment;
    this.start();
  }

  /** Restarts the node. Frames sent to its previous incarnation are never delivered. */
  start(): void {
    const { space, to, from } = this.#around;
    this.#incarnation += 1;
    space.setIncarnation(this.actor, this.#incarnation);
    this.#mailbox = new Mailbox(space, this.actor);
    this.#mailbox.attach(to);
    this.#writer = new LinkWriter(space, from);
  }

  die(): void {
    this.#around.space.setIncarnation(this.actor, 0);
    this.#mailbox = undefined;
    this.#writer = undefined;
    this.#held = [];
    this.#unsent = [];
  }

  /** Sends the client a leader hint. */
  hint(leader: string | undefined, term: number): void {
    const body = Buffer.alloc(leaderHintBytes);
    body.writeUInt32LE(this.#actorOf(leader), 0);
    body.writeDoubleLE(term, 8);
    this.send(clientFrame.leaderHint, body, 0);
  }

  /** Processes the requests that were held. */
  release(reaction: Reaction = 'respond'): void {
    const held = this.#held;
    this.#held = [];
    for (const request of held) this.#meet(request, reaction);
  }

  turn(): boolean {
    if (this.isPaused || this.#mailbox === undefined) return false;
    const count = this.#mailbox.drain((frame) => this.arrive(frame));
    this.#mailbox.release();
    return this.#flush() || count > 0;
  }

  /** If the ring buffer is full, the frame waits for the next turn. */
  #flush(): boolean {
    const waiting = this.#unsent.length;
    for (let next = this.#unsent[0]; next; next = this.#unsent[0]) {
      if (!this.#writer?.send(next.lane, next.kind, next.body, next.requestId)) break;
      this.#unsent.shift();
    }
    return this.#unsent.length < waiting;
  }

  arrive(frame: Frame): void {
    if (frame.kind === clientFrame.hold) {
      this.holdFrames += 1;
      return;
    }
    const { cluster } = this.#around;
    const request = this.#requestOf(frame);
    cluster.requests.push(request);
    this.#meet(request, cluster.reaction(request));
  }

  send(kind: number, body: Uint8Array, requestId: number): void {
    const lane = kind === clientFrame.partOfResponse ? 'bulk' : 'control';
    this.#unsent.push({ lane, kind, body, requestId });
    this.#flush();
  }

  #meet(request: Request, reaction: Reaction): void {
    if (typeof reaction === 'object') this.#refuse(request, reaction.refuse, reaction.leader);
    else if (reaction === 'hold') this.#held.push(request);
    else if (reaction !== 'lose') {
      this.#respond(
        request,
        reaction === 'lose-response' ? 0 : reaction === 'respond-twice' ? 2 : 1,
      );
      if (reaction === 'copy') this.#respond(request, 1);
    }
  }

  #respond({ kind, body, requestId }: Request, times: number): void {
    const { cluster } = this.#around;
    if (kind === 'write') {
      const response = cluster.apply(body);
      for (let time = 0; time < times; time += 1)
        this.send(clientFrame.writeResponse, response, requestId);
      return;
    }
    const response = cluster.query(body);
    for (let time = 0; time < times; time += 1) {
      for (const part of this.parts(response))
        this.send(clientFrame.partOfResponse, part, requestId);
    }
  }

  /** Splits a read response into the parts in which it is sent. */
  parts(response: Buffer): Buffer[] {
    const { fragmentBytesMax } = this.#around.cluster;
    const parts: Buffer[] = [];
    for (let offset = 0; offset < response.length; offset += fragmentBytesMax) {
      const part = Buffer.alloc(readHeaderBytes);
      part.writeUInt32LE(offset, 0);
      part.writeUInt32LE(response.length, 4);
      parts.push(Buffer.concat([part, response.subarray(offset, offset + fragmentBytesMax)]));
    }
    return parts;
  }

  #refuse({ requestId }: Request, reason: RejectionReason, leader: string | undefined): void {
    const body = Buffer.alloc(rejectionBytes);
    body.writeUInt32LE(rejectionCode[reason], 0);
    body.writeUInt32LE(this.#actorOf(leader), 4);
    this.send(clientFrame.refusal, body, requestId);
  }

  #requestOf({ kind, correlationId, bytes, start, end }: Frame): Request {
    return {
      node: this.id,
      kind: kind === clientFrame.write ? 'write' : 'read',
      requestId: correlationId,
      body: Buffer.from(bytes.subarray(start, end)),
    };
  }

  #actorOf(id: string | undefined): ActorId {
    return id === undefined ? noActor : this.#around.cluster.node(id).actor;
  }
}

export interface Serials {
  readonly clientId: number;
  readonly firstSerial: number;
  readonly lowestSerial: number;
  readonly count: number;
}

/** The serial numbers of a write, from its header. */
export function serialsOf({ body }: Request): Serials {
  const view = viewOf(body);
  return {
    clientId: view.getFloat64(batchField.clientId, true),
    firstSerial: view.getFloat64(batchField.firstSerial, true),
    lowestSerial: view.getFloat64(batchField.lowestSerial, true),
    count: view.getUint32(batchField.count, true),
  };
}
