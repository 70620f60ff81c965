/**
 * The events of a shared store, which several processes use while one of them, the _host_, runs the
 * nodes. They comprise the cluster's own events, and events about this process's connection to the
 * host.
 */
import { type ClusterEvent, eventKinds } from './event.js';

/** An event about the host of a shared store, as seen by this process. */
export type HostEvent = {
  /** The time of the event in monotonic ms. Only differences between times are meaningful. */
  readonly at: number;
} & /** This process has reached a host again, or has become the host. */ (
  | { readonly kind: 'host-found'; readonly isHost: boolean; readonly hostPid: number | undefined }
  /** The connection to the host was lost. Calls wait for the next host. */
  | { readonly kind: 'host-lost' }
  /** This process stopped hosting, because its nodes keep failing with this error. */
  | { readonly kind: 'host-stepped-down'; readonly code: string; readonly message: string }
  /** This process could neither reach a host nor become one. It will try again. */
  | { readonly kind: 'takeover-failed'; readonly code: string; readonly message: string }
);

/** An event in a shared store. `closed` refers to this process's store only. */
export type SharedEvent = ClusterEvent | HostEvent;

export const sharedEventKinds: readonly SharedEvent['kind'][] = [
  ...eventKinds,
  'host-found',
  'host-lost',
  'host-stepped-down',
  'takeover-failed',
];
