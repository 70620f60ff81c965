/**
 * The events of a shared store, which several processes use while one of them, the _host_, runs the
 * nodes. They comprise the cluster's own events, and events about this process's connection to the
 * host.
 */
import { type ClusterEvent, eventKinds } from './event.js';

/**
 * An event that a store shared by several processes (`shared: true`) emits about its host. The host
 * is the one process that runs the Raft nodes, and the others connect to it.
 */
export type HostEvent = {
  /** The time of the event in ms on the monotonic clock. Only differences are meaningful. */
  readonly at: number;
} & /** This process now runs a shared store's nodes, or reconnected to a process that does. */ (
  | { readonly kind: 'host-found'; readonly isHost: boolean; readonly hostPid: number | undefined }
  /**
   * This process lost its connection to the host, the process that runs a shared store's nodes.
   * Store calls wait until there is a host again.
   */
  | { readonly kind: 'host-lost' }
  /**
   * This process stopped running the nodes of a shared store, because they kept failing. `code` and
   * `message` describe the error.
   */
  | { readonly kind: 'host-stepped-down'; readonly code: string; readonly message: string }
  /**
   * This process failed both to connect to a shared store's host and to become the host. The host
   * is the process that runs the store's nodes. This process will try again.
   */
  | { readonly kind: 'takeover-failed'; readonly code: string; readonly message: string }
);

/**
 * An event that a store shared by several processes (`shared: true`) emits. It is either a cluster
 * event, or an event about the one process that runs the nodes. A `closed` event means only that
 * this process closed its store.
 */
export type SharedEvent = ClusterEvent | HostEvent;

export const sharedEventKinds: readonly SharedEvent['kind'][] = [
  ...eventKinds,
  'host-found',
  'host-lost',
  'host-stepped-down',
  'takeover-failed',
];
