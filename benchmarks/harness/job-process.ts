/**
 * Runs a benchmark job in a fresh Node.js process and returns its result.
 *
 * A job is a named measurement function in `../jobs/jobs.ts`, unrelated to the job queue. It
 * receives the balsa build to measure, which may be this one or another (`--against`). The input is
 * passed as JSON on the command line, and the result comes back as JSON on standard output.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { moduleFile } from '../../src/built-file.ts';
import type { Jobs } from '../jobs/jobs.ts';
import { exitText, PeerFailure } from './peer-failure.ts';

export interface JobOptions {
  readonly signal: AbortSignal;
  /** The URL of the public entry module of the build to measure. Default: this build. */
  readonly entry?: string | undefined;
}

const program = fileURLToPath(moduleFile('workers/job'));
const ownEntry = moduleFile('src/index').href;

/** Returns the Node.js command-line arguments that run a job. */
export function jobArguments(name: keyof Jobs, input: object, entry: string = ownEntry): string[] {
  return [program, entry, name, JSON.stringify(input)];
}

/**
 * Resolves to the result of the job. Rejects with a `PeerFailure` if the job fails, or with the
 * signal's reason. In every case the process has exited by then, so its directory can be removed.
 */
export async function runJob<Name extends keyof Jobs>(
  name: Name,
  input: Parameters<Jobs[Name]>[1],
  { signal, entry = ownEntry }: JobOptions,
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  let kill = (): void => {};
  const ended = new Promise<{ failure: string | undefined; stdout: string }>((resolve) => {
    const words = jobArguments(name, input, entry);
    const child = execFile(process.execPath, words, (error, stdout, stderr) => {
      const how = `The process exited (${exitText(error?.code, error?.signal)}).`;
      resolve({ failure: error === null ? undefined : stderr.trim() || how, stdout });
    });
    kill = () => void child.kill('SIGKILL');
  });
  signal.addEventListener('abort', kill);
  // A second Ctrl-C makes this process exit immediately. Kill the job in the first exit listener,
  // before another one removes its directory.
  process.prependListener('exit', kill);
  const { failure, stdout } = await ended;
  signal.removeEventListener('abort', kill);
  process.off('exit', kill);
  signal.throwIfAborted();
  if (failure === undefined) return JSON.parse(stdout);
  throw new PeerFailure(
    `A benchmark process for the build ${fileURLToPath(entry)} failed: ${failure}`,
  );
}
