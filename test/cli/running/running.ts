/** Starts clusters on disk for CLI commands to inspect, in this process or in a child process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import type { Health } from '../../../src/cli/commands/status/health.ts';
import type { Cluster, ClusterOptions } from '../../../src/index.ts';
import { steadyCluster } from '../../lab/live/steady-cluster.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsaHere } from '../in-process.ts';

/** A timeout flag that is generous even on a busy machine. */
export const patient: readonly string[] = ['--timeout-ms', '60000'];

export interface Place {
  /** Holds the `dataDir`, and nothing else. */
  readonly directory: string;
  readonly dataDir: string;
}

export function placeOf(t: ExecutionContext): Place {
  const directory = directoryOf(t);
  return { directory, dataDir: join(directory, 'data') };
}

export async function runningCluster(
  t: ExecutionContext,
  options: ClusterOptions = {},
): Promise<Place & { readonly cluster: Cluster }> {
  const place = placeOf(t);
  const cluster = await steadyCluster({ dataDir: place.dataDir, ...options });
  t.teardown(() => cluster.close());
  return { ...place, cluster };
}

/** Resolves once the program has written `greeting`. With `block`, its main thread then blocks. */
export function startProgram(
  t: ExecutionContext,
  dataDir: string,
  mode: 'idle' | 'block' = 'idle',
): Promise<ChildProcess> {
  return startFixture(t, 'runs-cluster', [dataDir, mode]);
}

/** Resolves when the program has opened the shared store. It then asks for the lock `report`. */
export function startSharing(t: ExecutionContext, dataDir: string): Promise<ChildProcess> {
  return startFixture(t, 'shares-store', [dataDir]);
}

async function startFixture(
  t: ExecutionContext,
  name: string,
  words: readonly string[],
): Promise<ChildProcess> {
  const file = fileURLToPath(new URL(`../fixtures/${name}.ts`, import.meta.url));
  const program = spawn(process.execPath, [file, ...words], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.teardown(() => kill(program));
  await once(program.stdout, 'data');
  return program;
}

export async function kill(program: ChildProcess): Promise<void> {
  if (program.exitCode !== null || program.signalCode !== null) return;
  program.kill('SIGKILL');
  await once(program, 'exit');
}

export async function statusOf(
  words: readonly string[],
): Promise<Health & { readonly exitCode: number | null }> {
  const { exitCode, stdout, stderr } = await balsaHere(['status', '--json', ...words]);
  if (stdout === '') throw new Error(stderr);
  return { exitCode, ...JSON.parse(stdout) };
}

/** Returns each node's error code, or `null` if the node is healthy. */
export function codesOf({ nodes }: Health): Record<string, string | null> {
  return Object.fromEntries(nodes.map(({ id, problem }) => [id, problem?.code ?? null]));
}
