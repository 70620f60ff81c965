/** Runs a program of `fixtures` in a process of its own, because these tests change the host. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { hangMs } from '../support/hang.js';

export interface Launch {
  /** Options of Node.js. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** A limit on the address space. */
  readonly mebibytesMax?: number;
}

export function fixture(name: string): string {
  return fileURLToPath(new URL(`fixtures/${name}.js`, import.meta.url));
}

/** Resolves to what the program has printed. Rejects unless it ends by itself with 0. */
export async function runProgram(
  name: string,
  args: readonly string[],
  { flags = [], env = {}, cwd, mebibytesMax }: Launch = {},
): Promise<string> {
  const words = ['--no-warnings', ...flags, fixture(name), ...args];
  const options = { cwd, env: { ...process.env, ...env }, timeout: hangMs };
  const limit = mebibytesMax && ['sh', '-c', `ulimit -v ${1024 * mebibytesMax} && exec "$@"`, '-'];
  const [command = '', ...rest] = [...(limit || []), process.execPath, ...words];
  return (await promisify(execFile)(command, rest, options)).stdout.trim();
}
