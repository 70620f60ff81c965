/**
 * The basic types of the network model that injects faults: links, the frames that travel on them,
 * and traffic counters that record what happened to those frames.
 *
 * A link is one direction between two endpoints, and an endpoint is a node (`n1`) or a client
 * (`c1`). The link from n1 to n2 is independent of the link from n2 to n1, so a fault can affect
 * one direction only. A frame is one encoded message in transit.
 */

import { group, type Option, text } from '../base/options/options.ts';

/**
 * One direction of the network connection between two nodes, or between a client and a node. A
 * network partition, for example, is described by the links that it cuts.
 */
export interface Link {
  /** The id of the node or client that sends on this link. */
  readonly source: string;
  /** The id of the node or client that receives on this link. */
  readonly destination: string;
}

export const linkOption: Option<Link> = group<Link>({
  source: text('a node or client id'),
  destination: text('a node or client id'),
});

/**
 * One message in transit, as the network sees it. The payload `T` belongs to the caller, and the
 * network never reads it.
 */
export interface NetworkFrame<T> extends Link {
  /** The name of the message kind, such as `append-entries`. Rules can filter on it. */
  readonly kind: string;
  /** The size on the wire, used for bandwidth and queue limits. A non-negative integer. */
  readonly byteLength: number;
  /**
   * Whether the frame uses the control lane of its mailbox, as heartbeats and votes do. On a link
   * with limited bandwidth, such a frame does not queue behind data. Default: false.
   */
  readonly isControl?: boolean;
  /** Decodes the message for rules with a `content` filter. Valid only during the `submit` call. */
  readonly content?: (() => unknown) | undefined;
  readonly payload: T;
}

/** A frame that has arrived. */
export interface Arrival<T> {
  readonly frame: NetworkFrame<T>;
  /** When the frame entered the network. */
  readonly submittedMs: number;
  /** The earliest time at which the frame can be delivered. */
  readonly dueMs: number;
  /** Whether this is an extra copy made by a `duplicate` rule. */
  readonly isCopy: boolean;
  /**
   * The bit to flip on delivery, present if a rule corrupted the frame. The receiver detects the
   * corruption through the frame's checksum.
   */
  readonly corruption?: Corruption;
}

/** One flipped bit. */
export interface Corruption {
  /** From 0 to `byteLength` - 1. */
  readonly byteOffset: number;
  /** From 0 to 7. */
  readonly bit: number;
}

/**
 * Why a frame was dropped.
 *
 * - `loss`: a `drop` rule discarded it.
 * - `partition`: its link was cut.
 * - `throttle`: its link was too slow for the load, and the link's queue was full.
 * - `overflow`: the network-wide limit on waiting frames was reached.
 * - `discard`: the caller released held frames without delivery, discarded frames, or removed an
 *   endpoint.
 */
export type DropReason = (typeof dropReasons)[number];

export const dropReasons = ['loss', 'partition', 'throttle', 'overflow', 'discard'] as const;

/**
 * Counts of what has happened to the frames on a link. Each copy made by a `duplicate` rule counts
 * as a separate frame.
 *
 * Invariant: submitted + duplicated = delivered + dropped + pending (scheduled or held) frames.
 */
export interface TrafficCounters {
  submitted: number;
  /** Extra copies made by `duplicate` rules. */
  duplicated: number;
  /** Frames returned by `due`. */
  delivered: number;
  /** The sum of `droppedBy`. */
  dropped: number;
  droppedBy: Record<DropReason, number>;
  /** Frames that were due immediately when they were submitted. */
  passed: number;
  /** Frames that were scheduled for a time after their submission. */
  delayed: number;
  /** Frames that were held, either on submission or by a partition installed while in flight. */
  held: number;
  /** Frames that were delayed by a `throttle` rule, possibly in addition to other rules. */
  throttled: number;
  /** Frames that a `reorder` rule exempted from the link's FIFO order. */
  reordered: number;
  /** Frames in which a bit was flipped. Such frames are still delivered. */
  corrupted: number;
}

/** Creates counters that are all zero. */
export function createCounters(): TrafficCounters {
  return {
    submitted: 0,
    duplicated: 0,
    delivered: 0,
    dropped: 0,
    droppedBy: { loss: 0, partition: 0, throttle: 0, overflow: 0, discard: 0 },
    passed: 0,
    delayed: 0,
    held: 0,
    throttled: 0,
    reordered: 0,
    corrupted: 0,
  };
}

/** Counts one dropped frame. */
export function countDrop(counters: TrafficCounters, reason: DropReason): void {
  counters.dropped += 1;
  counters.droppedBy[reason] += 1;
}

/** Adds every counter of `more` to `sum`. */
export function addCounters(sum: TrafficCounters, more: TrafficCounters): void {
  const { droppedBy, ...counts } = more;
  for (const reason of dropReasons) sum.droppedBy[reason] += droppedBy[reason];
  for (const name of Object.keys(counts) as (keyof typeof counts)[]) sum[name] += counts[name];
}
