/**
 * Parses the text logs that Jepsen prints, so that the linearizability checker can read them as a
 * history. Each operation line has a process, a type, a function, a value and an optional error:
 *
 *     3   :fail   :cas   [1 4]                         history.txt
 *     INFO  jepsen.util - 3   :fail   :cas   [1 4]     a log, and the test data of Porcupine
 */
import { formatValue, invalidHistory, precondition } from '../event.ts';
import type { Json } from '../json.ts';
import { parseEdn } from './edn.ts';

const beginning = /(?:^|\bjepsen\.(?:util|print)\b(?:\s*[-:])?)\s*(\d+|:?nemesis)(?=\s+:|\s*$)/;
const fields = /^\s+(:\S+)\s+(:\S+)\s+(\S.*)$/;
/**
 * Matches text that occurs only in operation lines. It ensures that a damaged operation is
 * reported, instead of being skipped as an unrelated log line.
 */
const operationTrace =
  /\bjepsen\.(?:util|print)[\s:-]+\d+\s+:?(?:invoke|ok|fail|info)\b|\s:(?:invoke|ok|fail|info)\s+:(?:read|write|cas)\s/;
const porcupinePrefix = /^INFO\s+jepsen\.util\s+-\s/;

/**
 * Parses one line into a map with Jepsen's fields. Returns `undefined` if the line is not an
 * operation, and throws `RAFT_INVALID_HISTORY` if it is a malformed one.
 */
export function parseLogLine(text: string, line: number): Json | undefined {
  const begun = beginning.exec(text);
  if (begun === null) {
    if (operationTrace.test(text)) throw incompleteError(text, line);
    return undefined;
  }
  const [whole, process = ''] = begun;
  if (process.endsWith('nemesis')) return { process };
  const [, type, f, tail] = fields.exec(text.slice(begun.index + whole.length)) ?? [];
  if (type === undefined || f === undefined || tail === undefined) {
    throw incompleteError(text, line);
  }
  try {
    const { value, rest } = parseEdn(tail);
    if (/^[^:[{"]/.test(rest) && (type === ':invoke' || type === ':ok')) {
      const advice = 'Put a value of several parts in brackets, as in [1 2].';
      throw invalidHistory(line, `has text after its value: ${formatValue(rest)}. ${advice}`);
    }
    // In Porcupine's test data, a failed cas means that the register held a different value.
    const isMismatch = type === ':fail' && f === ':cas' && Array.isArray(value);
    const error = rest || (isMismatch && porcupinePrefix.test(text) ? precondition : null);
    return { process: Number(process), type, f, value, error };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw invalidHistory(line, `has a value that is not valid EDN: ${error.message}.`);
  }
}

function incompleteError(text: string, line: number): Error {
  return invalidHistory(
    line,
    `is not a complete Jepsen operation: ${formatValue(text)}. Expected a process, a type, a ` +
      'function and a value, as in "3 :ok :read 1".',
  );
}
