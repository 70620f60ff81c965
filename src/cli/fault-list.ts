/**
 * Reads `HISTORY.faults`, the companion file that `balsa chaos` writes next to a history of client
 * operations. Each line is a JSON object that describes either an injected fault or a node's period
 * as leader. `balsa check` draws these on its HTML timeline; they never affect the linearizability
 * verdict.
 */
import { isRaftError } from '../base/errors.ts';
import { counted } from '../base/format/figures.ts';
import { printable } from '../base/runtime/printable.ts';
import { formatValue, invalidHistory, parseLine } from '../lab/check/event.ts';
import type { Band, PageLeader } from '../lab/check/page/history-page.ts';
import { readInput } from './input-file.ts';
import type { Output } from './terminal/terminal.ts';

/** What happened in the cluster while a history was recorded: its faults (`bands`) and leaders. */
export interface FaultsAndLeaders {
  readonly bands: readonly Band[];
  readonly leaders: readonly PageLeader[];
}

const warningsMax = 10;

/**
 * Returns the path of a history's companion file. Faults and leaders are stored separately so that
 * other checkers can read the history without knowing about them.
 */
export function faultsFile(history: string): string {
  return `${history}.faults`;
}

/**
 * Reads the faults and leaders for the history at path `history`. A missing file yields empty
 * lists. Invalid lines are skipped with a warning, since the data is only for display.
 */
export async function readFaultsAndLeaders(
  history: string,
  stderr?: Output,
): Promise<FaultsAndLeaders> {
  const file = faultsFile(history);
  const warn = (message: string): void => {
    stderr?.write(`balsa: ${printable(message)}\n`);
  };
  const text = await readInput(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') {
      warn(`Cannot read ${file}, so the timeline shows no faults or leaders: ${error.message}`);
    }
    return '';
  });
  const bands: Band[] = [];
  const leaders: PageLeader[] = [];
  let skipped = 0;
  for (const [at, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue;
    try {
      const item = itemOf(line, at + 1);
      if ('name' in item) bands.push(item);
      else leaders.push(item);
    } catch (error) {
      if (!isRaftError(error)) throw error;
      skipped += 1;
      if (skipped <= warningsMax) warn(`Skipped an invalid line in ${file}: ${error.message}`);
    }
  }
  if (skipped > warningsMax) {
    warn(`Skipped ${counted(skipped - warningsMax, 'more invalid line')} in ${file}.`);
  }
  return { bands, leaders };
}

function itemOf(text: string, line: number): Band | PageLeader {
  const { name, leader, term, at, until, ...others } = Object(parseLine(text, line));
  const invalidLine = (problem: string): Error => invalidHistory(line, problem);
  if (!isInteger(at) || !isInteger(until ?? at) || (until ?? at) < at) {
    throw invalidLine(
      "has a missing or invalid time. 'at' must be an integer number of nanoseconds, and the " +
        "optional 'until' must be an integer that is not less than 'at'.",
    );
  }
  // Reject unknown keys when `until` is absent: with a misspelt `until`, the interval would appear
  // to last until the end of the history.
  const [unknownKey] = until === undefined ? Object.keys(others) : [];
  if (unknownKey !== undefined)
    throw invalidLine(
      `has the unknown field ${formatValue(unknownKey)}. ` +
        "Expected only 'at', 'until', 'name', 'leader' and 'term'.",
    );
  const time = { at, until: until ?? undefined };
  if (typeof name === 'string') return { name, ...time };
  if (typeof leader === 'string' && Number.isInteger(term)) return { leader, term, ...time };
  throw invalidLine(
    "describes neither a fault nor a leader. A fault needs a 'name', and a leader needs " +
      "both 'leader' and 'term'.",
  );
}

function isInteger(time: unknown): boolean {
  return typeof time === 'bigint' || Number.isInteger(time);
}
