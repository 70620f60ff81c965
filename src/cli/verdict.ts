/**
 * Reports the result of a linearizability check on a history of client operations: as a one-line
 * summary (`verdictLine`), an HTML page and an exit code. Used by `balsa check`, `balsa chaos` and
 * others. `runStep` and `worstOf` let a command run several steps and combine their exit codes.
 */

import { counted } from '../base/format/figures.ts';
import { formatValue } from '../lab/check/event.ts';
import type { HistoryResult, KeyResult } from '../lab/check/history-check.ts';
import { fullLabelOf, labelOf } from '../lab/check/label.ts';
import type { Operation } from '../lab/check/operation.ts';
import { historyPage, type PageHistory } from '../lab/check/page/history-page.ts';
import type { Verdict } from '../lab/check/search.ts';
import { exitCode, failureOf } from './command.ts';
import { writeOutput } from './output-file.ts';
import type { Terminal } from './terminal/terminal.ts';

/** A history that was read and checked. */
export interface CheckedHistory {
  readonly file: string;
  readonly operations: readonly Operation[];
  readonly result: HistoryResult;
  readonly seconds: number;
}

export const exitCodeOf: Readonly<Record<Verdict, number>> = {
  linearizable: exitCode.ok,
  illegal: exitCode.failed,
  unknown: exitCode.unknown,
};

/**
 * Combines the exit codes of several steps into the most severe one. A violation ranks first, so
 * that it is never hidden by another step's bad input or undecided check.
 */
export function worstOf(codes: readonly number[]): number {
  const byWeight = [exitCode.failed, exitCode.badInput, exitCode.unknown];
  return byWeight.find((code) => codes.includes(code)) ?? exitCode.ok;
}

/**
 * Runs one of a command's independent steps and resolves to its exit code. If the step fails
 * because of bad input, the error is printed with `about` appended, and the command can carry on.
 * Any other error is rethrown.
 */
export async function runStep(
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
  about: string,
  work: () => Promise<number>,
): Promise<number> {
  try {
    return await work();
  } catch (error) {
    if (signal.aborted) throw error;
    const failure = failureOf(error);
    if (failure.exitCode !== exitCode.badInput) throw error;
    stderr.write(`${stderr.colours.red(`${failure.text ?? ''}${about}`)}\n`);
    return exitCode.badInput;
  }
}

/**
 * Writes the histories' HTML timeline. Rejects with `RAFT_INVALID_OPTION` if it cannot be written.
 */
export async function writePage(file: string, histories: readonly PageHistory[]): Promise<number> {
  await writeOutput('--html', file, historyPage(histories));
  return exitCode.ok;
}

/** Summarizes a checked history in one line, whose first word is the verdict. */
export function verdictLine({ file, operations, result, seconds }: CheckedHistory): string {
  const { verdict, keys } = result;
  const isUnpartitioned = keys.some(({ key }) => key === undefined);
  const where = isUnpartitioned ? '' : ` on ${counted(keys.length, 'key')}`;
  const amount = `${counted(operations.length, 'operation')}${where}`;
  const size = `${amount}, ${seconds.toFixed(2)} s`;
  if (result.reason !== undefined) return `${verdict} ${file}: ${result.reason} (${size})`;
  const blamed = keys.filter((key) => key.verdict === verdict);
  const [first] = blamed;
  if (verdict === 'linearizable' || first === undefined) return `${verdict} ${file}: ${size}`;
  const others = blamed.length > 1 ? ` (and ${counted(blamed.length - 1, 'other key')})` : '';
  const detail = verdict === 'illegal' ? violation(first) : exhaustion(first);
  const blame = isUnpartitioned ? '' : `key ${formatValue(first.key)}${others}: `;
  return `${verdict} ${file}: ${blame}${detail} (${size})`;
}

function violation({ key, linearization, stuck, reason }: KeyResult): string {
  const [culprit] = stuck;
  if (culprit === undefined) return 'no order of the operations explains their results';
  const count = linearization.length;
  const before =
    count === 0 ? '' : ` after the ${counted(count, 'operation')} that could be ordered`;
  const where = `by process ${culprit.process} (line ${culprit.line})`;
  const label = key === undefined ? fullLabelOf(culprit) : labelOf(culprit);
  const why = reason === undefined ? '' : `: ${reason}`;
  return `'${label}' ${where} cannot be linearized${before}${why}`;
}

function exhaustion({ exhausted, linearization, operations }: KeyResult): string {
  const what = exhausted === 'memory' ? 'memory' : 'time';
  const progress = `${linearization.length} of ${counted(operations.length, 'operation')}`;
  return `the checker ran out of ${what} after ordering ${progress}`;
}
