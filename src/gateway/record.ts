/** What the gateway of a cluster is started with. Structured-cloneable. */
import type { Settings } from '../socket/notices.js';

/**
 * Who may connect. Operators always may, and programs only if the store is `shared`. A `command`
 * has opened a closed directory, and gives it up to a program.
 */
export type Access = 'private' | 'shared' | 'command';

export interface GatewayRecord {
  /** The path of its `SocketFolder`. */
  readonly folder: string;
  readonly access: Access;
  readonly clusterId: string;
  readonly settings: Settings;
  /** The memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  /** The memory of the `FailureBoard`. */
  readonly failures: SharedArrayBuffer;
  /** By slot: the memory of each node's `GaugeBoard`, store and `RevisionTimeline`. */
  readonly gauges: readonly SharedArrayBuffer[];
  readonly stores: readonly SharedArrayBuffer[];
  readonly timelines: readonly SharedArrayBuffer[];
}
