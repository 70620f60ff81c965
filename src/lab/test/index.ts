/** `balsa/test`: test your own code under faults. */
import '../../base/runtime/disposal.js';

export type { FaultName } from './faults/names.js';
export type { SimulateOptions } from './options.js';
export type { SimulatedTest } from './seed.js';
export type { ClientFault, ClientFaultOptions, Sim } from './sim.js';
export type { SimCluster } from './sim-cluster.js';
export { type SimulationReport, simulate } from './simulate.js';
export type { SimulationError } from './simulation-error.js';
export {
  createTestCluster,
  type Teardown,
  type TestCluster,
  type TestClusterOptions,
} from './test-cluster.js';
