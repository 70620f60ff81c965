/** Starts the gateway of a cluster that has a `dataDir` (`sharing/gateway/gateway.ts`). */

import type { Child } from '../actor/supervisor/child.js';
import type { Inheritance } from '../actor/supervisor/preloads.js';
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { isRaftError } from '../base/errors.js';
import type { MemberRow } from '../base/memory/member-table.js';
import { wallClockMs } from '../base/time/clock.js';
import type { NodeId } from '../raft/index.js';
import type { NodeRecord } from '../replica/node/node.js';
import { allocateTimeline, RevisionTimeline } from '../replica/node/revision-timeline.js';
import type {
  Access,
  GatewayNode,
  GatewayNodes,
  GatewayRecord,
} from '../sharing/gateway/record.js';
import { sweepFolder } from '../sharing/peer/leftovers.js';
import type { Settings } from '../sharing/socket/notices.js';
import type { HostRun } from '../sharing/socket/presence.js';
import { hostName, SocketFolder, socketPlacesOf } from '../sharing/socket/socket-folder.js';
import type { EndedRun } from '../state-machine/state.js';
import type { ClusterEvent } from '../status/event.js';
import type { ClusterMembers, MemberNode } from './members.js';
import type { ResolvedOptions } from './options.js';
import { threadLimits } from './reservation.js';
import { thisProcess } from './this-process.js';
import { threadUrl } from './thread-text.js';

export interface GatewayParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
  readonly access: Access;
}

/** 130 and 143 are the usual codes of handlers for SIGINT and SIGTERM. */
const orderlyExitCodes = [0, 130, 143];

export class GatewayThread {
  readonly actor: number;
  readonly #nodes = new Map<NodeId, GatewayNode>();
  readonly #parts: GatewayParts;
  readonly #folder: SocketFolder;
  #host: HostRun = thisProcess();
  /** What has to happen before the nodes serve. */
  readonly #awaited = new Set(['replay', 'election']);
  #isStarted = false;
  #lastRun: EndedRun | undefined;

  constructor(parts: GatewayParts) {
    const { supervisor, members, options } = parts;
    this.#parts = parts;
    this.#folder = new SocketFolder(socketPlacesOf(options.layout?.founders ?? {}));
    this.actor = supervisor.allocateActor();
    for (const node of members.nodes) this.#note(node);
    // Nobody runs yet, so the links are there at once.
    for (const { actor } of members.nodes) void supervisor.connect(this.actor, actor);
  }

  /** Removes what dead processes have left. The directories must be locked. */
  sweep(): Promise<void> {
    return sweepFolder(this.#folder);
  }

  /** Whether the start of the cluster waits for it. If not, only an operator may ever come. */
  get isNeededAtOnce(): boolean {
    return this.#parts.access !== 'private' || this.#folder.signs.length > 0;
  }

  /** What a node knows of it. */
  describeTo({ id }: MemberRow): Required<Pick<NodeRecord, 'gateway' | 'timeline'>> {
    // A node that joins asks which history the watches of other processes need.
    const hasPeers = this.#isStarted || this.#folder.signs.length > 0;
    const { timeline } = this.#nodes.get(id) as GatewayNode;
    return { gateway: { actor: this.actor, hasPeers }, timeline };
  }

  /**
   * Call it after the node has its row and occupies its slot. It may start when this has resolved.
   * The gateway then has its memory and its links, or gets them when it starts.
   */
  async addNode(node: MemberNode): Promise<void> {
    this.#note(node);
    await this.#parts.supervisor.connect(this.actor, node.actor);
    await this.#send('setNodes', () => this.#present);
  }

  /** Call it after the row is gone and the slot is vacated, before the actor is used again. */
  async removeNode({ id, actor }: MemberRow): Promise<void> {
    const node = this.#nodes.get(id);
    if (node === undefined) return;
    this.#lastRun ??= new RevisionTimeline(node.timeline).lastRun;
    this.#nodes.delete(id);
    await this.#parts.supervisor.disconnect(this.actor, actor);
    await this.#send('setNodes', () => this.#present);
  }

  #note({ id, actor, slot, gaugeMemory: gauges }: MemberNode): void {
    this.#nodes.set(id, { id, actor, slot, gauges, timeline: allocateTimeline() });
  }

  get #present(): GatewayNodes {
    const stores = this.#parts.members.stores.memories;
    return { all: [...this.#nodes.values()], stores, lastRun: this.#lastRun };
  }

  get #child(): Child | undefined {
    return this.#parts.supervisor.children.find(({ actor }) => actor === this.actor);
  }

  /** Tells the processes of a shared store. They hear nothing while the thread is down. */
  publish(event: ClusterEvent): void {
    if (event.kind === 'leader-elected') this.noteDone('election');
    const child = this.#child;
    if (this.#parts.access !== 'shared' || child?.state !== 'ready') return;
    child.call('publish', [event]).catch(() => undefined);
  }

  /** The last of the two steps of a start ends the downtime that operators see. */
  noteDone(step: 'replay' | 'election'): void {
    if (!this.#awaited.delete(step) || this.#awaited.size > 0) return;
    const readyAt = wallClockMs();
    this.#host = { ...this.#host, readyAt };
    this.#send('noteReady', () => readyAt).catch(() => undefined);
  }

  /** A thread that is down, or dies now, finds the news in the record of its next start. */
  async #send(method: 'setNodes' | 'noteReady', news: () => unknown): Promise<void> {
    const child = this.#child;
    if (child?.state === 'starting') await this.#untilStarted();
    if (child?.state !== 'ready') return;
    try {
      await child.call(method, [news()]);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_NODE_DOWN') && !isRaftError(error, 'RAFT_STOPPED')) throw error;
    }
  }

  /** Resolves when the thread is ready or has ended. Its start has a time limit. */
  #untilStarted(): Promise<void> {
    return new Promise((resolve) => {
      const listener = this.#parts.supervisor.subscribe((event) => {
        if ((event.kind !== 'ready' && event.kind !== 'down') || event.actor !== this.actor) return;
        listener[Symbol.dispose]();
        resolve();
      });
    });
  }

  /** Resolves when it listens. The directories must be locked. */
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
      nodes: this.#present,
    });
    // No node may have this name, also none that is added later.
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
   * Call it when the thread has ended, and before the directories are unlocked. The next host takes
   * what is left for a crash. So an exit with an error leaves a file, as a kill leaves the socket.
   */
  removeSocket(exitCode = 0): void {
    if (!this.#isStarted) return;
    const folder = this.#folder;
    folder.removeWithDrafts(hostName);
    const { isCommand, followsCrash } = this.#host;
    // A command only passes on what it has found.
    const isCrash = isCommand ? followsCrash : !orderlyExitCodes.includes(exitCode);
    if (isCrash) folder.markCrash();
    else folder.removeIfEmpty();
  }
}

export function settingsOf(options: ResolvedOptions): Settings {
  const { entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs } = options;
  // Processes that start at different times agree on the founders.
  const nodes = options.layout?.stored?.founders ?? options.nodes;
  const limits = { entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs };
  const codec = options.statedCodec ?? (options.isRaw ? 'balsa' : options.codec);
  return { nodes, codec, machines: Object.keys(options.machines), ...limits };
}
