/** A load as plain data, which any thread can run. */

import { Prng } from '../../base/prng.js';
import { type ClientPort, openClient } from '../../client/port.js';
import { type CustomWorkload, customCallOf, importWorkload } from './custom-workload.js';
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
  /** The `name` of the cluster's state machine: empty if it has none, absent without a machine. */
  readonly machineName?: string | undefined;
}

/** What a load needs in virtual time, where it cannot wait for an import. */
export interface VirtualLoad extends Required<Pick<LoadOptions, 'clock' | 'onDone'>> {
  readonly workload: CustomWorkload | undefined;
}

/** One client's load, for a thread of a pool. */
export interface LoadTask {
  readonly port: ClientPort;
  /** The tasks of a series share the client of their thread. */
  readonly series: number;
  readonly load: LoadSpec & Pick<LoadSize, 'loadId'>;
  readonly seed: number;
}

/** A new client opens a session, which would add a round trip to the first calls of each load. */
let kept: { readonly series: number; readonly store: LoadTarget & AsyncDisposable } | undefined;

export async function runLoadTask(task: LoadTask): Promise<LoadReport> {
  if (kept?.series !== task.series) {
    await kept?.store[Symbol.asyncDispose]();
    kept = { series: task.series, store: await openClient(task.port) };
  }
  return await runLoadSpec(kept.store, task);
}

export async function runLoadSpec(
  store: LoadTarget,
  { load, seed }: Pick<LoadTask, 'load' | 'seed'>,
  signal?: AbortSignal,
  virtual?: VirtualLoad,
): Promise<LoadReport> {
  const options = {
    ...load,
    ...virtual,
    isVirtual: virtual !== undefined,
    store,
    prng: new Prng(seed).fork(load.loadId),
  };
  const { workloadUrl: url } = load;
  const customCall = url
    ? customCallOf(virtual?.workload ?? (await importWorkload(url)), options)
    : undefined;
  return await runLoad({ ...options, customCall, ...(signal && { signal }) });
}
