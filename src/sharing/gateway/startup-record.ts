/**
 * The startup data of the gateway, the actor that serves a cluster to other processes over a
 * socket. The data is sent to the gateway's thread, so it must be structured-cloneable.
 */
import type { MemberRow } from '../../base/memory/member-table.ts';
import type { EndedRun } from '../../state-machine/state.ts';
import type { Settings, Welcome } from '../socket/notices.ts';
import type { HostRun } from '../socket/presence.ts';
import type { SocketPlaces } from '../socket/socket-folder.ts';
import type { GatewayLimits } from './bounds.ts';

/**
 * Who may connect. Operators, such as CLI commands, always may. Applications may connect only if
 * the store is `shared`. `command` means that a CLI command has opened a directory that was not in
 * use, and will hand it over to an application on request.
 */
export type Access = 'private' | 'shared' | 'command';

export interface GatewayRecord {
  /** The paths of the gateway's `SocketFolder`. */
  readonly places: SocketPlaces;
  readonly access: Access;
  readonly clusterId: string;
  readonly settings: Settings;
  readonly pid: number;
  /** Describes the host process. Absent in a simulation. */
  readonly host?: HostRun;
  readonly machineVersions: Welcome['machineVersions'];
  /** The memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  /** The memory of the `FailureBoard`. */
  readonly failures: SharedArrayBuffer;
  readonly nodes: GatewayNodes;
  /** Default: `gatewayLimits`. */
  readonly bounds?: GatewayLimits;
}

/**
 * The nodes and their shared memory. Sent to the gateway again whenever a node is added or removed.
 */
export interface GatewayNodes {
  readonly all: readonly GatewayNode[];
  /** The store memory of each node slot, including unused slots (`cluster/store-memories.ts`). */
  readonly stores: readonly SharedArrayBuffer[];
  /**
   * The state in which the cluster's previous run left the store, as known to a removed node.
   * Snapshots do not carry this information.
   */
  readonly lastRun: EndedRun | undefined;
}

/** A node, and the memory of its `GaugeBoard` and its `RevisionTimeline`. */
export interface GatewayNode extends MemberRow {
  readonly gauges: SharedArrayBuffer;
  readonly timeline: SharedArrayBuffer;
}
