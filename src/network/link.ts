/**
 * A link: one direction between two ends, its frames, and what became of them.
 *
 * An end is a node (`n1`) or a client (`c1`). The link from n1 to n2 and the one from n2 to n1
 * share nothing, so a network may fail one way only.
 */

import { group, type Option, text } from '../base/options/options.js';

/** A one-way link between two endpoints: nodes or clients. */
export interface Link {
  /** The sender. */
  readonly source: string;
  /** The receiver. */
  readonly destination: string;
}

export const linkOption: Option<Link> = group<Link>({
  source: text('the id of a node or a client'),
  destination: text('the id of a node or a client'),
});

/**
 * One message on its way, as the network sees it. `T` belongs to the caller; the network never
 * reads it.
 */
export interface NetworkFrame<T> extends Link {
  /** The name of the message kind, `append-entries`. Rules may ask for it. */
  readonly kind: string;
  /** The size on the wire: what bandwidth and queues are counted in. Whole bytes >= 0. */
  readonly byteLength: number;
  /**
   * Whether the frame uses the control lane of its mailbox, as heartbeats and votes do. On a link
   * with limited bandwidth, such a frame does not queue behind data. Default: false.
   */
  readonly isControl?: boolean;
  /** Decodes the message, for rules with `content`. Valid only while the frame is submitted. */
  readonly content?: (() => unknown) | undefined;
  readonly payload: T;
}

/** A frame that has arrived. */
export interface Arrival<T> {
  readonly frame: NetworkFrame<T>;
  /** When it entered the network. */
  readonly submittedMs: number;
  /** The earliest time at which it could be delivered. */
  readonly dueMs: number;
  /** Whether it is an extra copy that a rule made. */
  readonly isCopy: boolean;
  /**
   * Present if a rule damaged the frame. The frame is delivered with this bit flipped. The receiver
   * notices it by the checksum.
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
 * Why a frame was dropped: a drop rule (`loss`); a link that is cut (`partition`); a link that is
 * too slow for its load (`throttle`); a network whose queues are full (`overflow`); the caller, who
 * let go of held frames without delivery, discarded them, or removed an end (`discard`).
 */
export type DropReason = (typeof dropReasons)[number];

export const dropReasons = ['loss', 'partition', 'throttle', 'overflow', 'discard'] as const;

/**
 * What happened on a link so far. A copy that a rule made counts like a frame of its own.
 *
 * Law: submitted + duplicated = delivered + dropped + what is pending (scheduled or held).
 */
export interface TrafficCounters {
  submitted: number;
  /** Extra copies that rules made. */
  duplicated: number;
  /** Handed out by `due`. */
  delivered: number;
  /** The sum of `droppedBy`. */
  dropped: number;
  droppedBy: Record<DropReason, number>;
  /** Due at once when submitted. */
  passed: number;
  /** Due later than submitted. */
  delayed: number;
  /** Put aside, when submitted or by a partition that caught it on its way. */
  held: number;
  /** Delayed by a bandwidth rule, among others. */
  throttled: number;
  /** Released from the order of the link. */
  reordered: number;
  /** Given a flipped bit. Such a frame is still delivered. */
  corrupted: number;
}

/** Counters that are all zero. */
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
