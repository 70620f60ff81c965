/**
 * Runs the `balsa` command in a child process, as a user would, and collects its output and exit
 * code.
 */
import { type ChildProcess, execFile } from 'node:child_process';
import { on } from 'node:events';
import { existsSync } from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { hangMs } from '../support/hang.ts';

export interface Ended {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Running {
  readonly process: ChildProcess;
  /** Its lines on standard output, as they come. */
  readonly lines: Interface;
  readonly ended: Promise<Ended>;
}

export interface User {
  readonly uid?: number;
  readonly gid?: number;
}

export interface Preload {
  /** The user to run as. Default: the user of the tests. */
  readonly user?: User;
  /** A module of fixtures/ that the process loads first. Default: none. */
  readonly preload?: string;
  /** The program. Default: 'main', which is `balsa`. */
  readonly program?: 'main' | 'chistributed';
  /** The working directory. Default: that of the tests. */
  readonly cwd?: string;
  /** Environment variables to add or override. Default: none. */
  readonly env?: Readonly<Record<string, string>>;
}

/** Returns the path of the built program that users run, or of its source if there is no lib/. */
export function pathOf(program: 'main' | 'chistributed'): string {
  const built = fileURLToPath(new URL(`../../lib/src/cli/${program}.js`, import.meta.url));
  return existsSync(built) ? built : modulesOf(program);
}

/** The source of the same program, whose modules a fixture can patch. */
function modulesOf(program: 'main' | 'chistributed'): string {
  return fileURLToPath(new URL(`../../src/cli/${program}.ts`, import.meta.url));
}

export function start(
  args: readonly string[],
  { preload, program = 'main', cwd, env = {}, user }: Preload = {},
): Running {
  const { promise: ended, resolve: finish } = Promise.withResolvers<Ended>();
  const fixture = new URL(`fixtures/${preload}.ts`, import.meta.url);
  const file =
    preload === undefined ? [pathOf(program)] : ['--import', fixture.href, modulesOf(program)];
  // A process that hangs is killed, so that its test fails on the exit code.
  const limits = { timeout: hangMs, killSignal: 'SIGKILL', maxBuffer: 2 ** 26 } as const;
  const around = { ...(cwd === undefined ? {} : { cwd }), env: { ...process.env, ...env } };
  const options = { ...limits, ...around, ...user };
  const words = [...file, ...args];
  const child = execFile(process.execPath, words, options, (_error, stdout, stderr) => {
    finish({ exitCode: child.exitCode, stdout, stderr });
  });
  if (child.stdout === null) throw new Error('no standard output');
  return { process: child, lines: createInterface({ input: child.stdout }), ended };
}

/**
 * Resolves to the next output line that contains the text, and rejects if the stream ends first.
 * Unlike `once`, this also sees every line of a chunk that contains several.
 */
export async function lineWith(
  running: Running,
  text: string,
  stream: 'stdout' | 'stderr' = 'stdout',
): Promise<string> {
  const input = running.process.stderr as NodeJS.ReadableStream;
  const lines = stream === 'stdout' ? running.lines : createInterface({ input });
  for await (const [line] of on(lines, 'line', { close: ['close'] }) as AsyncIterable<[string]>) {
    if (line.includes(text)) return line;
  }
  throw new Error(`there was no line with ${text}`);
}

/** Runs a command to its end, with `input` as its whole standard input. */
export async function balsa(
  args: readonly string[],
  { input = '', ...preload }: Preload & { readonly input?: string } = {},
): Promise<Ended> {
  const running = start(args, preload);
  running.process.stdin?.end(input);
  return running.ended;
}
