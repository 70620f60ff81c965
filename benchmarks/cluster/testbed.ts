/**
 * Defines `Testbed`, the system under test in `balsa bench`: a cluster, a clock, and a way to open
 * clients. The measuring code (`run.ts`) uses only this interface, so it works unchanged on real
 * threads (`threaded-testbed.ts`) and on the simulator in virtual time
 * (`virtual/simulated-testbed.ts`). A `Point` is one benchmark configuration.
 */

import type { Clock } from '../../src/base/time/clock.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { ClusterMethods, NodeReport } from '../../src/lab/faults/nemesis.ts';
import type { Clients } from '../../src/lab/load/clients.ts';
import type { LoadSize, LoadTarget } from '../../src/lab/load/load-options.ts';
import type { LoadSpec, VirtualLoad } from '../../src/lab/load/load-task.ts';
import type { VerifiedCluster } from '../../src/lab/load/verdict.ts';
import type { Subject } from '../harness/subject.ts';
import { clusterOptionsOf } from './cluster-options.ts';
import type { Point } from './point.ts';

/** The methods of `Cluster` that a run uses for faults, events, traffic and verification. */
export interface TestedCluster
  extends ClusterMethods,
    VerifiedCluster,
    Pick<Cluster, 'heal' | 'onAny' | 'traffic' | 'transferLeadership' | 'waitForLeader'> {
  readonly client: LoadTarget;
  status(): {
    readonly leaderId: string | undefined;
    readonly currentTerm: number;
    readonly nodes: readonly (NodeReport & {
      readonly failure?: { readonly message: string } | undefined;
    })[];
  };
  crash(ids: readonly string[], options: { restart: false; announce?: boolean }): unknown;
  metrics(): Promise<{ readonly elections: number }>;
}

/** The load of one run. */
export interface RunLoad {
  readonly load: LoadSpec & Pick<LoadSize, 'outstanding' | 'rate'>;
  readonly seed: number;
  readonly firstLoadId: number;
}

export interface Testbed extends AsyncDisposable, Pick<Subject, 'disk' | 'signal'> {
  readonly cluster: TestedCluster;
  readonly clock: Clock;
  /** What a load needs in order to run in virtual time. Absent on real threads. */
  readonly virtual?: VirtualLoad;
  /** Runs work that uses the cluster or the clock. Virtual time advances only during this call. */
  run<T>(work: () => Promise<T>): Promise<T>;
  /** Warms up the JIT compiler for these points. */
  warmUpJit?(points: readonly Point[], seconds: number): Promise<void>;
  openClients(point: Point, load: RunLoad): Promise<{ readonly calls: Clients } & AsyncDisposable>;
  /** Sets the emulated disk sync latency of all running nodes. */
  setSyncMs(syncMs: number): Promise<void>;
}

/**
 * Returns a key made of the options that are fixed once a testbed is open. Points with the same key
 * can share a testbed.
 */
export function testbedKey(point: Point): string {
  const { syncPolicy, clients, keys, valueBytes } = point;
  return JSON.stringify([clusterOptionsOf(point), syncPolicy, clients, keys, valueBytes]);
}
