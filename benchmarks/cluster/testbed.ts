/**
 * A cluster with the threads of its clients, which several runs use one after the other. Each thread
 * compiles its own code, so a new cluster needs some ten seconds of load to reach its speed.
 */
import { Preloads } from '../../src/actor/supervisor/preloads.js';
import { openClient } from '../../src/client/port.js';
import type { Cluster } from '../../src/cluster/cluster.js';
import { clientHere, type LoadPool, openLoadPool } from '../../src/lab/load/clients.js';
import type { Context } from '../harness/benchmark.js';
import { Subject } from '../harness/subject.js';
import { clusterOptionsOf } from './cluster-options.js';
import { linksOf } from './links.js';
import type { Modules } from './modules.js';
import type { Point } from './point.js';

export interface Testbed extends AsyncDisposable, Pick<Subject, 'disk' | 'signal'> {
  readonly cluster: Cluster;
  readonly pool: LoadPool | undefined;
}

/** Points with the same key can share a testbed. */
export function testbedKey(point: Point): string {
  const { syncPolicy, clients, keys, valueBytes } = point;
  return JSON.stringify([clusterOptionsOf(point), syncPolicy, clients, keys, valueBytes]);
}

export async function openTestbed(
  point: Point,
  context: Context & Pick<Modules, 'urls'>,
): Promise<Testbed> {
  const { clients } = point;
  const { machine, workload } = context.urls;
  const preloads = Preloads.ofThisThread();
  const subject = new Subject(point, context);
  let cluster: Cluster | undefined;
  let pool: LoadPool | undefined;
  const close = async (): Promise<void> => {
    using _subject = subject;
    await using _cluster = cluster;
    await pool?.destroy();
  };
  try {
    cluster = await subject.open({
      ...clusterOptionsOf(point),
      ...(machine !== undefined && { stateMachine: new URL(machine) }),
    });
    if (clients > 1) pool = openLoadPool(clients, workload ? preloads.only(preloads.loaders) : {});
  } catch (error) {
    await close();
    throw error;
  }
  return {
    cluster,
    pool,
    disk: subject.disk,
    signal: subject.signal,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Warms a new testbed up for these points. Their own load would not: at a low rate or with a long
 * delay, too few messages pass. This one has many, on links with hardly any delay.
 */
export async function prime(
  { cluster, signal }: Testbed,
  points: readonly Point[],
  seconds: number,
): Promise<void> {
  if (seconds === 0) return;
  await using client = await openClient(await cluster.port({ memoryReads: false }));
  const isRouted = points.some((point) => linksOf(point).length > 0);
  using _ = isRouted ? cluster.link({ delayMs: 0.01 }) : undefined;
  const readRatio = points.some((point) => point.readRatio > 0) ? 0.3 : 0;
  const load = { keys: 100, keyPrefix: 'warm-up/', readRatio };
  const context = { seed: 0, signal };
  await clientHere(client, { ...load, outstanding: 1_024 }, context)(0.3 * seconds);
  await clientHere(client, { ...load, outstanding: 2 }, context)(0.7 * seconds);
  await client.delete({ prefix: load.keyPrefix }, { signal });
}
