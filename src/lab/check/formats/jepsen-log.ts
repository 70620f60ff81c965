/**
 * The operations that Jepsen prints, one on each line: process, type, function, value and error.
 *
 *     3   :fail   :cas   [1 4]                         history.txt
 *     INFO  jepsen.util - 3   :fail   :cas   [1 4]     a log, and the test data of Porcupine
 */
import { invalidHistory, precondition, shown } from '../event.js';
import type { Json } from '../json.js';
import { parseEdn } from './edn.js';

const beginning = /(?:^|\bjepsen\.(?:util|print)\b(?:\s*[-:])?)\s*(\d+|:?nemesis)(?=\s+:|\s*$)/;
const fields = /^\s+(:\S+)\s+(:\S+)\s+(\S.*)$/;
const ofPorcupine = /^INFO\s+jepsen\.util\s+-\s/;

/** The operation as a map, or `undefined` for another line. Throws `RAFT_INVALID_HISTORY`. */
export function parseLogLine(text: string, line: number): Json | undefined {
  const begun = beginning.exec(text);
  if (begun === null) return undefined;
  const [whole, process = ''] = begun;
  if (process.endsWith('nemesis')) return { process };
  const [, type, f, tail] = fields.exec(text.slice(begun.index + whole.length)) ?? [];
  if (type === undefined || f === undefined || tail === undefined) {
    throw invalidHistory(line, `is ${shown(text)}; expected a process, :type, :f and a value`);
  }
  try {
    const { value, rest } = parseEdn(tail);
    // Porcupine takes such a line as proof that the register had another value.
    const isMismatch = type === ':fail' && f === ':cas' && Array.isArray(value);
    const error = rest || (isMismatch && ofPorcupine.test(text) ? precondition : null);
    return { process: Number(process), type, f, value, error };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw invalidHistory(line, `has a value that cannot be read as EDN: ${error.message}`);
  }
}
