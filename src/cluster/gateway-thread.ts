/**
 * Starts and controls a cluster's gateway thread, from the thread that created the cluster.
 *
 * The gateway (`sharing/gateway/gateway.ts`) listens on a socket in the data directory, and lets
 * other processes reach the nodes: operators such as CLI commands, and the client processes of a
 * shared store. Every cluster with a `dataDir` has one. The process that runs the nodes is called
 * the host.
 *
 * `GatewayThread` keeps the gateway informed of membership changes and cluster events. On exit,
 * `GatewayThread` removes the socket, or leaves a marker from which the next host can tell that
 * this one crashed.
 */

import type { Child } from '../actor/supervisor/child.ts';
import type { Inheritance } from '../actor/supervisor/preloads.ts';
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { isRaftError } from '../base/errors.ts';
import type { MemberRow } from '../base/memory/member-table.ts';
import { wallClockMs } from '../base/time/clock.ts';
import type { NodeId } from '../raft/index.ts';
import type { NodeRecord } from '../replica/node/node-record.ts';
import { allocateTimeline, RevisionTimeline } from '../replica/node/revision-timeline.ts';
import type {
  Access,
  GatewayNode,
  GatewayNodes,
  GatewayRecord,
} from '../sharing/gateway/startup-record.ts';
import { cleanFolder } from '../sharing/peer/leftovers.ts';
import type { Settings } from '../sharing/socket/notices.ts';
import type { HostRun } from '../sharing/socket/presence.ts';
import { hostName, SocketFolder, socketPlacesOf } from '../sharing/socket/socket-folder.ts';
import type { EndedRun } from '../state-machine/state.ts';
import type { ClusterEvent } from '../status/event.ts';
import { threadLimits } from './address-space.ts';
import type { ClusterMembers, MemberNode } from './members.ts';
import type { ResolvedOptions } from './options.ts';
import { thisProcess } from './this-process.ts';
import { threadUrl } from './thread-source.ts';

export interface GatewayParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
  readonly access: Access;
}

/**
 * Exit codes that do not count as a crash. SIGINT and SIGTERM handlers usually exit with 130 and
 * 143.
 */
const orderlyExitCodes = [0, 130, 143];

export class GatewayThread {
  readonly actor: number;
  readonly #nodes = new Map<NodeId, GatewayNode>();
  readonly #parts: GatewayParts;
  readonly #folder: SocketFolder;
  #host: HostRun = thisProcess();
  /** The startup steps that must still finish before the nodes can serve requests. */
  readonly #pendingSteps = new Set(['replay', 'election']);
  #isStarted = false;
  /** Where the cluster's previous run ended, saved from a removed node for the gateway. */
  #lastRun: EndedRun | undefined;

  constructor(parts: GatewayParts) {
    const { supervisor, members, options } = parts;
    this.#parts = parts;
    this.#folder = new SocketFolder(socketPlacesOf(options.layout?.founders ?? {}));
    this.actor = supervisor.allocateActor();
    for (const node of members.nodes) this.#register(node);
    // No actor is running yet, so these connections complete immediately.
    for (const { actor } of members.nodes) void supervisor.connect(this.actor, actor);
  }

  /**
   * Removes what dead processes left in the socket directory. The data directories must be locked.
   */
  removeLeftovers(): Promise<void> {
    return cleanFolder(this.#folder);
  }

  /**
   * Whether the cluster's start must wait for the gateway. That is the case unless the store is
   * private (open only to operators) and no other process has a liveness socket, by which a process
   * shows that it uses the store. Only a future operator can then need the gateway.
   */
  get isNeededAtStartup(): boolean {
    return this.#parts.access !== 'private' || this.#folder.livenessSockets.length > 0;
  }

  /**
   * Returns the gateway-related fields of a node's startup data. `timeline` is the shared memory in
   * which the node maps times to revisions, for the watches of other processes.
   */
  startupDataFor({ id }: MemberRow): Required<Pick<NodeRecord, 'gateway' | 'timeline'>> {
    // With `hasPeers`, a starting node asks which history the watches of other processes still
    // need.
    const hasPeers = this.#isStarted || this.#folder.livenessSockets.length > 0;
    const { timeline } = this.#nodes.get(id) as GatewayNode;
    return { gateway: { actor: this.actor, hasPeers }, timeline };
  }

  /**
   * Registers a new node with the gateway. Call this once the node is in the member table and has
   * its memory slot, and start the node only after it resolves. By then the gateway has the node's
   * memory and links, or will get them when it starts.
   */
  async addNode(node: MemberNode): Promise<void> {
    this.#register(node);
    await this.#parts.supervisor.connect(this.actor, node.actor);
    await this.#send('setNodes', () => this.#currentNodes);
  }

  /**
   * Unregisters a removed node. Call this after the node has left the member table and its memory
   * slot, and before its actor id is reused.
   */
  async removeNode({ id, actor }: MemberRow): Promise<void> {
    const node = this.#nodes.get(id);
    if (node === undefined) return;
    this.#lastRun ??= new RevisionTimeline(node.timeline).lastRun;
    this.#nodes.delete(id);
    await this.#parts.supervisor.disconnect(this.actor, actor);
    await this.#send('setNodes', () => this.#currentNodes);
  }

  #register({ id, actor, slot, gaugeMemory: gauges }: MemberNode): void {
    this.#nodes.set(id, { id, actor, slot, gauges, timeline: allocateTimeline() });
  }

  get #currentNodes(): GatewayNodes {
    const stores = this.#parts.members.stores.memories;
    return { all: [...this.#nodes.values()], stores, lastRun: this.#lastRun };
  }

  get #child(): Child | undefined {
    return this.#parts.supervisor.children.find(({ actor }) => actor === this.actor);
  }

  /**
   * Forwards an event to the client processes of a shared store. Events are dropped while the
   * gateway is down.
   */
  publish(event: ClusterEvent): void {
    if (event.kind === 'leader-elected') this.markStepDone('election');
    const child = this.#child;
    if (this.#parts.access !== 'shared' || child?.state !== 'ready') return;
    child.call('publish', [event]).catch(() => undefined);
  }

  /**
   * Marks a startup step as finished. After both, records the time at which the host became ready,
   * which operators see as the end of the downtime.
   */
  markStepDone(step: 'replay' | 'election'): void {
    if (!this.#pendingSteps.delete(step) || this.#pendingSteps.size > 0) return;
    const readyAt = wallClockMs();
    this.#host = { ...this.#host, readyAt };
    this.#send('noteReady', () => readyAt).catch(() => undefined);
  }

  /**
   * Sends an update to the gateway. If the thread is down or dies during the call, it gets the same
   * information in the startup data of its next start.
   */
  async #send(method: 'setNodes' | 'noteReady', getUpdate: () => unknown): Promise<void> {
    const child = this.#child;
    if (child?.state === 'starting') await this.#untilStarted();
    if (child?.state !== 'ready') return;
    try {
      await child.call(method, [getUpdate()]);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_NODE_DOWN') && !isRaftError(error, 'RAFT_STOPPED')) throw error;
    }
  }

  /** Resolves when the thread is ready or has exited. The startup timeout limits the wait. */
  #untilStarted(): Promise<void> {
    return new Promise((resolve) => {
      const listener = this.#parts.supervisor.subscribe((event) => {
        if ((event.kind !== 'ready' && event.kind !== 'down') || event.actor !== this.actor) return;
        listener[Symbol.dispose]();
        resolve();
      });
    });
  }

  /** Starts the gateway, and resolves when it is listening. The data directories must be locked. */
  async start(clusterId: string, inheritance: Inheritance): Promise<void> {
    const { supervisor, members, options, access } = this.#parts;
    const data = (): GatewayRecord => ({
      places: this.#folder.places,
      access,
      clusterId,
      settings: settingsOf(options),
      pid: process.pid,
      host: this.#host,
      machineVersions: options.machineVersions,
      members: members.table.memory,
      failures: members.failures,
      nodes: this.#currentNodes,
    });
    // The id must differ from the name of every node, including nodes that are added later.
    const id = `the gateway of run ${options.newClusterId}`;
    this.#isStarted = true;
    const { showsCrash: followsCrash } = this.#folder;
    this.#host = { ...this.#host, followsCrash, ...(access === 'command' && { isCommand: true }) };
    this.#folder.removeWithDrafts(hostName);
    try {
      await supervisor.start({
        id,
        actor: this.actor,
        worker: threadUrl('gateway'),
        data,
        inheritance,
        resourceLimits: { maxYoungGenerationSizeMb: 8, ...threadLimits() },
        startTimeoutMs: options.startTimeoutMs,
        shutdownTimeoutMs: 1000,
      });
    } catch (error) {
      const { cause } = error as Error;
      throw isRaftError(cause, 'RAFT_STORAGE_FAILED') ? cause : error;
    }
  }

  /**
   * Removes the gateway's socket. Call this after the thread has exited, and before the directories
   * are unlocked.
   *
   * The next host interprets a leftover socket as a crash. A killed process leaves its socket
   * behind, so an exit with an error code leaves a marker file to the same effect.
   */
  removeSocket(exitCode = 0): void {
    if (!this.#isStarted) return;
    const folder = this.#folder;
    folder.removeWithDrafts(hostName);
    const { isCommand, followsCrash } = this.#host;
    // A CLI command preserves the crash marker that it found, whatever its own exit code.
    const isCrash = isCommand ? followsCrash : !orderlyExitCodes.includes(exitCode);
    if (isCrash) folder.markCrash();
    else folder.removeIfEmpty();
  }
}

/** Extracts the settings that the processes of a shared store compare when they connect. */
export function settingsOf(options: ResolvedOptions): Settings {
  const { entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs } = options;
  // Use the initial members, on which processes agree no matter when they started.
  const nodes = options.layout?.stored?.founders ?? options.nodes;
  const limits = { entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs };
  const codec = options.statedCodec ?? (options.isRaw ? 'balsa' : options.codec);
  return { nodes, codec, machines: Object.keys(options.machines), ...limits };
}
