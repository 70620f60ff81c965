/**
 * Runs `balsa check` in a child process, so that a crash of the checker is never mistaken for a
 * verdict.
 *
 * Node.js exits with 1 after an uncaught error, which is also the code for an illegal history. If a
 * history does not fit in the heap, Node.js aborts, and only another process can explain that.
 */
import { fork, type StdioOptions } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { getHeapStatistics } from 'node:v8';
import { exitCode, failureOf } from './command.ts';
import type { Interruption } from './terminal/interruption.ts';
import type { Terminal } from './terminal/terminal.ts';

/** What the parent needs to know if the child crashes. */
interface Progress {
  /** The file that is being checked or written. */
  readonly file?: string | undefined;
  readonly hasIllegal: boolean;
}

const childMark = 'BALSA_CHECK_CHILD';

/** Windows has no signals, so an aborted process ends with this exit code. */
const abortedCode = 134;

export const isCheckChild: boolean = process.env[childMark] === `${process.ppid}`;

/** Tells the parent how far the command has got. Does nothing in any other process. */
export function reportProgress(progress: Progress): void {
  if (isCheckChild) process.send?.(progress, () => {});
}

/** Makes the child exit if its parent is killed. */
export function exitWithParent(): void {
  process.once('disconnect', () => process.exit(exitCode.unknown));
  process.channel?.unref();
}

/** Runs this program again with the same arguments, and resolves to the command's exit code. */
export async function checkInChild(
  { stderr, signal }: Terminal,
  interruption: Pick<Interruption, 'exitCode'>,
): Promise<number> {
  const [, program = '', ...args] = process.argv;
  let progress: Progress = { hasIllegal: false };
  let problem: string;
  try {
    const env = { ...process.env, [childMark]: `${process.pid}` };
    const child = fork(program, args, { env, stdio: stdioFor(args) });
    child.on('message', (message: Progress) => {
      progress = message;
    });
    signal.addEventListener('abort', () => child.kill());
    process.once('exit', () => child.kill('SIGKILL'));
    const [code, killedBy] = await once(child, 'close');
    if (interruption.exitCode !== undefined) return interruption.exitCode;
    if (killedBy !== null || code === abortedCode) problem = abortText(killedBy ?? 'SIGABRT');
    else if (code !== exitCode.failed || progress.hasIllegal) return code;
    else problem = 'balsa: The checker crashed with the error above.';
  } catch (error) {
    problem = `${failureOf(error).text}`;
  }
  const about = progress.file === undefined ? '' : ` (${progress.file})`;
  stderr.write(`${stderr.colours.red(`${problem}${about}`)}\n`);
  return progress.hasIllegal ? exitCode.failed : exitCode.unknown;
}

function abortText(signal: string): string {
  const limitMiB = Math.round(getHeapStatistics().heap_size_limit / 2 ** 20);
  const advice =
    signal === 'SIGABRT'
      ? `set NODE_OPTIONS=--max-old-space-size=${2 * limitMiB}`
      : 'use a machine with more memory';
  return (
    `balsa: The checker was ended by ${signal} before it finished, probably because it ran out ` +
    `of memory. Check a shorter history, or ${advice}.`
  );
}

/**
 * Returns the child's stdio configuration. Besides the standard streams, the child inherits any
 * file descriptor that an argument names, such as `/dev/fd/63` from a shell's `<(zcat file)`.
 */
function stdioFor(args: readonly string[]): StdioOptions {
  const named = args.flatMap((word) => {
    const [path, fd] = /\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(word) ?? [];
    return path !== undefined && existsSync(path) ? [Number(fd)] : [];
  });
  const inherited = Array.from({ length: Math.max(2, ...named) + 1 }, (_, fd) =>
    fd <= 2 || named.includes(fd) ? fd : 'ignore',
  );
  return [...inherited, 'ipc'];
}
