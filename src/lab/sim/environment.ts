/** What simulated nodes and clients share. `World` provides it. */
import type { Prng } from '../../base/prng.js';
import type { Machine } from '../../protocol/custom-machine.js';
import type { ProcessHost } from './process-host.js';
import type { Scenario } from './scenario.js';
import type { VirtualTime } from './virtual-time.js';
import type { End, Wiring } from './wire.js';

export interface SimEnvironment {
  readonly setup: Pick<Scenario, 'options' | 'seed'> & {
    /** The voters that the cluster begins with. */
    readonly nodes: readonly string[];
    /** What makes each custom machine, by its name. Default: none. */
    readonly machines?: ReadonlyMap<string, (nodeId: string) => Machine>;
  };
  readonly time: VirtualTime;
  readonly host: ProcessHost;
  readonly wiring: Wiring;
  readonly prng: Prng;
  readonly ends: { readonly clients: readonly End[] };
}
