/**
 * Network fault injection for a live (not simulated) cluster. `NetworkFaults` implements the
 * `Cluster` methods `partition`, `link`, `rule`, `heal`, `slowMotion`, `onMessage`, `held` and
 * `inject`.
 *
 * Nodes and clients normally send frames straight to each other's mailboxes in shared memory. When
 * a fault covers a link, its frames detour through a router, which drops, delays, holds or alters
 * them. This class resolves each fault's targets, installs the fault in the router, returns a
 * `Fault` handle that heals it, and reports both steps as events.
 *
 * The other files in this directory handle node and disk faults (`node-faults.ts`), validation
 * (`fault-resolver.ts`), and the effect of faults on clients' leases (`silent-clients.ts`).
 */

import { throwUncaught } from '../../actor/actor.ts';
import { envelopeBytes, readEnvelope, writeEnvelope } from '../../actor/mailbox/envelope.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import { type ActorId, supervisorId } from '../../actor/space.ts';
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import type { Supervisor } from '../../actor/supervisor/supervisor.ts';
import { RaftError } from '../../base/errors.ts';
import { isRecord } from '../../base/options/fields.ts';
import { checkOptions, type OptionTable, text } from '../../base/options/options.ts';
import { Prng } from '../../base/prng.ts';
import { unscoped } from '../../base/runtime/scope.ts';
import {
  type Installed,
  type PartitionOptions,
  partitionOptions,
  type ReleaseOptions,
} from '../../network/installed.ts';
import type { TrafficCounters } from '../../network/link.ts';
import { LiveNetwork } from '../../network/live/live-network.ts';
import { bufferOf, type RoutedFrame, type SeenFrame } from '../../network/live/router.ts';
import type { ThreadSpec } from '../../network/live/router-thread.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions, Rule } from '../../network/rule.ts';
import type { Selector } from '../../network/selector.ts';
import { ownerName } from '../../protocol/frames.ts';
import type { NodeId } from '../../raft/index.ts';
import { type MessageRecord, recordOf } from '../../replica/records/message-record.ts';
import { frameOfRecord } from '../../replica/records/record-frame.ts';
import { decodeMessage, frameName } from '../../replica/wire.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { FaultEffect, HeldMessage, SeenMessage } from '../../status/network-status.ts';
import { isAddressSpaceLimited } from '../address-space.ts';
import type { ClusterMembers } from '../members.ts';
import type { ResolvedOptions } from '../options.ts';
import { threadUrl } from '../thread-source.ts';
import type { WithClients } from './client-objects.ts';
import { FaultResolver } from './fault-resolver.ts';
import { SilentClients } from './silent-clients.ts';
import { SlowMotion, type SlowMotionOptions, slowMotionOptions } from './slow-motion.ts';

/**
 * A handle to an active network fault, such as a partition. Disposing the handle removes the fault
 * and delivers any messages that it held back.
 */
export interface Fault extends Disposable {
  /**
   * The fault's name, such as `partition halves`. The cluster uses this name when it reports the
   * fault in its events and its summary.
   */
  readonly name: string;
  /** What the network fault does: its kind, and the links or messages that it affects. */
  readonly effect: FaultEffect;
  /** Whether the fault is still active. False once it is healed. */
  readonly isInstalled: boolean;
  /**
   * Removes the network fault. Messages that the fault held back are delivered, unless you pass
   * `{ deliver: false }`.
   */
  release(options?: ReleaseOptions): void;
}

/**
 * A Raft message that you write yourself, to test how a node reacts to it. `cluster.inject`
 * delivers the message as if another node had sent it.
 */
export interface InjectedMessage extends MessageRecord {
  /** The node that the message claims to come from. */
  readonly source: NodeId;
  /** The node that receives the message. */
  readonly destination: NodeId;
}

export const messageOptions: OptionTable<InjectedMessage> = {
  source: text('a node name'),
  destination: text('a node name'),
  type: text('a message type'),
  fields: {
    expected: 'an object with the fields of the message',
    accept: (fields) =>
      isRecord(fields) ? { ...(fields as InjectedMessage['fields']) } : undefined,
  },
};

export interface NetworkFaultsOptions {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  /** The router's actor id, from `Supervisor.allocateRouter`. */
  readonly router: ActorId;
  readonly options: ResolvedOptions;
  /** Returns the current leader, for selectors that are resolved when a fault is installed. */
  readonly leaderId: () => NodeId | undefined;
  readonly onInstalled: (name: string) => void;
  readonly onHealed: (name: string) => void;
}

export class NetworkFaults {
  readonly #options: NetworkFaultsOptions;
  readonly #network: LiveNetwork;
  readonly #resolver: FaultResolver;
  readonly #faults = new Set<Fault>();
  /** For each partition, the extra cuts that extend it to nodes added later. */
  readonly #additions = new WeakMap<Fault, Installed[]>();
  readonly #viewers = new Set<(message: SeenMessage) => void>();
  readonly #slowMotion: SlowMotion;
  readonly #silent: SilentClients;
  /**
   * The handle from the latest `slowMotion` call, which is the only one that can end it. Cleared on
   * close.
   */
  #slowMotionHandle: Disposable | undefined;

  constructor(options: NetworkFaultsOptions) {
    const { supervisor, members } = options;
    const { seed, threads } = options.options;
    this.#options = options;
    this.#resolver = new FaultResolver({
      nodes: () => members.table.ids,
      learners: () => members.table.configuration.learners,
      clients: () => [...members.clients.keys()],
      leaderId: options.leaderId,
      ownerOf: this.ownerOf,
      prng: new Prng(seed).fork('selectors'),
    });
    this.#silent = new SilentClients(supervisor.space, members);
    this.#network = new LiveNetwork({
      supervisor,
      actor: options.router,
      seed,
      kindOf: frameName,
      contentOf: decodeMessage,
      threadSpec: () => (threads === 0 ? undefined : routerThread()),
      onChange: () => this.#silent.update(this.#network),
      onSeen: (seen) => this.#notifyViewers(seen),
    });
    this.#slowMotion = new SlowMotion(this.#network, supervisor.space.clock, options.options);
  }

  /** The installed faults, oldest first. */
  get all(): readonly Fault[] {
    return [...this.#faults];
  }

  /**
   * Handles a cluster event. Whether a client is cut off also depends on the state of the nodes
   * that it can reach, so that is evaluated again.
   */
  handleEvent(event: ClusterEvent): void {
    if (event.kind === 'leader-elected') this.#silent.leaderId = event.nodeId;
    if ('nodeId' in event || 'configuration' in event) this.#silent.update(this.#network);
  }

  /**
   * Returns the unique lease owner name of the open client with this id, or `undefined` if there is
   * none.
   */
  readonly ownerOf = (id: string): string | undefined => {
    const { members, supervisor, options } = this.#options;
    const actor = members.clients.get(id);
    if (actor === undefined) return undefined;
    return ownerName(options.newClusterId, actor, supervisor.space.incarnation(actor));
  };

  addClient(actor: number, name?: string): void {
    this.#network.addEnd({
      id: this.#options.members.addClient(actor, name),
      group: 'clients',
      actor,
    });
  }

  removeClient(actor: number): void {
    const name = this.#options.members.removeClient(actor);
    if (name !== undefined) this.#network.removeEnd(name);
  }

  /**
   * Registers a new node, once its links exist. In each installed partition, the node is placed on
   * the same side as `twin`.
   */
  addNode(id: NodeId, twin?: NodeId): void {
    const network = this.#network;
    const { members } = this.#options;
    network.addEnd({ id, group: 'nodes', actor: members.node(id).actor });
    const exists = (end: string): boolean => end !== id && members.ends().has(end);
    for (const fault of this.#faults) {
      const { effect, name } = fault;
      if (effect.kind !== 'partition') continue;
      const links = effect.links.flatMap(({ source, destination }) => {
        if (source === twin && exists(destination)) return [{ source: id, destination }];
        return destination === twin && exists(source) ? [{ source, destination: id }] : [];
      });
      if (links.length === 0) continue;
      this.#additions.get(fault)?.push(network.partition(links, { mode: effect.mode, name }));
      Object.assign(effect, { links: [...effect.links, ...links] });
    }
  }

  removeNode(id: NodeId): void {
    this.#network.removeEnd(id);
  }

  /**
   * Returns the nodes that a selector refers to right now. Pass `leaderId` to use a leader that the
   * caller has just observed.
   */
  resolve(who: Selector, leaderId?: NodeId): NodeId[] {
    return this.#resolver.nodes(who, leaderId);
  }

  /** Installs a partition. `defaultName` is its name if the options do not set one. */
  partition(
    given: WithClients<PartitionShape>,
    options: PartitionOptions = {},
    defaultName?: string,
  ): Fault {
    const { mode } = checkOptions(partitionOptions, options, 'partition');
    const { shape, links } = this.#resolver.partition(given);
    const name = options.name ?? defaultName ?? `partition ${shape.kind}`;
    const installed = this.#network.partition(links, { mode, name });
    return this.#install(name, installed, { kind: 'partition', links, mode });
  }

  link(given: WithClients<LinkOptions>): Fault {
    const options = this.#resolver.link(given);
    return this.#install('link', this.#network.link(guarded(options)), {
      kind: 'link',
      options,
    });
  }

  rule(given: WithClients<Rule>): Fault {
    const rule = this.#resolver.rule(given);
    const installed = this.#network.install(guarded(rule));
    return this.#install(installed.name, installed, { kind: 'rule', rule });
  }

  heal(options?: ReleaseOptions): void {
    const healed = [...this.#faults];
    this.#network.heal(options);
    this.#slowMotion.reinstall();
    this.#faults.clear();
    this.#updateQuiescence();
    for (const { name } of healed) this.#options.onHealed(name);
  }

  get hopMs(): number {
    return this.#slowMotion.hopMs;
  }

  set hopMs(hopMs: number) {
    this.#slowMotion.hopMs = hopMs;
    this.#updateQuiescence();
  }

  /** See `Cluster.slowMotion`. */
  slowMotion(options: SlowMotionOptions): Disposable {
    this.hopMs = checkOptions(slowMotionOptions, options).hopMs;
    const end = (): void => {
      if (this.#slowMotionHandle === handle) this.hopMs = 0;
    };
    const handle = { [Symbol.dispose]: end };
    this.#slowMotionHandle = handle;
    return handle;
  }

  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    // Wrap the function, because the same one may be registered twice.
    const own = (message: SeenMessage): void => unscoped(() => viewer(message));
    const remove = (): void => {
      this.#viewers.delete(own);
      this.#network.setWatched(this.#viewers.size > 0);
    };
    this.#viewers.add(own);
    this.#network.setWatched(true);
    return { [Symbol.dispose]: remove };
  }

  /** The messages between nodes that are held back, oldest first. */
  held(): HeldMessage[] {
    return this.#network.router.call('held').map((frame) => this.#messageOf(frameOf(frame)));
  }

  #notifyViewers({ frame: routed, at, arrivesAt }: SeenFrame): void {
    const { members } = this.#options;
    if (this.#viewers.size === 0) return;
    if (!members.isNode(routed.source) || !members.isNode(routed.destination)) return;
    const frame = frameOf(routed);
    const byteLength = frame.end - frame.start;
    const message = this.#messageOf(frame, {
      kind: frameName(frame.kind),
      byteLength,
      at,
      arrivesAt,
    });
    for (const viewer of this.#viewers) callGuarded(viewer, message);
  }

  #messageOf<Details>(frame: Frame, details?: Details): HeldMessage & Details {
    const { members } = this.#options;
    return {
      ...(details as Details),
      source: members.endOf(frame.source),
      destination: members.endOf(frame.destination),
      get record(): MessageRecord {
        return recordOf(frame) ?? { type: `kind ${frame.kind}`, fields: {} };
      },
    };
  }

  /**
   * Puts a message into a node's mailbox, bypassing every rule and partition. Returns false, and
   * does nothing, if the message type is unknown or the node is down.
   *
   * Throws `RAFT_UNKNOWN_NODE`, `RAFT_INVALID_OPTION` for invalid fields, and `RAFT_OVERLOADED`
   * when the mailbox is full.
   */
  inject(message: InjectedMessage): boolean {
    const { source, destination, ...record } = checkOptions(messageOptions, message, 'message');
    const { members, supervisor } = this.#options;
    const [from, to] = [members.node(source).actor, members.node(destination).actor];
    const bare = frameOfRecord(record);
    const destinationIncarnation = supervisor.space.incarnation(to);
    // An incarnation numbers the starts of an actor, and is 0 while the actor is down.
    if (bare === undefined || destinationIncarnation === 0) return false;
    const memory = new ArrayBuffer(envelopeBytes + bare.body.length);
    const bytes = Buffer.from(memory);
    writeEnvelope(new Int32Array(memory, 0, envelopeBytes >> 2), 0, {
      source: from,
      destination: to,
      sourceIncarnation: supervisor.space.incarnation(from),
      destinationIncarnation,
      kind: bare.kind,
      // No sender is waiting for a response, and the source never uses this id.
      correlationId: 0,
    });
    bytes.set(bare.body, envelopeBytes);
    const frame = { bytes, lane: bare.lane, source: from, destination: to };
    if (this.#network.router.call('inject', frame)) return true;
    throw new RaftError(
      'RAFT_OVERLOADED',
      `Cannot inject the message: the incoming queue of ${destination} is full. Try again ` +
        'later.',
      {
        details: { outcome: 'rejected', nodeId: destination },
      },
    );
  }

  /** The counters of what the router did with frames, summed over all links. */
  get totals(): TrafficCounters {
    return this.#network.router.call('totals');
  }

  close(): Promise<void> {
    this.#slowMotionHandle = undefined;
    return this.#network.close();
  }

  #install(name: string, installed: Installed, effect: FaultEffect): Fault {
    const additions: Installed[] = [];
    const release = (options?: ReleaseOptions): void => {
      if (!installed.isInstalled) return;
      for (const part of [installed, ...additions]) part.release(options);
      if (!this.#faults.delete(fault)) return;
      this.#updateQuiescence();
      this.#options.onHealed(name);
    };
    const fault: Fault = {
      name,
      effect,
      get isInstalled() {
        return installed.isInstalled;
      },
      release,
      [Symbol.dispose]: () => release(),
    };
    this.#faults.add(fault);
    this.#additions.set(fault, additions);
    this.#updateQuiescence();
    this.#options.onInstalled(name);
    return fault;
  }

  /**
   * Keeps the nodes from becoming quiescent (idle, without heartbeats) while a fault or slow motion
   * is active.
   */
  #updateQuiescence(): void {
    const isFaulty = this.#faults.size > 0 || this.hopMs > 0;
    this.#options.supervisor.space.setWaiting(supervisorId, isFaulty);
  }
}

/**
 * Describes a dedicated thread for the router, or returns `undefined` to keep it on this thread.
 */
function routerThread(): ThreadSpec | undefined {
  // Under `ulimit -v`, the cluster was sized to fit the address space, and what remains is for
  // nodes and the application.
  if (isAddressSpaceLimited()) return undefined;
  const resourceLimits = { maxYoungGenerationSizeMb: 8 };
  const options = { ...withoutPreloads(), resourceLimits };
  return { worker: threadUrl('router'), options };
}

function frameOf(routed: RoutedFrame): Frame {
  const bytes = bufferOf(routed);
  return {
    ...readEnvelope(bytes),
    lane: routed.lane,
    bytes,
    start: envelopeBytes,
    end: bytes.length,
  };
}

/** Wraps a rule's `content` predicate, so that an exception in it counts as no match. */
function guarded<T extends Pick<Rule, 'content'>>(rule: T): T {
  // Anything that is not a rule is passed on, and the network rejects it.
  const predicate = isObject(rule) ? rule.content : undefined;
  if (typeof predicate !== 'function') return rule;
  return { ...rule, content: (message: unknown) => callGuarded(predicate, message) ?? false };
}

/**
 * Calls an application callback. An error is reported as an uncaught exception, so that it cannot
 * stop the router.
 */
function callGuarded<Message, Result>(
  call: (message: Message) => Result,
  message: Message,
): Result | undefined {
  try {
    return call(message);
  } catch (error) {
    throwUncaught(error);
    return undefined;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
