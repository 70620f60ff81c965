/**
 * The input logs of a run in their directory: a file for each incarnation of each node, a line for
 * each record.
 *
 * A line is JSON. Its last field is a checksum of the line and of all lines before it, so reading
 * finds a line that was altered, left out or moved.
 */
import { openSync, writeSync } from 'node:fs';
import { access, constants, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import { type BeginRecord, type InputRecord, inputLogFormat } from './input-log.js';

const suffix = '.tape';

/** `n1.2.tape` is the input log of the second incarnation of n1. */
export function inputLogName(nodeId: string, incarnation: number): string {
  return `${encodeURIComponent(nodeId)}.${incarnation}${suffix}`;
}

/** The names of the input logs in a directory, sorted. Rejects as `readdir` does. */
export async function inputLogsIn(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.endsWith(suffix)).sort();
}

/**
 * Makes a directory for the input logs of a run: a node that cannot write its input log would never
 * live. Rejects with `RAFT_INVALID_OPTION`, which names `option`, if it cannot be written or has
 * input logs.
 */
export async function prepareInputLogs(directory: string, option: string): Promise<void> {
  const details = { option };
  const found = await mkdir(directory, { recursive: true, mode: 0o700 })
    .then(() => access(directory, constants.W_OK))
    .then(() => inputLogsIn(directory))
    .catch((cause: Error) => {
      const text = `${option} cannot be written: ${cause.message}`;
      throw new RaftError('RAFT_INVALID_OPTION', text, { cause, details });
    });
  if (found.length === 0) return;
  // Played back together, two runs would seem to be one that broke every promise.
  const text = `${option} is '${directory}', which has input logs; expected a directory without`;
  throw new RaftError('RAFT_INVALID_OPTION', text, { details });
}

/**
 * Opens a new file to write records to. Each record is written at once: a thread that is killed
 * loses only its last turn.
 */
export function openInputLogFile(directory: string, name: string): (record: InputRecord) => void {
  // The thread closes it as it ends.
  const file = openSync(join(directory, name), 'wx', 0o600);
  let check = 0;
  return (record) => {
    const json = JSON.stringify(record);
    check = crc32(json, check);
    const line = Buffer.from(`${json.slice(0, -1)}${checkField(check)}\n`);
    for (let done = 0; done < line.length; ) done += writeSync(file, line, done);
  };
}

/**
 * Reads the text of an input log. What follows its last newline is passed over: a thread that was
 * killed may have left half a line. Throws `RAFT_INVALID_TAPE`; `name` is for the message.
 */
export function readInputLog(text: string, name: string): InputRecord[] {
  const lines = text.split('\n').slice(0, -1);
  let check = 0;
  return lines.map((line, at) => {
    const json = `${line.slice(0, -checkLength)}}`;
    check = crc32(json, check);
    const number = at + 1;
    if (!fieldForm.test(line)) throw invalid(name, number, 'is no record of an input log');
    if (!line.endsWith(checkField(check))) {
      throw invalid(name, number, 'is damaged, or does not follow the line before it');
    }
    const record = JSON.parse(json) as InputRecord;
    if ((record.kind === 'begin') !== (at === 0)) {
      throw invalid(
        name,
        number,
        'stands where it cannot: one record begins an input log, the first',
      );
    }
    if (record.kind === 'begin') checkFormat(record, name);
    return record;
  });
}

/** The error for an input log that cannot be played; `line` counts from 1. */
function invalid(name: string, line: number, problem: string): RaftError {
  const text = `line ${line} of ${name} ${problem}`;
  return new RaftError('RAFT_INVALID_TAPE', text, { details: { line } });
}

const fieldForm = /,"check":"[0-9a-f]{8}"\}$/;
const checkLength = ',"check":"00000000"}'.length;

function checkField(check: number): string {
  return `,"check":"${check.toString(16).padStart(8, '0')}"}`;
}

function checkFormat({ format }: BeginRecord, name: string): void {
  if (format === inputLogFormat) return;
  throw invalid(
    name,
    1,
    `has format ${format}; expected ${inputLogFormat}: another version made it`,
  );
}
