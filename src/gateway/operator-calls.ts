/** What an operator can ask of a cluster, beside its keys. */
import type { ActorContext } from '../actor/behavior.js';
import { invalidValue } from '../options.js';
import type { GatewayRecord } from './record.js';

export class OperatorCalls {
  readonly context: ActorContext<GatewayRecord>;

  constructor(context: ActorContext<GatewayRecord>) {
    this.context = context;
  }

  /** `signal` is aborted when nobody waits any more. The result must be JSON. */
  async call(method: string, _args: unknown[], _signal: AbortSignal): Promise<unknown> {
    throw invalidValue('method', method, 'one that this release knows');
  }
}
