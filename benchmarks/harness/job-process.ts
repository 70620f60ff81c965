/** Runs a job (`../jobs/jobs.ts`) in a fresh process, on this build of balsa or on another one. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { builtFile } from '../../src/built-file.js';
import type { Jobs } from '../jobs/jobs.js';
import { PeerFailure } from './peer-failure.js';

export interface JobOptions {
  readonly signal: AbortSignal;
  /** The URL of the public entry of a build. Default: this build. */
  readonly entry?: string | undefined;
}

const program = fileURLToPath(builtFile('workers/job.js'));
const ownEntry = builtFile('src/index.js').href;

/** The arguments of Node.js that run a job. */
export function jobWords(name: keyof Jobs, input: object, entry: string = ownEntry): string[] {
  return [program, entry, name, JSON.stringify(input)];
}

/**
 * Resolves to the result of the job. Rejects with a `PeerFailure`, or with the signal's reason.
 * Either way its process is gone by then, so its directory can be removed.
 */
export async function runJob<Name extends keyof Jobs>(
  name: Name,
  input: Parameters<Jobs[Name]>[1],
  { signal, entry = ownEntry }: JobOptions,
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  let kill = (): void => {};
  const ended = new Promise<{ failure: string | undefined; stdout: string }>((resolve) => {
    const words = jobWords(name, input, entry);
    const child = execFile(process.execPath, words, (error, stdout, stderr) => {
      const how = `its process ended with ${error?.signal ?? error?.code}`;
      resolve({ failure: error === null ? undefined : stderr.trim() || how, stdout });
    });
    kill = () => void child.kill('SIGKILL');
  });
  signal.addEventListener('abort', kill);
  // A second signal ends this process at once. The job must end before its directory is removed.
  process.prependListener('exit', kill);
  const { failure, stdout } = await ended;
  signal.removeEventListener('abort', kill);
  process.off('exit', kill);
  signal.throwIfAborted();
  if (failure === undefined) return JSON.parse(stdout);
  throw new PeerFailure(`a measurement of ${fileURLToPath(entry)} failed: ${failure}`);
}
