/** A load as plain data, which any thread can run. */
import { type ClientPort, openClient } from '../../client/port.js';
import { Prng } from '../../prng.js';
import { customCallOf, importWorkload } from './custom-workload.js';
import {
  type LoadOptions,
  type LoadReport,
  type LoadSize,
  type LoadTarget,
  runLoad,
} from './load.js';

export interface LoadSpec
  extends Partial<LoadSize>,
    Pick<LoadOptions, 'readOptions' | 'hasTimeline'> {
  /** The URL of a module that makes the calls. Default: sets and gets. */
  readonly workloadUrl?: string | undefined;
}

/** One client's load, for a thread of a pool. */
export interface LoadTask {
  readonly port: ClientPort;
  readonly load: LoadSpec & Pick<LoadSize, 'loadId'>;
  readonly seed: number;
}

export async function runLoadTask(task: LoadTask): Promise<LoadReport> {
  await using store = await openClient(task.port);
  return await runLoadSpec(store, task);
}

export async function runLoadSpec(
  store: LoadTarget,
  { load, seed }: Omit<LoadTask, 'port'>,
  signal?: AbortSignal,
): Promise<LoadReport> {
  const options = { ...load, store, prng: new Prng(seed).fork(load.loadId) };
  const { workloadUrl: url } = load;
  const customCall = url ? customCallOf(await importWorkload(url), options) : undefined;
  return await runLoad({ ...options, customCall, ...(signal && { signal }) });
}
