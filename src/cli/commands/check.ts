/**
 * Implements `balsa check FILE…`, which checks whether recorded histories are linearizable.
 *
 * A history lists the calls that clients made to a store and the results they received, in balsa's
 * or Jepsen's format. The command prints one verdict per file (linearizable, illegal or unknown)
 * and exits with the code of the worst one. With `--html` it also writes a page that visualizes the
 * histories. The checker itself is in `src/lab/check/`.
 */

import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { decimal, type Option, optional, text } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { readHistoryFile } from '../../lab/check/history.ts';
import { checkHistory } from '../../lab/check/history-check.ts';
import { withInitialValue } from '../../lab/check/initial-value.ts';
import { type Json, parseJson } from '../../lab/check/json.ts';
import type { Operation } from '../../lab/check/operation.ts';
import type { PageHistory } from '../../lab/check/page/history-page.ts';
import { stopwatch } from '../../lab/measure/stopwatch.ts';
import { reportProgress } from '../check-process.ts';
import { type CommandMaker, exitCode, failureOf } from '../command.ts';
import { define } from '../define-command.ts';
import { readFaultsAndLeaders } from '../fault-list.ts';
import { rejectSpecialFile } from '../input-file.ts';
import type { Terminal } from '../terminal/terminal.ts';
import {
  type CheckedHistory,
  exitCodeOf,
  runStep,
  verdictLine,
  worstOf,
  writePage,
} from '../verdict.ts';

/** The option that limits how long the checker may spend on one history, in seconds. */
export const checkSeconds: Option<number> = decimal({ min: 0.001, max: 1_000_000, default: 60 });

const jsonValue: Option<Json> = {
  expected: `a JSON value, such as 0 or '"a"'`,
  accept: (word) => (typeof word === 'string' ? tryOrUndefined(() => parseJson(word)) : undefined),
};

const options = {
  timeout: setting('the time limit for each history, in seconds', checkSeconds),
  initial: setting('the initial value of every key (default: no key exists)', optional(jsonValue)),
  html: setting('where to write an HTML timeline of the histories', optional(text('a file'))),
};

export const checkCommand: CommandMaker = define({
  name: 'check',
  summary: 'check a saved history for linearizability',
  description:
    'Reads saved histories of calls to a key-value store, and reports whether each one is ' +
    'linearizable. A history is either one JSON event per line, or a Jepsen register history in ' +
    'EDN, JSON or log form (see docs/lab/histories.md). Use "balsa chaos" instead to record and ' +
    'check a new history from a live cluster.',
  words: { '<files...>': 'the history files, or - for standard input' },
  options,
  examples: `
Examples:
  balsa check history.jsonl
  balsa check --timeout 10 runs/*.jsonl
  balsa check --html page.html history.jsonl
  balsa check --initial 0 store/latest/history.edn

Each line of output begins with the verdict: linearizable, illegal (not linearizable) or unknown.

Exit codes:
  0    every history is linearizable
  1    at least one history is illegal
  2    no history is illegal, but a file cannot be read or written
  3    no history is illegal, but a check was inconclusive: it ran out of time or memory,
       no operation succeeded, or the checker itself failed`,
  run,
});

async function run(
  { timeout: seconds, initial = null, html }: ValuesOf<typeof options>,
  terminal: Terminal,
  files: readonly string[],
): Promise<number> {
  const { stdout, stderr, signal } = terminal;
  const codes: number[] = [];
  const histories: PageHistory[] = [];
  const names = files.map((file) => basename(file));
  const isOnly = (name: string): boolean => names.indexOf(name) === names.lastIndexOf(name);
  const nameOf = (file: string): string => (isOnly(basename(file)) ? basename(file) : file);
  const report = (file?: string): void =>
    reportProgress({ file, hasIllegal: codes.includes(exitCodeOf.illegal) });
  const step = async (about: string, work: () => Promise<number>): Promise<void> => {
    try {
      codes.push(await runStep(terminal, about, work));
    } catch (error) {
      if (signal.aborted) throw error;
      // Report a crash as `unknown`, because the usual exit code for a crash, 1, means `illegal`.
      stderr.write(`${stderr.colours.red(`${failureOf(error).text}${about}`)}\n`);
      codes.push(exitCode.unknown);
    }
  };
  for (const file of files) {
    signal.throwIfAborted();
    report(file);
    await step(` (${file})`, async () => {
      const history = await read(file);
      const operations = withInitialValue(history.operations, initial);
      const checked = await check(file, operations, seconds, signal);
      const { result } = checked;
      codes.push(exitCodeOf[result.verdict]);
      report(file);
      stdout.write(`${verdictLine(checked)}\n`);
      if (history.isJepsen && (await dependsOnNilReads(checked, seconds, signal))) {
        stderr.write(`${nilReadHint} (${file})\n`);
      }
      if (html !== undefined) {
        histories.push({
          name: nameOf(file),
          result,
          ...(await readFaultsAndLeaders(file, stderr)),
        });
      }
      return exitCode.ok;
    });
  }
  report(html);
  if (html !== undefined) await step('', () => writePage(html, histories));
  return worstOf(codes);
}

const nilReadHint =
  'balsa: This verdict depends on a read that returned nil. balsa takes nil to mean that the key ' +
  'does not exist, whereas Knossos accepts it as an unknown value. If these reads got no value, ' +
  'record them as :fail.';

/**
 * Whether the illegal verdict depends on reads that returned nil, that is, whether the affected
 * keys are linearizable without those reads.
 */
async function dependsOnNilReads(
  { result, seconds }: CheckedHistory,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<boolean> {
  const blamed = result.keys.flatMap((key) => (key.verdict === 'illegal' ? key.operations : []));
  const others = blamed.filter(({ op, result: read }) => op !== 'get' || read !== null);
  if (others.length === blamed.length || seconds >= timeoutSeconds) return false;
  const timeoutMs = (timeoutSeconds - seconds) * 1_000;
  const { keys } = await checkHistory(others, { timeoutMs, signal });
  return keys.every(({ verdict }) => verdict === 'linearizable');
}

/**
 * Runs the linearizability checker on one history and measures how long that takes. `file` only
 * labels the result and is not read. `balsa chaos` uses this function too.
 */
export async function check(
  file: string,
  operations: readonly Operation[],
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<CheckedHistory> {
  const elapsed = stopwatch();
  const result = await checkHistory(operations, { timeoutMs: timeoutSeconds * 1_000, signal });
  return { file, operations, result, seconds: elapsed().ms / 1_000 };
}

async function read(file: string): ReturnType<typeof readHistoryFile> {
  try {
    if (file === '-') return await readHistoryFile(process.stdin);
    await rejectSpecialFile(file);
    return await readHistoryFile(createReadStream(file, { highWaterMark: 2 ** 20 }));
  } catch (error) {
    if (error instanceof RaftError) throw error;
    const why = error instanceof Error ? error.message : String(error);
    throw new RaftError('RAFT_INVALID_HISTORY', `Cannot read the history: ${why}`, {
      cause: error,
    });
  }
}
