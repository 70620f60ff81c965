/**
 * Parses the text logs that Jepsen prints, so that the linearizability checker can read them as a
 * history. Each operation line has a process, a type, a function, a value and an optional error:
 *
 *     3   :fail   :cas   [1 4]                         history.txt
 *     INFO  jepsen.util - 3   :fail   :cas   [1 4]     a log, and the test data of Porcupine
 */
import { formatValue, invalidHistory, precondition } from '../event.js';
import type { Json } from '../json.js';
import { parseEdn } from './edn.js';

const beginning = /(?:^|\bjepsen\.(?:util|print)\b(?:\s*[-:])?)\s*(\d+|:?nemesis)(?=\s+:|\s*$)/;
const fields = /^\s+(:\S+)\s+(:\S+)\s+(\S.*)$/;
const porcupinePrefix = /^INFO\s+jepsen\.util\s+-\s/;

/**
 * Parses one line into a map with Jepsen's fields. Returns `undefined` if the line is not an
 * operation, and throws `RAFT_INVALID_HISTORY` if it is a malformed one.
 */
export function parseLogLine(text: string, line: number): Json | undefined {
  const begun = beginning.exec(text);
  if (begun === null) return undefined;
  const [whole, process = ''] = begun;
  if (process.endsWith('nemesis')) return { process };
  const [, type, f, tail] = fields.exec(text.slice(begun.index + whole.length)) ?? [];
  if (type === undefined || f === undefined || tail === undefined) {
    throw invalidHistory(
      line,
      `is not a complete Jepsen operation: ${formatValue(text)}. Expected a process, a type, a ` +
        'function and a value, as in "3 :ok :read 1".',
    );
  }
  try {
    const { value, rest } = parseEdn(tail);
    // Porcupine treats such a failed cas as proof that the register held a different value.
    const isMismatch = type === ':fail' && f === ':cas' && Array.isArray(value);
    const error = rest || (isMismatch && porcupinePrefix.test(text) ? precondition : null);
    return { process: Number(process), type, f, value, error };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw invalidHistory(line, `has a value that is not valid EDN: ${error.message}.`);
  }
}
