/**
 * The services that the simulator's nodes, clients and operators (the agents that change the
 * cluster's membership) have in common: the run's settings, the virtual clock, the simulated
 * process, the network and the random generator. `World` implements this interface, and those
 * components depend on it instead of on `World` itself.
 */
import type { Prng } from '../../base/prng.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import type { ProcessHost } from './process-host.ts';
import type { Scenario } from './scenario.ts';
import type { VirtualTime } from './virtual-time.ts';
import type { Endpoint, Wiring } from './wire.ts';

export interface SimEnvironment {
  readonly setup: Pick<Scenario, 'options' | 'seed'> & {
    /** The ids of the cluster's initial voters. */
    readonly nodes: readonly string[];
    /** A factory for each custom state machine, by name. Default: none. */
    readonly machines?: ReadonlyMap<string, (nodeId: string) => Machine>;
  };
  readonly time: VirtualTime;
  readonly host: ProcessHost;
  readonly wiring: Wiring;
  readonly prng: Prng;
  readonly ends: { readonly clients: readonly Endpoint[] };
}
