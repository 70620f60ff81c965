/**
 * Runs a program from `fixtures` in a separate process, because these tests change the runtime
 * environment.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { hangMs } from '../support/hang.ts';
import { root } from '../support/root.ts';

export interface Launch {
  /** Options of Node.js. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** A limit on the address space. */
  readonly mebibytesMax?: number;
  /**
   * Runs the program as JavaScript on the built package, for tests that measure memory. Stripping
   * types takes address space, and the source's threads are larger than those of the package.
   */
  readonly isBuilt?: boolean;
}

export function fixture(name: string): string {
  return fileURLToPath(new URL(`fixtures/${name}.ts`, import.meta.url));
}

function built(name: string): string {
  const source = readFileSync(fixture(name), 'utf8').replace('../../../src/index.ts', 'balsa');
  const file = new URL(`.cache/programs/${name}.js`, root);
  mkdirSync(new URL('.', file), { recursive: true });
  writeFileSync(file, transformSync(source, { loader: 'ts' }).code);
  return fileURLToPath(file);
}

/** Resolves to the program's output. Rejects unless it exits on its own with code 0. */
export async function runProgram(
  name: string,
  args: readonly string[],
  { flags = [], env = {}, cwd, mebibytesMax, isBuilt }: Launch = {},
): Promise<string> {
  const words = ['--no-warnings', ...flags, isBuilt ? built(name) : fixture(name), ...args];
  const options = { cwd, env: { ...process.env, ...env }, timeout: hangMs };
  const limit = mebibytesMax && ['sh', '-c', `ulimit -v ${1024 * mebibytesMax} && exec "$@"`, '-'];
  const [command = '', ...rest] = [...(limit || []), process.execPath, ...words];
  return (await promisify(execFile)(command, rest, options)).stdout.trim();
}
