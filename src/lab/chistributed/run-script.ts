/**
 * The entry point for running chistributed scripts (`.chi` files) on a balsa cluster.
 *
 * chistributed is a Python simulator from a University of Chicago course on distributed systems.
 * Its scripts start nodes, partition the network, and send `get` and `set` requests. This module
 * runs the same scripts and prints the same text as that original. It backs `balsa chi` and
 * `balsa run`.
 *
 * `runScript` reads the script (`script.ts`) and the node names (`configuration.ts`), and creates a
 * `Run`, which holds the state that commands share. `execution.ts` parses each line and dispatches
 * it to a handler in `commands/`. The handlers act on a cluster provided by a `Runtime`, either on
 * real threads (`threads.ts`) or under virtual time (`simulated.ts`), and print through a
 * `Printer`.
 *
 * `broker/` is separate: it lets a balsa node run as a process under the original simulator.
 */
import { setImmediate } from 'node:timers/promises';
import { isRaftError } from '../../base/errors.ts';
import { checkOption, decimal, optionError } from '../../base/options/options.ts';
import { type Completion, completeLine } from './completion.ts';
import { type ConfigurationSource, readNodes } from './configuration.ts';
import { execute } from './execution.ts';
import type { Mistake } from './mistake.ts';
import { type ChiOutput, type LogLevel, Printer } from './printer.ts';
import { Run } from './run.ts';
import type { Runtime } from './runtime.ts';
import { readScript, type Script } from './script.ts';
import { nodesStarted } from './started-nodes.ts';
import { ThreadRuntime } from './threads.ts';

/** Options for `runScript`. */
export interface RunScriptOptions {
  /** The path of the script. Default: none, in which case all lines come from `input`. */
  readonly script?: string | undefined;
  /**
   * Lines to run after the script, such as those from standard input. When they end, an empty line
   * is printed, as in the original. If this is set, an unreadable script is reported and the run
   * continues. A function is called once, after the nodes are known. Default: none, so the run ends
   * with the script.
   */
  readonly input?: AsyncIterable<string> | ((complete: Complete) => AsyncIterable<string>);
  /**
   * The source of the node names. Default: the nodes in the `start` commands of the script and of
   * the scripts that it loads, in order of first mention.
   */
  readonly configuration?: ConfigurationSource | undefined;
  /** Where the nodes run. Default: on threads. */
  readonly runtime?: Runtime;
  /**
   * The seed for the cluster's randomness. Default: random on threads, and 0 under virtual time.
   */
  readonly seed?: number | undefined;
  /** Whether to accept only the commands of the original chistributed. Default: false. */
  readonly isStrict?: boolean;
  /** The output streams. Default: those of the process. Colors are used where `isTTY` is true. */
  readonly stdout?: ChiOutput;
  readonly stderr?: ChiOutput;
  /** Aborting this signal stops the run and prints `SIGINT received`. Default: none. */
  readonly signal?: AbortSignal;
  /**
   * The timeout for `--wait`, and for the responses still pending at the end of a script, in ms >
   * 0. Default: 30,000.
   */
  readonly waitLimitMs?: number;
  /**
   * How long `start` waits for a node before it counts as failed, in ms > 0. Default: 30,000. The
   * original waits 4,500 for a process, but a late thread only means that the machine is busy, and
   * scripts must give the same result on a busy machine.
   */
  readonly startLimitMs?: number;
  /** Whether to print a stack trace for lines that fail. Default: false. */
  readonly debug?: boolean;
  /** How much the run logs on standard error. Default: 'warning', which logs nothing. */
  readonly logLevel?: LogLevel;
}

/** Returns the tab completions for the last word of a line. */
export type Complete = (line: string) => Completion;

/** How a run ended. */
export interface RunScriptResult {
  /**
   * The exit code:
   *
   * - 0: the script ran to its end or to `quit`, or a node crashed on startup (as in the original).
   * - 1: an invariant of the simulated cluster was violated.
   * - 2: the script cannot be read.
   * - 130: the run was interrupted.
   * - 255: the configuration is invalid.
   */
  readonly exitCode: 0 | 1 | 2 | 130 | 255;
  readonly ended: 'end' | 'quit' | 'node-crashed' | 'interrupted' | 'refused';
  /** The number of elections won. */
  readonly elections: number;
  /**
   * The first lines that did not do what they say. As in the original, they do not affect the exit
   * code.
   */
  readonly mistakes: readonly Mistake[];
  /** The seed that reproduces the run's randomness. Undefined if no cluster was created. */
  readonly seed?: number | undefined;
}

const limit = decimal({ min: Number.MIN_VALUE, max: Number.MAX_VALUE, default: 30_000 });

/**
 * Yield to the event loop after this many lines, so that responses arrive even in a script that
 * never waits.
 */
const linesPerTurn = 64;

/**
 * Runs a script to its end or to `quit`, printing the same text as chistributed 0.2.0.
 *
 * Responses are printed as they arrive. At the end of a script, the run waits up to `waitLimitMs`
 * for pending responses, but `quit` does not wait. An error in a line is printed and the run
 * continues. An unusable script or configuration is reported in one line and through the exit code.
 *
 * Rejects with `RAFT_INVALID_OPTION` if a limit is out of range, if neither `script` nor `input` is
 * given, or if the node names are not valid for a cluster.
 *
 * @example
 * const { exitCode } = await runScript({ script: 'basic.chi' });
 */
export async function runScript(options: RunScriptOptions): Promise<RunScriptResult> {
  const { stdout = process.stdout, stderr = process.stderr, logLevel = 'warning' } = options;
  const { signal = new AbortController().signal } = options;
  const runtime: Runtime = options.runtime ?? new ThreadRuntime();
  const waitLimitMs = checkOption(limit, 'waitLimitMs', options.waitLimitMs);
  const startLimitMs = checkOption(limit, 'startLimitMs', options.startLimitMs);
  if (options.script === undefined && options.input === undefined) {
    throw optionError('script', "There is nothing to run. Pass 'script', 'input' or both.");
  }
  const printer = new Printer({ stdout, stderr, logLevel, clock: runtime.clock });
  const script = await readOrReport(options, printer);
  const refused = { ended: 'refused', elections: 0, mistakes: [] } as const;
  if (script === 'unreadable') return { ...refused, exitCode: 2 };
  const nodes = await nodesOrReport(options, script, printer);
  if (nodes === undefined) return { ...refused, exitCode: 255 };
  printer.log('info', 'Starting broker');
  const limits = { waitLimitMs, startLimitMs, signal };
  await using run = new Run({ ...options, ...limits, nodes, runtime, printer });
  if (script !== undefined) run.script.insert(script);
  await runLines(run, options);
  if (signal.aborted) printer.line('SIGINT received');
  else if (run.ended === undefined && options.input !== undefined) printer.line('');
  const { elections, violation } = runtime;
  if (violation !== undefined) printer.error(violation);
  return {
    exitCode: signal.aborted ? 130 : violation === undefined ? 0 : 1,
    ended: signal.aborted ? 'interrupted' : (run.ended ?? 'end'),
    elections,
    mistakes: run.commandCount > 0 ? printer.mistakes : [...printer.mistakes, noCommand(script)],
    seed: run.cluster?.options.seed,
  };
}

function noCommand(script: Script | undefined): Mistake {
  return {
    where: script?.path ?? 'input',
    text: 'The script has no commands to run.',
    isInOutput: false,
  };
}

/**
 * Runs the script's lines and then the input's. A loaded script runs right after the line that
 * loads it.
 */
async function runLines(run: Run, { input }: RunScriptOptions): Promise<void> {
  const { signal } = run.options;
  const isOver = (): boolean => run.ended !== undefined || signal.aborted;
  await runScripted(run, isOver);
  if (isOver()) return;
  if (input === undefined) {
    await run.requests.drain();
    return;
  }
  const complete: Complete = (line) => completeLine(line, run);
  const lines = typeof input === 'function' ? input(complete) : input;
  const iterator = lines[Symbol.asyncIterator]();
  try {
    for (let line = 1; !isOver(); line += 1) {
      const next = await unlessAborted(iterator.next(), signal);
      if (next === undefined || next.done === true) return;
      await execute(run, { text: next.value, where: `input:${line}` });
      await runScripted(run, isOver);
    }
  } finally {
    // Don't await this: an interactive input would finish only when the user next types.
    void iterator.return?.().catch(() => undefined);
  }
}

async function runScripted(run: Run, isOver: () => boolean): Promise<void> {
  for (let count = 1; !isOver(); count += 1) {
    const line = run.script.next();
    if (line === undefined) return;
    await execute(run, line);
    if (count % linesPerTurn === 0) await setImmediate();
  }
}

/** Resolves like `promise`, or to `undefined` as soon as the signal aborts. */
function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const interrupt = (): void => resolve(undefined);
    if (signal.aborted) interrupt();
    signal.addEventListener('abort', interrupt);
    promise.finally(() => signal.removeEventListener('abort', interrupt)).then(resolve, reject);
  });
}

async function readOrReport(
  { script, input }: RunScriptOptions,
  printer: Printer,
): Promise<Script | 'unreadable' | undefined> {
  if (script === undefined) return undefined;
  try {
    return await readScript(script);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_INVALID_SCRIPT')) throw error;
    printer.error(error.message);
    return input === undefined ? 'unreadable' : undefined;
  }
}

/**
 * Returns the node names. An invalid configuration is reported on standard output, as in the
 * original.
 */
async function nodesOrReport(
  { configuration, isStrict = false }: RunScriptOptions,
  script: Script | undefined,
  printer: Printer,
): Promise<string[] | undefined> {
  if (configuration === undefined) return script === undefined ? [] : nodesStarted(script);
  try {
    return await readNodes(configuration, { isStrict });
  } catch (error) {
    if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
    printer.line(`ERROR: ${error.message}`);
    return undefined;
  }
}
