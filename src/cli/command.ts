/**
 * Runs a CLI command and converts its outcome, including any error or signal, into a message on
 * standard error and an exit code. Shared by the `balsa` and `balsa-chistributed` executables.
 */
import { type Command, CommanderError } from 'commander';
import { isRaftError } from '../base/errors.ts';
import { withoutPasswords } from '../base/options/options.ts';
import { printableLines } from '../base/runtime/printable.ts';
import { checkArguments } from './argument-check.ts';
import type { Terminal } from './terminal/terminal.ts';

/** The exit codes of `balsa`. */
export const exitCode = {
  /** The command finished, and every check passed. */
  ok: 0,
  /** Something failed, or a check did not pass. */
  failed: 1,
  /** The command line is invalid, or names something that cannot be used. Nothing was run. */
  badInput: 2,
  /**
   * The result is unknown: a check ran out of time or memory, or a membership change may or may not
   * have been applied.
   */
  unknown: 3,
  /** The key or job does not exist, a condition did not hold, or a lock was not free in time. */
  unmet: 4,
  /** `balsa lock` lost its lock while its child command was running. */
  lockLost: 5,
  /**
   * The child command of `balsa lock` could not be executed (126) or was not found (127), following
   * the shell convention.
   */
  cannotRun: 126,
  notFound: 127,
  /** Interrupted by Ctrl-C: 128 + SIGINT (2), following the shell convention. */
  interrupted: 130,
  /** The output pipe was closed before the work was done: 128 + SIGPIPE. */
  brokenPipe: 141,
} as const;

/** The callback through which a command reports its exit code. */
type ReportExitCode = (exitCode: number) => void;

/**
 * Registers a command on `program`. When it runs, the command writes to `terminal` and calls `end`
 * with its exit code.
 */
export type CommandMaker = (program: Command, terminal: Terminal, end: ReportExitCode) => void;

export interface CommandContext {
  readonly terminal: Terminal;
  /** Holds the exit code to use if a signal or a closed pipe has interrupted the command. */
  readonly interruption: { readonly exitCode: number | undefined };
}

/**
 * Builds the program, runs the command that `args` names, and resolves to its exit code. Never
 * rejects: errors are printed to standard error.
 */
export async function runProgram(
  args: readonly string[],
  { terminal, interruption }: CommandContext,
  createProgram: (terminal: Terminal, end: ReportExitCode) => Command,
): Promise<number> {
  let ended: number = exitCode.ok;
  const program = createProgram(terminal, (code) => {
    ended = code;
  });
  try {
    checkArguments(program, args);
    await program.parseAsync(args, { from: 'user' });
    // A command that ran to completion keeps its own exit code, even if its output pipe was closed.
    const isDone = interruption.exitCode === exitCode.brokenPipe && ended !== exitCode.interrupted;
    return isDone ? ended : (interruption.exitCode ?? ended);
  } catch (error) {
    // An error after an interruption is treated as a consequence of it, and is not printed.
    if (interruption.exitCode !== undefined) return interruption.exitCode;
    const failure = failureOf(error);
    if (failure.text !== undefined) {
      terminal.stderr.write(`${terminal.stderr.colours.red(failure.text)}\n`);
    }
    return failure.exitCode;
  }
}

/** The exit code and message for a command that threw. */
export interface Failure {
  readonly exitCode: number;
  /**
   * The message for standard error, without a trailing newline, or `undefined` if it has already
   * been printed.
   */
  readonly text?: string;
}

/** Error codes that indicate bad user input rather than a failure at run time. */
const badInputCodes: ReadonlySet<string> = new Set([
  'RAFT_INVALID_HISTORY',
  'RAFT_INVALID_OPTION',
  'RAFT_INVALID_SCRIPT',
  'RAFT_INVALID_TAPE',
  'RAFT_UNKNOWN_NODE',
]);

/** Maps an error thrown by a command to an exit code and a message. */
export function failureOf(error: unknown): Failure {
  // Commander has already printed the help, the version or the usage error.
  if (error instanceof CommanderError) {
    return { exitCode: error.exitCode === 0 ? exitCode.ok : exitCode.badInput };
  }
  // If the cause is a missing or wrong custom state machine, report that cause, because the nodes
  // themselves need no repair. An invalid-option error is kept, as it carries its own advice.
  const isBadOption = Object(error).code === 'RAFT_INVALID_OPTION';
  if (!isBadOption && error instanceof Error && isRaftError(error.cause, 'RAFT_WRONG_MACHINE'))
    return failureOf(error.cause);
  if (isRaftError(error)) {
    const code = badInputCodes.has(error.code) ? exitCode.badInput : exitCode.failed;
    // Many errors repeat a path, which may be a URL with a password that was passed by mistake.
    const message = printableLines(withoutPasswords(error.message));
    return { exitCode: code, text: `balsa: ${error.code}: ${message}` };
  }
  // Any other error is a bug, so print its stack trace.
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  const advice = 'This is probably a bug in balsa. Please report it.';
  return {
    exitCode: exitCode.failed,
    text: `balsa: Unexpected error: ${printableLines(text)}\n${advice}`,
  };
}
