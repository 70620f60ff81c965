/**
 * The database's internal limits (batch sizes, buffer sizes, work per loop iteration), merged into
 * one object for the simulator. A scenario can override any of them with a tiny value, so that a
 * short run exercises the code that handles reaching the limit.
 *
 * The limits of nodes, storage, clients and gateways (the socket servers of shared stores) share
 * one namespace here, so no two of them may have the same name.
 */
import { type ClientBounds, clientBounds } from '../../client/bounds.ts';
import { batchMaxDefault } from '../../client/options.ts';
import { type NodeBounds, nodeBounds } from '../../replica/bounds.ts';
import { type GatewayLimits, gatewayLimits } from '../../sharing/gateway/bounds.ts';
import { type StorageLimits, storageLimits } from '../../storage/bounds.ts';

export interface SimBounds extends NodeBounds, StorageLimits, ClientBounds, GatewayLimits {
  /** The maximum number of calls that a client sends in one batch. See `ClientOptions`. */
  readonly batchMax: number;
}

/** The limits that a real cluster uses. */
export const simBounds: SimBounds = {
  ...nodeBounds,
  ...storageLimits,
  ...clientBounds,
  ...gatewayLimits,
  batchMax: batchMaxDefault,
};

/**
 * Returns the limits for the nodes, clients and gateways of a run: the defaults, with the
 * scenario's overrides applied.
 */
export function boundsOf({ bounds }: { readonly bounds?: Partial<SimBounds> }): SimBounds {
  return { ...simBounds, ...bounds };
}
