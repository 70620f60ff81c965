/**
 * Connects the interpreter for chistributed test scripts (`.chi`) to the terminal, on behalf of
 * `balsa chi`, `balsa run` and `balsa-chistributed`. It finds the configuration, runs the script,
 * and then feeds the interpreter from standard input, with an interactive shell on a TTY.
 *
 * A "mistake" is a script line that could not be run as written, such as a misspelt command. The
 * original chistributed carries on after such a line, so mistakes are collected and reported at the
 * end.
 */
import { existsSync } from 'node:fs';
import { RaftError } from '../../base/errors.ts';
import type { ConfigurationSource } from '../../lab/chistributed/configuration.ts';
import { type Mistake, mistakeText } from '../../lab/chistributed/mistake.ts';
import type { ChiOutput } from '../../lab/chistributed/printer.ts';
import {
  type Complete,
  type RunScriptOptions,
  type RunScriptResult,
  runScript,
} from '../../lab/chistributed/run-script.ts';
import type { Runtime } from '../../lab/chistributed/runtime.ts';
import { SimulatedRuntime } from '../../lab/chistributed/simulated.ts';
import { ThreadRuntime } from '../../lab/chistributed/threads.ts';
import { linesOf, TextError } from '../../lab/text/line-reader.ts';
import { readInput } from '../input-file.ts';
import { Shell } from '../terminal/shell.ts';
import type { Output, Terminal } from '../terminal/terminal.ts';
import type { ChiOptions } from './options.ts';

/** Chooses where a script's nodes run: in the simulator, or on real threads. */
export function runtimeOf({ virtualTime }: { readonly virtualTime: boolean }): Runtime {
  return virtualTime ? new SimulatedRuntime() : new ThreadRuntime();
}

/**
 * Runs the `--run` script, if any, and then the lines of standard input. Resolves to the exit code.
 */
export async function runChi(
  terminal: Terminal,
  { run, debug, verbose }: ChiOptions,
  options: RunScriptOptions,
): Promise<number> {
  let shell: Shell | undefined;
  const aboveThePrompt = (output: Output): Output => ({
    ...output,
    write: (text) => (shell ? shell.print(() => output.write(text)) : output.write(text)),
  });
  const stdout = aboveThePrompt(terminal.stdout);
  const stderr = aboveThePrompt(terminal.stderr);
  const { exitCode, mistakes } = await runFor(
    { ...terminal, stdout, stderr },
    {
      script: run,
      input: (complete: Complete) => {
        if (!process.stdin.isTTY) return linesOfStandardInput();
        shell = new Shell(complete);
        return shell;
      },
      debug: debug === true,
      // As in the original tool, -v takes precedence over --debug.
      logLevel: verbose ? 'info' : debug ? 'debug' : 'warning',
      ...options,
    },
  );
  // The original tool's error text names neither the file nor the line, so report those separately.
  const withoutLocation = mistakes.filter(
    ({ isInOutput, where }) => isInOutput && !/^input:/.test(where),
  );
  if (!options.isStrict) await reportMistakes(terminal, withoutLocation, run);
  return exitCode;
}

/**
 * Prints the mistakes to standard error and returns how many it printed. Mistakes whose text
 * appears in the script's `NAME.expected` file are intentional, and are skipped.
 */
export async function reportMistakes(
  { stderr }: Terminal,
  mistakes: readonly Mistake[],
  script = '',
): Promise<number> {
  const file = script.replace(/(?:\.chi)?$/, '.expected');
  const expected = mistakes.length === 0 ? '' : await readInput(file).catch(() => '');
  const lines = expected.split('\n');
  const unexpected = mistakes.filter(
    ({ isInOutput, text }) => !(isInOutput && lines.includes(text)),
  );
  for (const mistake of unexpected) stderr.write(`balsa: ${mistakeText(mistake)}\n`);
  return unexpected.length;
}

/** Runs a script with the terminal's output streams and abort signal. */
export function runFor(terminal: Terminal, options: RunScriptOptions): Promise<RunScriptResult> {
  const outputOf = ({ write, colours }: Output): ChiOutput => {
    return { write, isTTY: colours.isEnabled };
  };
  return runScript({
    stdout: outputOf(terminal.stdout),
    stderr: outputOf(terminal.stderr),
    signal: terminal.signal,
    ...options,
  });
}

/** The original tool's configuration: a file, which must exist, plus the `--config` overrides. */
export function strictConfiguration({ configFile, config }: ChiOptions): ConfigurationSource {
  return { file: configFile ?? defaultFile, overrides: config ?? [] };
}

/**
 * The configuration for `balsa chi`. Without `--config-file`, it uses the first of these that
 * exists: `NAME.conf` next to the script, `chistributed.conf`, or the `--config` overrides alone.
 * Failing those, the result for a script is `undefined`, which means the nodes that the script
 * starts.
 */
export function lenientConfiguration(options: ChiOptions): ConfigurationSource | undefined {
  const { configFile, config, run } = options;
  if (configFile !== undefined) return strictConfiguration(options);
  const beside = run?.replace(/\.chi$/, '.conf');
  const candidates = [...(beside === undefined || beside === run ? [] : [beside]), defaultFile];
  const file = candidates.find((path) => existsSync(path));
  if (file !== undefined) return { file, overrides: config ?? [] };
  if (config !== undefined) return { overrides: config };
  return run === undefined ? strictConfiguration(options) : undefined;
}

const defaultFile = 'chistributed.conf';

/**
 * Iterates over the lines of standard input. Rejects with `RAFT_INVALID_SCRIPT` if it is not text.
 */
export function linesOfStandardInput(): AsyncIterable<string> {
  const rethrowAsInvalidScript = (error: unknown): never => {
    if (!(error instanceof TextError)) throw error;
    throw new RaftError('RAFT_INVALID_SCRIPT', `Cannot read standard input: ${error.message}`);
  };
  return {
    [Symbol.asyncIterator]: () => {
      const lines = linesOf(process.stdin);
      return {
        next: () => lines.next().catch(rethrowAsInvalidScript),
        // Destroy the stream, because a pending read would keep the process alive.
        return: async () => {
          process.stdin.destroy();
          return { done: true, value: undefined };
        },
      };
    },
  };
}
