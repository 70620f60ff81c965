/** All internal bounds of the database that a run can change. No two have the same name. */
import { type ClientBounds, clientBounds } from '../../client/bounds.js';
import { batchMaxDefault } from '../../client/options.js';
import { type NodeBounds, nodeBounds } from '../../replica/bounds.js';
import { type GatewayBounds, gatewayBounds } from '../../sharing/gateway/bounds.js';
import { type StorageBounds, storageBounds } from '../../storage/bounds.js';

export interface SimBounds extends NodeBounds, StorageBounds, ClientBounds, GatewayBounds {
  /** See `ClientOptions`. */
  readonly batchMax: number;
}

export const simBounds: SimBounds = {
  ...nodeBounds,
  ...storageBounds,
  ...clientBounds,
  ...gatewayBounds,
  batchMax: batchMaxDefault,
};

/** What the nodes, the clients and the gateways of a run get. */
export function boundsOf({ bounds }: { readonly bounds?: Partial<SimBounds> }): SimBounds {
  return { ...simBounds, ...bounds };
}
