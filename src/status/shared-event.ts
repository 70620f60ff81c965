/** The events of a shared store: those of its cluster, and what this process sees of the host. */
import { type ClusterEvent, eventKinds } from './event.js';

/** What one process sees of the host of its shared store. */
export type HostEvent = {
  /** Monotonic ms. Only differences have a meaning. */
  readonly at: number;
} & /** This process has reached a host again, or has become the host. */ (
  | { readonly kind: 'host-found'; readonly isHost: boolean; readonly hostPid: number | undefined }
  /** The connection to the host has ended. Calls wait for the next host. */
  | { readonly kind: 'host-lost' }
  /** This process stops hosting, because its nodes keep failing for this reason. */
  | { readonly kind: 'host-stepped-down'; readonly code: string; readonly message: string }
  /** This process could neither reach a host nor become one. It tries again. */
  | { readonly kind: 'takeover-failed'; readonly code: string; readonly message: string }
);

/** Something that has happened to a shared store. `closed` means the store of this process. */
export type SharedEvent = ClusterEvent | HostEvent;

export const sharedEventKinds: readonly SharedEvent['kind'][] = [
  ...eventKinds,
  'host-found',
  'host-lost',
  'host-stepped-down',
  'takeover-failed',
];
