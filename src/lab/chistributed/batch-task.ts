/**
 * The unit of work of `balsa chi batch`: runs one test script (`.chi`, the language of the course
 * simulator chistributed) on a new cluster, and captures everything that it prints. Each task runs
 * in its own worker thread.
 */
import type { ConfigurationSource } from './configuration.ts';
import type { ChiOutput } from './printer.ts';
import { type RunScriptResult, runScript } from './run-script.ts';
import { SimulatedRuntime } from './simulated.ts';
import { ThreadRuntime } from './threads.ts';

/** Describes one run. Must be structured-cloneable, because it is sent to a worker thread. */
export interface BatchTask {
  readonly script: string;
  /** The source of the node names. Default: the nodes that the script starts. */
  readonly configuration?: ConfigurationSource | undefined;
  readonly seed?: number | undefined;
  readonly virtualTime: boolean;
  /** The run is interrupted after this many milliseconds. Must be greater than 0. */
  readonly limitMs: number;
}

/** The result of a run, with its captured output. Structured-cloneable. */
export interface BatchRun extends RunScriptResult {
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the script to completion. A run that exceeds `limitMs` is reported as interrupted. */
export async function runBatchTask({
  virtualTime,
  limitMs,
  ...options
}: BatchTask): Promise<BatchRun> {
  const texts = { stdout: '', stderr: '' };
  const collect = (stream: 'stdout' | 'stderr'): ChiOutput => ({
    write: (text) => {
      texts[stream] += text;
    },
  });
  const result = await runScript({
    ...options,
    runtime: virtualTime ? new SimulatedRuntime() : new ThreadRuntime(),
    stdout: collect('stdout'),
    stderr: collect('stderr'),
    signal: AbortSignal.timeout(limitMs),
  });
  return { ...result, ...texts };
}
