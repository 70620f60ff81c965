/**
 * Runs a program from `fixtures` in a separate process, because these tests change the runtime
 * environment.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { hangMs } from '../support/hang.ts';

export interface Launch {
  /** Options of Node.js. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** A limit on the address space. */
  readonly mebibytesMax?: number;
}

export function fixture(name: string): string {
  return fileURLToPath(new URL(`fixtures/${name}.ts`, import.meta.url));
}

/** Resolves to the program's output. Rejects unless it exits on its own with code 0. */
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
