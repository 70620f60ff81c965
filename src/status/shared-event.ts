/**
 * The events of a shared store, which several processes use while one of them, the _host_, runs the
 * nodes. They comprise the cluster's own events, and events about this process's connection to the
 * host.
 */
import { type ClusterEvent, eventKinds } from './event.js';

/**
 * An event about a shared store's host, the process that runs the nodes, as seen by this process.
 */
export type HostEvent = {
  /** The time of the event in ms on the monotonic clock. Only differences are meaningful. */
  readonly at: number;
} & /** This process has reached a host again, or has become the host. */ (
  | { readonly kind: 'host-found'; readonly isHost: boolean; readonly hostPid: number | undefined }
  /** The connection to the host process was lost. Calls wait for the next host. */
  | { readonly kind: 'host-lost' }
  /** This process stopped running the nodes, because they kept failing with the given error. */
  | { readonly kind: 'host-stepped-down'; readonly code: string; readonly message: string }
  /** This process could neither reach a host process nor become the host. It will try again. */
  | { readonly kind: 'takeover-failed'; readonly code: string; readonly message: string }
);

/**
 * An event in a shared store: a cluster event, or an event about the process that hosts the nodes.
 * A `closed` event means only that this process closed its store.
 */
export type SharedEvent = ClusterEvent | HostEvent;

export const sharedEventKinds: readonly SharedEvent['kind'][] = [
  ...eventKinds,
  'host-found',
  'host-lost',
  'host-stepped-down',
  'takeover-failed',
];
