/**
 * Runs a `balsa` CLI command in a child process and captures its output. Reports use this so that a
 * command's measurements are not affected by anything else in the calling process.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { moduleFile } from '../../built-file.ts';

const balsa = fileURLToPath(moduleFile('src/cli/main'));
const outputBytesMax = 2 ** 26;

/** The exit status and output of a finished process. */
export interface EndedProcess {
  readonly exitCode: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs `balsa` with these arguments. A failure is reported in `exitCode`. The promise rejects only
 * if the signal aborts, with its reason.
 */
export async function runBalsa(
  args: readonly string[],
  signal: AbortSignal,
): Promise<EndedProcess> {
  // Disable the bytecode cache, so that reports describe the package as installed, whether or not
  // `balsa compile` was run.
  const env = { ...process.env, BALSA_NO_BYTECODE: '1' };
  const options = { env, signal, maxBuffer: outputBytesMax };
  const ended = await new Promise<EndedProcess>((resolve) => {
    execFile(process.execPath, [balsa, ...args], options, (error, stdout, stderr) => {
      resolve({ exitCode: error === null ? 0 : (error.code ?? 'a signal'), stdout, stderr });
    });
  });
  signal.throwIfAborted();
  return ended;
}
