/** Starts the gateway of a cluster that has a `dataDir` (`gateway/gateway.ts`). */
import { existsSync } from 'node:fs';
import type { Inheritance } from '../actor/supervisor/preloads.js';
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { builtFile } from '../built-file.js';
import { isRaftError } from '../errors.js';
import type { Access, GatewayRecord } from '../gateway/record.js';
import type { MemberRow } from '../member-table.js';
import type { NodeRecord } from '../replica/node/node.js';
import { allocateTimeline } from '../replica/node/revision-timeline.js';
import type { Settings } from '../socket/notices.js';
import { hostName, SocketFolder, socketFolderOf } from '../socket/socket-folder.js';
import type { ClusterMembers } from './members.js';
import type { ResolvedOptions } from './options.js';
import { threadLimits } from './reservation.js';

/** The code of the thread as text. Only the build of the package defines it. */
declare const GATEWAY_THREAD: string | undefined;

export interface GatewayParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
  readonly access: Access;
}

export class GatewayThread {
  readonly actor: number;
  /** The memory of the `RevisionTimeline` of each slot. */
  readonly #timelines: readonly SharedArrayBuffer[];
  readonly #parts: GatewayParts;
  readonly #folder: SocketFolder;
  #isStarted = false;

  constructor(parts: GatewayParts) {
    const { supervisor, members, options } = parts;
    this.#parts = parts;
    this.#folder = new SocketFolder(socketFolderOf(options.dataDir ?? {}));
    this.actor = supervisor.allocateActor();
    this.#timelines = members.nodes.map(allocateTimeline);
    // Nobody runs yet, so the links are there at once.
    for (const { actor } of members.nodes) void supervisor.connect(this.actor, actor);
  }

  /** Whether the start of the cluster waits for it. If not, only an operator may ever come. */
  get isNeededAtOnce(): boolean {
    return this.#parts.access !== 'private' || this.#folder.signs.length > 0;
  }

  /** What a node knows of it. */
  describeTo({ slot }: MemberRow): Required<Pick<NodeRecord, 'gateway' | 'timeline'>> {
    const gateway = { actor: this.actor, hasPeers: this.#folder.signs.length > 0 };
    return { gateway, timeline: this.#timelines[slot] as SharedArrayBuffer };
  }

  /** Resolves when it listens. The directories must be locked. */
  async start(clusterId: string, inheritance: Inheritance): Promise<void> {
    const { supervisor, members, options, access } = this.#parts;
    const data: GatewayRecord = {
      folder: this.#folder.path,
      access,
      clusterId,
      settings: settingsOf(options),
      members: members.table.memory,
      failures: members.failures,
      gauges: members.nodes.map(({ gaugeMemory }) => gaugeMemory),
      stores: members.storeMemories,
      timelines: this.#timelines,
    };
    let id = 'gateway';
    while (options.nodes.includes(id)) id += '+';
    this.#isStarted = true;
    this.#folder.removeWithDrafts(hostName);
    try {
      await supervisor.start({
        id,
        actor: this.actor,
        worker: threadOf(),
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

  /** Call it when the thread has ended, and before the directories are unlocked. */
  removeSocket(): void {
    if (!this.#isStarted) return;
    this.#folder.removeWithDrafts(hostName);
    this.#folder.removeIfEmpty();
  }
}

export function settingsOf(options: ResolvedOptions): Settings {
  const { nodes, entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs } = options;
  const limits = { entryBytesMax, valueBytesMax, outstandingMax, syncPolicy, tickMs };
  const codec = options.statedCodec ?? (options.isRaw ? 'balsa' : options.codec);
  return { nodes, codec, machines: Object.keys(options.machines), ...limits };
}

/** A bundled program may lack the file. */
function threadOf(): URL {
  const file = builtFile('workers/gateway-bundle.cjs');
  if (typeof GATEWAY_THREAD !== 'string' || existsSync(file)) return file;
  const source = `const require = process.getBuiltinModule;${GATEWAY_THREAD}`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}
