/** The front door: runs a `.chi` script on a cluster of its own. */
import { setImmediate } from 'node:timers/promises';
import { isRaftError } from '../../base/errors.js';
import { checkOption, decimal, invalidOption } from '../../base/options/options.js';
import { type Completion, completeLine } from './completion.js';
import { type ConfigurationSource, readNodes } from './configuration.js';
import { execute } from './execution.js';
import type { Mistake } from './mistake.js';
import { type ChiOutput, type LogLevel, Printer } from './printer.js';
import { Run } from './run.js';
import type { Runtime } from './runtime.js';
import { readScript, type Script } from './script.js';
import { nodesStarted } from './started-nodes.js';
import { Threads } from './threads.js';

/** What a run needs, and how it behaves. */
export interface RunScriptOptions {
  /** The script's path. Default: none, then `input` has all the lines. */
  readonly script?: string | undefined;
  /**
   * Lines to run after the script, such as those of standard input. Its end prints an empty line,
   * as the tool does. With it, a script that cannot be read is reported and the run goes on.
   * A function is called once, when the nodes are known. Default: none, so the run ends with the
   * script.
   */
  readonly input?: AsyncIterable<string> | ((complete: Complete) => AsyncIterable<string>);
  /**
   * Which nodes there are. Default: the nodes that the script's `start` commands name, in order of
   * first mention, those of the scripts that it loads included.
   */
  readonly configuration?: ConfigurationSource | undefined;
  /** Where the nodes live. Default: on threads. */
  readonly runtime?: Runtime;
  /** Fixes the draws of the cluster. Default: a random one. */
  readonly seed?: number | undefined;
  /** Whether to know the commands of the tool only, as the tool does. Default: false. */
  readonly isStrict?: boolean;
  /** Default: those of the process. Colours are used where `isTTY` is true. */
  readonly stdout?: ChiOutput;
  readonly stderr?: ChiOutput;
  /** Ends the run when aborted: prints `SIGINT received`. Default: never. */
  readonly signal?: AbortSignal;
  /**
   * The longest wait of `--wait`, and of the end of a script for the answers still pending, in
   * ms > 0. Default: 30,000.
   */
  readonly waitLimitMs?: number;
  /**
   * How long `start` waits for a node before it counts as failed, in ms > 0. Default: 30,000. The
   * tool waits 4,500 for a process. A late thread only means that the machine is busy, and scripts
   * must end in the same way there.
   */
  readonly startLimitMs?: number;
  /** Whether lines that fail show a stack trace. Default: false. */
  readonly debug?: boolean;
  /** How much the run tells about itself on standard error. Default: 'warning', so nothing. */
  readonly logLevel?: LogLevel;
}

/** What the last word of a line may become, for a person who types it. */
export type Complete = (line: string) => Completion;

/** How a run ended. */
export interface RunScriptResult {
  /**
   * 0: to the end, or `quit`, or a node crashed while it started, as in the tool. 1: an invariant
   * of the simulated cluster broke. 2: the script cannot be read. 130: interrupted. 255: the
   * configuration is wrong.
   */
  readonly exitCode: 0 | 1 | 2 | 130 | 255;
  readonly ended: 'end' | 'quit' | 'node-crashed' | 'interrupted' | 'refused';
  /** Elections won. */
  readonly elections: number;
  /** The first lines that did not do what they say. They change no exit code, as in the tool. */
  readonly mistakes: readonly Mistake[];
  /** What repeats the draws of the run. Absent where there was no cluster. */
  readonly seed?: number | undefined;
}

const limit = decimal({ min: Number.MIN_VALUE, max: Number.MAX_VALUE, default: 30_000 });

/** After this many lines the event loop turns, so that answers arrive in a script without waits. */
const linesPerTurn = 64;

/**
 * Runs a script to its end or to `quit`, with the texts of chistributed 0.2.0.
 *
 * Answers are printed when they come. At the end of a script without `quit` the run waits for the
 * answers that are still pending, `waitLimitMs` at most; `quit` does not wait. What goes wrong in
 * a line is printed and the run goes on; a script or a configuration that cannot be used is one
 * line and the exit code.
 *
 * Rejects with `RAFT_INVALID_OPTION` for a limit out of range, for neither script nor input, and
 * for nodes that no cluster can have.
 *
 * @example
 * const { exitCode } = await runScript({ script: 'basic.chi' });
 */
export async function runScript(options: RunScriptOptions): Promise<RunScriptResult> {
  const { stdout = process.stdout, stderr = process.stderr, logLevel = 'warning' } = options;
  const { signal = new AbortController().signal } = options;
  const runtime: Runtime = options.runtime ?? new Threads();
  const waitLimitMs = checkOption(limit, 'waitLimitMs', options.waitLimitMs);
  const startLimitMs = checkOption(limit, 'startLimitMs', options.startLimitMs);
  if (options.script === undefined && options.input === undefined) {
    throw invalidOption('script', 'is missing, and so is input', 'one of them');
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
  return { where: script?.path ?? 'input', text: 'there is no command to run', isInOutput: false };
}

/** Runs the lines of the script, then those of the input, each followed by what it loads. */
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
    // Not awaited: an input that waits for a person would only end when the person types.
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

/** What the promise resolves to, or `undefined` once the signal aborts. */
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

/** A configuration that is wrong goes to standard output, as in the tool. */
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
