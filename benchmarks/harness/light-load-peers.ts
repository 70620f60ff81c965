/**
 * Measures how much CPU etcd and Redis use under a light write load, for comparison with balsa in
 * the idle benchmark. Each function starts a temporary server and resolves to the fraction of a
 * core that the server uses, excluding its client.
 */
import { join } from 'node:path';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { value } from '../jobs/keys.ts';
import { type LightLoad, measureCpuUnderLoad } from '../jobs/light-load.ts';
import { connectRedis } from '../jobs/targets.ts';
import { cpuSecondsOf } from './etcd/etcd-load.ts';
import { EtcdMembers, etcdVersion } from './etcd/etcd-members.ts';
import { isRedisInstalled, startRedis } from './redis-server.ts';

export interface Place {
  readonly size: number;
  readonly directory: string;
  readonly signal: AbortSignal;
}

/**
 * Measures etcd. Resolves to `undefined` if etcd is not installed or its CPU time is unavailable.
 */
export async function coresOfEtcd(load: LightLoad, place: Place): Promise<number | undefined> {
  if ((await etcdVersion()) === undefined) return undefined;
  await using members = await EtcdMembers.start(place);
  const cpuSeconds = (): number => cpuSecondsOf(members);
  if (Number.isNaN(cpuSeconds())) return undefined;
  // Plain puts are etcd's cheapest writes.
  const url = `etcd://${members.addresses.join()}`;
  await using store = await openEtcdStore(url, { codec: 'bytes', exactlyOnce: false });
  const signal = AbortSignal.any([place.signal, members.signal]);
  return await measureCpuUnderLoad(
    { set: (key) => store.set(key, value), cpuSeconds },
    load,
    signal,
  );
}

/** Measures Redis. Resolves to `undefined` if Redis or ioredis is not installed. */
export async function coresOfRedis(
  load: LightLoad,
  { directory, signal }: Place,
): Promise<number | undefined> {
  if (!(await isRedisInstalled())) return undefined;
  // The path of a Unix socket must be short, so keep it out of `--data-dir`, which may be long.
  using sockets = new ScratchDirectory();
  const socket = join(sockets.path, 'redis');
  await using _server = await startRedis({ directory, socket }, signal);
  const { set, cpuSeconds } = await connectRedis({ path: socket, enableAutoPipelining: false });
  const bytes = Buffer.from(value);
  return await measureCpuUnderLoad({ set: (key) => set(key, bytes), cpuSeconds }, load, signal);
}
