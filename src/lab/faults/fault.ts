/**
 * The types that describe an injected fault, such as a partition, a crash or a failing disk. The
 * nemesis (the fault injector, `nemesis.ts`) applies them to a live or simulated cluster.
 *
 * Faults are plain data, so they can be generated randomly, serialized, sent to another thread, and
 * removed one by one to shrink a failing run. A fault may select nodes by role, such as `leader`.
 * The role is resolved to node ids when the fault begins.
 */
import type { PartitionMode } from '../../network/installed.ts';
import type { PartitionShape } from '../../network/partition.ts';
import type { LinkOptions } from '../../network/rule.ts';
import type { Selector } from '../../network/selector.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import { type ChangeFault, isLiveChange } from './change.ts';

/** A fault that lasts from `at` to `until`, both in ms since the start of the run. */
export interface PlannedFault {
  readonly at: number;
  readonly until: number;
  readonly fault: FaultSpec;
}

/** Any fault that can be injected into a live or simulated cluster. */
export type FaultSpec =
  | { readonly kind: 'partition'; readonly shape: PartitionShape; readonly mode: PartitionMode }
  | { readonly kind: 'link'; readonly options: LinkOptions }
  | { readonly kind: 'pause'; readonly nodes: Selector }
  /** The nodes crash, and restart when the fault ends. */
  | { readonly kind: 'crash'; readonly nodes: Selector }
  /** The nodes' disks misbehave. A node that stops as a result restarts when the fault ends. */
  | { readonly kind: 'disk'; readonly nodes: Selector; readonly faults: DiskFaults }
  /** The leader is asked to transfer leadership. */
  | { readonly kind: 'transfer'; readonly to: Selector }
  | ChangeFault
  | SimulatedFault;

/** The faults that only a simulated cluster supports. */
export type SimulatedFault =
  /** The thread of one client is paused. `client` is a zero-based index. */
  | { readonly kind: 'stall'; readonly client: number }
  /** The nodes' clocks jump once by `byMs`. */
  | { readonly kind: 'clock-jump'; readonly nodes: Selector; readonly byMs: number }
  /** The computer's wall clock jumps by `byMs`. Monotonic clocks are unaffected. */
  | { readonly kind: 'calendar-jump'; readonly byMs: number }
  /**
   * A client's thread exits without closing anything, and a new one starts when the fault ends.
   * `client` is at least 1, because client 0 is the main thread.
   */
  | { readonly kind: 'thread-exit'; readonly client: number }
  /**
   * The process exits with all its nodes and clients, and starts again when the fault ends. A
   * reboot also resets the clocks.
   */
  | { readonly kind: 'process-exit'; readonly isReboot: boolean }
  /** Every disk sync on these nodes takes `byMs` longer. */
  | { readonly kind: 'slow-disk'; readonly nodes: Selector; readonly byMs: number }
  /**
   * Each node loses power after `changes` more modifications of its disk, and restarts when the
   * fault ends.
   */
  | { readonly kind: 'power-loss'; readonly nodes: Selector; readonly changes: number }
  /**
   * The nodes crash, and their disks lose one bit or all data. They restart when the fault ends.
   */
  | { readonly kind: 'rot'; readonly nodes: Selector; readonly loses: 'bit' | 'all' }
  | { readonly kind: 'campaign'; readonly nodes: Selector };

const liveKinds: readonly string[] = ['partition', 'link', 'pause', 'crash', 'disk', 'transfer'];

/** Whether the fault requires a simulated cluster. */
export function needsSimulator(fault: FaultSpec): boolean {
  return fault.kind === 'change' ? !isLiveChange(fault) : !liveKinds.includes(fault.kind);
}
