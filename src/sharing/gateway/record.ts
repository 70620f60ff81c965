/** What the gateway of a cluster is started with. Structured-cloneable. */
import type { MemberRow } from '../../base/memory/member-table.js';
import type { EndedRun } from '../../state-machine/state.js';
import type { Settings, Welcome } from '../socket/notices.js';
import type { HostRun } from '../socket/presence.js';
import type { SocketPlaces } from '../socket/socket-folder.js';
import type { GatewayBounds } from './bounds.js';

/**
 * Who may connect. Operators always may, and programs only if the store is `shared`. A `command`
 * has opened a closed directory, and gives it up to a program.
 */
export type Access = 'private' | 'shared' | 'command';

export interface GatewayRecord {
  /** Of its `SocketFolder`. */
  readonly places: SocketPlaces;
  readonly access: Access;
  readonly clusterId: string;
  readonly settings: Settings;
  readonly pid: number;
  /** A simulated process has none. */
  readonly host?: HostRun;
  readonly machineVersions: Welcome['machineVersions'];
  /** The memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  /** The memory of the `FailureBoard`. */
  readonly failures: SharedArrayBuffer;
  readonly nodes: GatewayNodes;
  /** Default: `gatewayBounds`. */
  readonly bounds?: GatewayBounds;
}

/** The gateway gets this again whenever a node is added or removed. */
export interface GatewayNodes {
  readonly all: readonly GatewayNode[];
  /** The memory of the store of each slot, also of a free one (`cluster/store-memories.ts`). */
  readonly stores: readonly SharedArrayBuffer[];
  /** What a removed node knew of the run before this one. A snapshot does not pass that on. */
  readonly lastRun: EndedRun | undefined;
}

/** A node, and the memory of its `GaugeBoard` and its `RevisionTimeline`. */
export interface GatewayNode extends MemberRow {
  readonly gauges: SharedArrayBuffer;
  readonly timeline: SharedArrayBuffer;
}
