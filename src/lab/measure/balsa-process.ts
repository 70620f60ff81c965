/** Runs a command of `balsa` in a process of its own, so that nothing else is in its figures. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { builtFile } from '../../built-file.js';

const balsa = fileURLToPath(builtFile('src/cli/main.js'));
const outputBytesMax = 2 ** 26;

/** How a process ended, and what it printed. */
export interface EndedProcess {
  readonly exitCode: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

/** Rejects only with the reason of the signal. */
export async function runBalsa(
  words: readonly string[],
  signal: AbortSignal,
): Promise<EndedProcess> {
  // Reports describe the package as it is installed, whether or not `balsa compile` was run.
  const env = { ...process.env, BALSA_NO_BYTECODE: '1' };
  const options = { env, signal, maxBuffer: outputBytesMax };
  const ended = await new Promise<EndedProcess>((resolve) => {
    execFile(process.execPath, [balsa, ...words], options, (error, stdout, stderr) => {
      resolve({ exitCode: error === null ? 0 : (error.code ?? 'a signal'), stdout, stderr });
    });
  });
  signal.throwIfAborted();
  return ended;
}
