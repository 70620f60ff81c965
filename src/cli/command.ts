/** Runs a command to its end, and turns its errors into a message and an exit code. */
import { type Command, CommanderError } from 'commander';
import { isRaftError } from '../base/errors.js';
import { printableLines } from '../base/runtime/printable.js';
import { checkWords } from './command-words.js';
import type { Terminal } from './terminal/terminal.js';

/** What the exit code of `balsa` says. */
export const exitCode = {
  /** Done, and every check passed. */
  ok: 0,
  /** Something failed, or a check did not pass. */
  failed: 1,
  /** The command line is wrong, or names something that cannot be used. Nothing was run. */
  badInput: 2,
  /** A check did not finish for lack of time or memory, or a change of members may be done. */
  unknown: 3,
  /** The key or job does not exist, a condition did not hold, or a lock was not free in time. */
  unmet: 4,
  /** `balsa lock` has lost its lock while the command ran. */
  lockLost: 5,
  /** The command of `balsa lock` did not start, as a shell counts. */
  cannotRun: 126,
  notFound: 127,
  /** Ended by Ctrl-C: 128 + 2, as a shell counts. */
  interrupted: 130,
  /** The reader of the output went away before the work was done: 128 + SIGPIPE. */
  brokenPipe: 141,
} as const;

/** Says with which exit code a command ended. */
type End = (exitCode: number) => void;

/** The command writes to `terminal`, and calls `end` when it is done. */
export type CommandMaker = (program: Command, terminal: Terminal, end: End) => void;

export interface CommandContext {
  readonly terminal: Terminal;
  /** Says with which exit code the command was told to end, if it was. */
  readonly interruption: { readonly exitCode: number | undefined };
}

/** Runs one command to its end and resolves to its exit code. Never rejects. */
export async function runToEnd(
  args: readonly string[],
  { terminal, interruption }: CommandContext,
  createProgram: (terminal: Terminal, end: End) => Command,
): Promise<number> {
  let ended: number = exitCode.ok;
  const program = createProgram(terminal, (code) => {
    ended = code;
  });
  try {
    checkWords(program, args);
    await program.parseAsync(args, { from: 'user' });
    // A command that has come to its verdict keeps it, whether or not anybody reads on.
    const isDone = interruption.exitCode === exitCode.brokenPipe && ended !== exitCode.interrupted;
    return isDone ? ended : (interruption.exitCode ?? ended);
  } catch (error) {
    // The interruption caused this failure.
    if (interruption.exitCode !== undefined) return interruption.exitCode;
    const failure = failureOf(error);
    if (failure.text !== undefined) {
      terminal.stderr.write(`${terminal.stderr.colours.red(failure.text)}\n`);
    }
    return failure.exitCode;
  }
}

/** How a command ended that threw. */
export interface Failure {
  readonly exitCode: number;
  /** For standard error, without a newline; `undefined` when all was said already. */
  readonly text?: string;
}

/** Codes that blame what was typed rather than what happened. */
const badInputCodes: ReadonlySet<string> = new Set([
  'RAFT_INVALID_HISTORY',
  'RAFT_INVALID_OPTION',
  'RAFT_INVALID_SCRIPT',
  'RAFT_INVALID_TAPE',
  'RAFT_UNKNOWN_NODE',
]);

export function failureOf(error: unknown): Failure {
  // Commander has printed the help, the version or the fault by now.
  if (error instanceof CommanderError) {
    return { exitCode: error.exitCode === 0 ? exitCode.ok : exitCode.badInput };
  }
  // Nodes that lack the code of a machine need no repair. A bad option has its own advice.
  const isBadOption = Object(error).code === 'RAFT_INVALID_OPTION';
  if (!isBadOption && error instanceof Error && isRaftError(error.cause, 'RAFT_WRONG_MACHINE'))
    return failureOf(error.cause);
  if (isRaftError(error)) {
    const code = badInputCodes.has(error.code) ? exitCode.badInput : exitCode.failed;
    return { exitCode: code, text: `balsa: ${error.code}: ${printableLines(error.message)}` };
  }
  // Anything else is a defect, and its stack says where.
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { exitCode: exitCode.failed, text: `balsa: unexpected: ${printableLines(text)}` };
}

/** Commander's message as one line: it puts the suggestion on a second one. */
export function oneLine(message: string): string {
  const text = message.trim().replace(/^error: /, '');
  const line = text.replace(/\n\(Did you mean (.*)\?\)$/, ' (did you mean $1?)');
  return printableLines(line.replace(/\s+/g, ' '));
}
