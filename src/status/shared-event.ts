/**
 * The events of a shared store, which several processes use while one of them, the _host_, runs the
 * nodes. They comprise the cluster's own events, and events about this process's connection to the
 * host.
 */
import { type ClusterEvent, eventKinds } from './event.ts';

/**
 * An event about the host of a store that several processes share (`shared: true`). The host is the
 * process that runs the store's Raft nodes. The other processes connect to it.
 */
export type HostEvent = {
  /** The time of the event in ms on the monotonic clock. Only differences are meaningful. */
  readonly at: number;
} & /** This process became the host (the one that runs the nodes), or reconnected to the host. */ (
  | { readonly kind: 'host-found'; readonly isHost: boolean; readonly hostPid: number }
  /**
   * This process lost its connection to the host. When several processes share a store, the host is
   * the one that runs the Raft nodes. Store calls wait until there is a host again.
   */
  | { readonly kind: 'host-lost' }
  /**
   * This process stopped running a store's Raft nodes, because they kept failing. It had been
   * running them for all processes that share the store. `code` and `message` describe the error.
   */
  | { readonly kind: 'host-stepped-down'; readonly code: string; readonly message: string }
  /**
   * This process could not reach the host or become the host itself, and will try again. When
   * several processes share a store, the host is the one that runs the Raft nodes.
   */
  | { readonly kind: 'takeover-failed'; readonly code: string; readonly message: string }
);

/**
 * An event from a store that several processes share (`shared: true`). One of those processes, the
 * host, runs the Raft nodes. A `ClusterEvent` is about the nodes, and a `HostEvent` is about the
 * host. A `closed` event means only that this process closed its store.
 */
export type SharedEvent = ClusterEvent | HostEvent;

export const sharedEventKinds: readonly SharedEvent['kind'][] = [
  ...eventKinds,
  'host-found',
  'host-lost',
  'host-stepped-down',
  'takeover-failed',
];
