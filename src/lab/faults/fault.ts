/**
 * Faults as plain data: they can be drawn, written down, sent to another thread and made fewer.
 * They may name nodes by role. Who has the role is found out when a fault begins.
 */
import type { PartitionMode } from '../../network/installed.js';
import type { PartitionShape } from '../../network/partition.js';
import type { LinkOptions } from '../../network/rule.js';
import type { Selector } from '../../network/selector.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import { type ChangeFault, isLiveChange } from './change.js';

/** A fault from `at` until `until`, in ms since the run began. */
export interface PlannedFault {
  readonly at: number;
  readonly until: number;
  readonly fault: FaultSpec;
}

/** What can be done to a cluster, on threads and under virtual time. */
export type FaultSpec =
  | { readonly kind: 'partition'; readonly shape: PartitionShape; readonly mode: PartitionMode }
  | { readonly kind: 'link'; readonly options: LinkOptions }
  | { readonly kind: 'pause'; readonly nodes: Selector }
  /** The nodes die, and start again at the end. */
  | { readonly kind: 'crash'; readonly nodes: Selector }
  /** Their disks fail; a node that stops because of it starts again at the end. */
  | { readonly kind: 'disk'; readonly nodes: Selector; readonly faults: DiskFaults }
  /** The leader is asked to hand over. */
  | { readonly kind: 'transfer'; readonly to: Selector }
  | ChangeFault
  | SimulatedFault;

/** What can be done to a simulated cluster only. */
export type SimulatedFault =
  /** The thread of one client, counted from 0, stands still. */
  | { readonly kind: 'stall'; readonly client: number }
  /** Their clocks jump once, by this much. */
  | { readonly kind: 'clock-jump'; readonly nodes: Selector; readonly byMs: number }
  /** The calendar of the machine is set, by this much. Monotonic clocks go on. */
  | { readonly kind: 'calendar-jump'; readonly byMs: number }
  /** The thread of a client, from 1, ends without closing anything. Another starts at the end. */
  | { readonly kind: 'thread-exit'; readonly client: number }
  /** All nodes and clients die, and a new run begins at the end. A reboot resets the clocks. */
  | { readonly kind: 'process-exit'; readonly isReboot: boolean }
  /** Every sync takes this much longer. */
  | { readonly kind: 'slow-disk'; readonly nodes: Selector; readonly byMs: number }
  /** Each node loses its power after this many changes of its disk, and starts at the end. */
  | { readonly kind: 'power-loss'; readonly nodes: Selector; readonly changes: number }
  /** The nodes die, their disks lose one bit or everything, and they start at the end. */
  | { readonly kind: 'rot'; readonly nodes: Selector; readonly loses: 'bit' | 'all' }
  | { readonly kind: 'campaign'; readonly nodes: Selector };

const liveKinds: readonly string[] = ['partition', 'link', 'pause', 'crash', 'disk', 'transfer'];

export function isSimulated(fault: FaultSpec): boolean {
  return fault.kind === 'change' ? !isLiveChange(fault) : !liveKinds.includes(fault.kind);
}
