/** All internal bounds of the database that a run can change. No two have the same name. */
import { type ClientBounds, clientBounds } from '../../client/bounds.js';
import { batchMaxDefault } from '../../client/options.js';
import { type NodeBounds, nodeBounds } from '../../replica/bounds.js';
import { type GatewayBounds, gatewayBounds } from '../../sharing/gateway/bounds.js';

export interface SimBounds extends NodeBounds, ClientBounds, GatewayBounds {
  /** See `ClientOptions`. */
  readonly batchMax: number;
}

export const simBounds: SimBounds = {
  ...nodeBounds,
  ...clientBounds,
  ...gatewayBounds,
  batchMax: batchMaxDefault,
};

/** What the nodes, the clients and the gateways of a run get. */
export function boundsOf({ bounds }: { readonly bounds?: Partial<SimBounds> }): SimBounds {
  return { ...simBounds, ...bounds };
}
