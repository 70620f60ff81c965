/**
 * The file format of input logs. An input log records everything that a node received, so that its
 * execution can be played back (`input-log.ts`). A directory holds the logs of one cluster run,
 * with one file for each incarnation (start) of each node.
 *
 * Each record is one line of JSON. Its last field is a checksum of that line and all earlier lines,
 * so the reader detects lines that were changed, removed or reordered.
 */
import { openSync, writeSync } from 'node:fs';
import { access, constants, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import { type BeginRecord, type InputRecord, inputLogFormat } from './input-log.ts';

const suffix = '.tape';

/** Returns the file name of an input log: `n1.2.tape` is for the second incarnation of n1. */
export function inputLogName(nodeId: string, incarnation: number): string {
  return `${encodeURIComponent(nodeId)}.${incarnation}${suffix}`;
}

/** Lists the input logs in a directory, sorted by name. Errors from `readdir` are passed on. */
export async function inputLogsIn(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.endsWith(suffix)).sort();
}

/**
 * Creates and checks the directory for input logs in advance, because a node cannot start without
 * writing its log. Rejects with `RAFT_INVALID_OPTION`, naming `option`, if the directory is not
 * writable or already contains input logs.
 */
export async function prepareInputLogs(directory: string, option: string): Promise<void> {
  const details = { option };
  const label = option.startsWith('--') ? option : `'${option}'`;
  const found = await mkdir(directory, { recursive: true, mode: 0o700 })
    .then(() => access(directory, constants.W_OK))
    .then(() => inputLogsIn(directory))
    .catch((cause: Error) => {
      const text = `Cannot write input logs to the ${label} directory: ${cause.message}`;
      throw new RaftError('RAFT_INVALID_OPTION', text, { cause, details });
    });
  if (found.length === 0) return;
  // If logs of two runs were played back together, they would look like one run that violates every
  // invariant.
  const text =
    `The ${label} directory '${directory}' already contains input logs. Use a different ` +
    'directory, or remove the old logs.';
  throw new RaftError('RAFT_INVALID_OPTION', text, { details });
}

/**
 * Creates an input log file, and returns a function that appends a record. Records are written
 * synchronously, so a thread that is killed loses only its last loop iteration.
 */
export function openInputLogFile(directory: string, name: string): (record: InputRecord) => void {
  // The descriptor is closed when the thread exits.
  const file = openSync(join(directory, name), 'wx', 0o600);
  let check = 0;
  return (record) => {
    const json = JSON.stringify(record);
    check = crc32(json, check);
    const line = Buffer.from(`${json.slice(0, -1)}${checkField(check)}\n`);
    for (let done = 0; done < line.length;) done += writeSync(file, line, done);
  };
}

/**
 * Parses and verifies an input log. Text after the last newline is ignored, because a killed thread
 * may have left a partial line. Throws `RAFT_INVALID_TAPE`, with `name` in the message, if the log
 * is invalid.
 */
export function readInputLog(text: string, name: string): InputRecord[] {
  const lines = text.split('\n').slice(0, -1);
  let check = 0;
  return lines.map((line, at) => {
    const json = `${line.slice(0, -checkLength)}}`;
    check = crc32(json, check);
    const number = at + 1;
    if (!fieldForm.test(line)) throw invalid(name, number, 'is not an input log record');
    if (!line.endsWith(checkField(check))) {
      throw invalid(
        name,
        number,
        'fails its checksum: it is damaged, or lines are missing or out of order',
      );
    }
    const record = JSON.parse(json) as InputRecord;
    if ((record.kind === 'begin') !== (at === 0)) {
      throw invalid(
        name,
        number,
        "is out of place: an input log has exactly one 'begin' record, on its first line",
      );
    }
    if (record.kind === 'begin') checkFormat(record, name);
    return record;
  });
}

/** Creates the error for an input log that cannot be played back. `line` starts at 1. */
function invalid(name: string, line: number, problem: string): RaftError {
  const text = `Line ${line} of ${name} ${problem}.`;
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
    `declares input log format ${format}, but this version of balsa reads format ` +
      `${inputLogFormat}. Play it back with the version that recorded it`,
  );
}
