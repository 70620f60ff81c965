/**
 * Describes a benchmark load as plain data (`LoadSpec`) that can be sent to any thread, and runs it
 * there with the load generator of `load.ts`.
 *
 * `runLoadSpec` builds the parts that cannot be sent between threads: the seeded random generator
 * and the user's custom workload, if any. `runLoadTask` is the entry point of a pool thread
 * (`workers/load.ts`), and also opens that thread's client.
 */

import { Prng } from '../../base/prng.ts';
import { type ClientPort, openClient } from '../../client/port.ts';
import { type CustomWorkload, customCallOf, importWorkload } from './custom-workload.ts';
import { type LoadReport, runLoad } from './load.ts';
import type { LoadOptions, LoadSize, LoadTarget } from './load-options.ts';

export interface LoadSpec
  extends Partial<LoadSize>,
    Pick<LoadOptions, 'readOptions' | 'hasTimeline'> {
  /** The URL of a custom workload module that makes the calls. Default: sets and gets. */
  readonly workloadUrl?: string | undefined;
  /**
   * The `name` of the cluster's custom state machine: empty if it is unnamed, and absent if there
   * is none.
   */
  readonly machineName?: string | undefined;
}

/**
 * The extra inputs of a load in virtual time. The workload is imported beforehand, because a
 * simulation cannot wait for an import.
 */
export interface VirtualLoad extends Required<Pick<LoadOptions, 'clock' | 'onDone'>> {
  readonly workload: CustomWorkload | undefined;
}

/** One client's share of a load, as sent to a pool thread. */
export interface LoadTask {
  readonly port: ClientPort;
  /** Consecutive tasks with the same series number reuse their thread's client. */
  readonly series: number;
  readonly load: LoadSpec & Pick<LoadSize, 'loadId'>;
  readonly seed: number;
}

/**
 * This thread's client, kept between tasks. A new client must open a session, which would add a
 * round trip to the first calls of each run.
 */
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
