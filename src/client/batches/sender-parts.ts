/**
 * The definitions shared by the three classes that send the store client's batches (groups of calls
 * sent as one request): `Sender` schedules a batch, `SerialAssigner` gives it the serial numbers by
 * which the nodes recognize a retry, and `Transmitter` writes it to a node.
 *
 * These classes never resolve or reject a call. They add a `SenderReport` to a common list instead,
 * which `Sender` returns to the client's request loop, `Requests`.
 */

import type { Prng } from '../../base/prng.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { ClientBounds } from '../bounds.ts';
import type { ClientActor } from '../client-actor.ts';
import type { Routing } from '../routing/routing.ts';
import type { Batch, BatchDelivery } from './batch.ts';

export interface SenderParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  readonly bounds: ClientBounds;
  /** How long an attempt normally waits for its response. */
  readonly resendMs: number;
  /** Provides the jitter for back-off delays. */
  readonly prng: Prng;
  /** The name under which the nodes record this client's sessions and leases. */
  readonly owner: string;
}

/** An event that occurred during sending, and that `Requests` must handle. */
export type SenderReport =
  /**
   * The sender created a batch that registers a session. Its deadline must be tracked like any
   * other.
   */
  | { readonly kind: 'registering'; readonly batch: Batch }
  /**
   * The outcome of this failed batch is unknown, and the nodes are about to discard its response.
   */
  | { readonly kind: 'in-doubt'; readonly batch: Batch }
  /** The batch can never be sent, and was removed from its outbox. */
  | { readonly kind: 'undeliverable'; readonly batch: Batch; readonly reason: unknown };

/** Returns a writable view of `batch.delivery`, which only the three sending classes may change. */
export function deliveryOf(batch: Batch): BatchDelivery {
  return batch.delivery;
}
