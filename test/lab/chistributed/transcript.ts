/** Provides functions that run a chistributed script on a fake cluster and capture its output. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../../src/base/time/clock.ts';
import {
  type RunScriptOptions,
  type RunScriptResult,
  runScript,
} from '../../../src/lab/chistributed/run-script.ts';
import { FakeCluster } from './fake-cluster.ts';
import { VirtualClock } from './virtual-clock.ts';

export interface Transcript extends RunScriptResult {
  readonly stdout: string;
  readonly stderr: string;
  /** The output so far, including anything printed after the run finished. */
  readonly printed: { readonly stdout: string; readonly stderr: string };
  /** The fake cluster, which records its calls, or `undefined` if there are no nodes. */
  readonly cluster: FakeCluster | undefined;
  readonly clock: VirtualClock;
  /** The virtual time that the run took, and the timers that it left. */
  readonly elapsedMs: number;
  readonly timersLeft: number;
}

export interface TranscriptOptions extends Omit<RunScriptOptions, 'runtime'> {
  /** Defaults to a virtual clock that jumps to the next timer. */
  readonly clock?: Clock;
  /** Changes the cluster before the first line. */
  readonly prepare?: (cluster: FakeCluster, clock: VirtualClock) => void;
  readonly isTerminal?: boolean;
}

export async function transcribe(options: TranscriptOptions): Promise<Transcript> {
  const clock = new VirtualClock();
  const printed = { stdout: '', stderr: '' };
  const outputTo = (stream: 'stdout' | 'stderr'): RunScriptOptions['stdout'] => ({
    isTTY: options.isTerminal ?? false,
    write: (text) => {
      printed[stream] += text;
    },
  });
  let cluster: FakeCluster | undefined;
  const result = await runScript({
    stdout: outputTo('stdout') ?? process.stdout,
    stderr: outputTo('stderr') ?? process.stderr,
    ...options,
    runtime: {
      clock: options.clock ?? clock,
      elections: 0,
      prepare: (nodes) => {
        const made = new FakeCluster(nodes, clock);
        cluster = made;
        options.prepare?.(made, clock);
        return async (seed = 42) => Object.assign(made, { options: { seed } });
      },
    },
  });
  const end = { elapsedMs: clock.nowMs(), timersLeft: clock.pending };
  return { ...result, ...printed, ...end, printed, cluster, clock };
}

/** Runs these lines as a script on three nodes, all of them started unless `nodes` says others. */
export async function transcribeLines(
  lines: readonly string[],
  options: TranscriptOptions & { readonly nodes?: string } = {},
): Promise<Transcript> {
  await using folder = await temporaryFolder();
  const script = await folder.write('test.chi', `${lines.join('\n')}\n`);
  const nodes = options.nodes ?? 'node-1 node-2 node-3';
  return await transcribe({
    script,
    configuration: { overrides: [`nodes=${nodes}`] },
    ...options,
  });
}

/** The second line of every exception that is reported. */
const advice = "To enable full traceback, run the following command:  'set debug true'";

/** Returns the text that a failed command prints to standard error. */
export function exception(type: string, text: string): string {
  return `EXCEPTION of type '${type}' occurred with message: '${text}'\n${advice}\n`;
}

/** `start` lines for these nodes. */
export function started(...nodes: readonly string[]): string[] {
  return nodes.map((node) => `start -n ${node}`);
}

export interface TemporaryFolder extends AsyncDisposable {
  readonly path: string;
  write(name: string, content: string | Uint8Array): Promise<string>;
}

export async function temporaryFolder(): Promise<TemporaryFolder> {
  const path = await mkdtemp(join(tmpdir(), 'balsa-chi-'));
  return {
    path,
    write: async (name, content) => {
      const file = join(path, name);
      await writeFile(file, content);
      return file;
    },
    [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }),
  };
}
