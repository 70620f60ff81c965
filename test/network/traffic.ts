/**
 * Provides helpers that send numbered frames through a simulated network and report which ones
 * arrive.
 */

import {
  type Arrival,
  type DropReason,
  dropReasons,
  type Link,
  type NetworkFrame,
} from '../../src/network/link.ts';
import { Network, type NetworkOptions } from '../../src/network/network.ts';

/** A network of n1, n2, n3 and the client c1. */
export function createNetwork(options: Partial<NetworkOptions<number>> = {}): Network<number> {
  return new Network<number>({ nodes: ['n1', 'n2', 'n3'], clients: ['c1'], seed: 1, ...options });
}

/** All links on which nothing happens to frames. */
export function cleanLinks(network: Network<number>): Link[] {
  const links = [...network.links()];
  return links.filter(({ source, destination }) => network.isClean(source, destination));
}

/** Creates a frame, by default of 100 bytes and from n1 to n2. */
export function frame(
  payload: number,
  fields: Partial<NetworkFrame<number>> = {},
): NetworkFrame<number> {
  return {
    source: 'n1',
    destination: 'n2',
    kind: 'append-entries',
    byteLength: 100,
    payload,
    ...fields,
  };
}

/** Submits the frames numbered `first` to `last`, all at the same time. */
export function submitAll(
  network: Network<number>,
  [first, last]: readonly [number, number],
  { nowMs = 0, ...fields }: Partial<NetworkFrame<number>> & { nowMs?: number } = {},
): void {
  for (let payload = first; payload <= last; payload++) {
    network.submit(frame(payload, fields), nowMs);
  }
}

/** What happened to a frame. */
export interface Fate {
  readonly outcome: 'dropped' | 'held' | 'delayed' | 'passed' | undefined;
  readonly reason: DropReason | undefined;
  readonly copies: number;
  readonly isReordered: boolean;
  readonly isCorrupted: boolean;
}

/** Submits a frame, and returns what happened to it according to the counters. */
export function submit(network: Network<number>, sent: NetworkFrame<number>, nowMs: number): Fate {
  const before = network.totals();
  network.submit(sent, nowMs);
  const after = network.totals();
  const outcomes = ['dropped', 'held', 'delayed', 'passed'] as const;
  return {
    outcome: outcomes.find((name) => after[name] > before[name]),
    reason: dropReasons.find((name) => after.droppedBy[name] > before.droppedBy[name]),
    copies: after.duplicated - before.duplicated,
    isReordered: after.reordered > before.reordered,
    isCorrupted: after.corrupted > before.corrupted,
  };
}

/** The numbers of the frames that have arrived by `nowMs`. */
export function arrived(network: Network<number>, nowMs: number): number[] {
  return numbers(network.due(nowMs));
}

export function numbers(deliveries: readonly Pick<Arrival<number>, 'frame'>[]): number[] {
  return deliveries.map((delivery) => delivery.frame.payload);
}
