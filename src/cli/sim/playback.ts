/**
 * Defines `balsa sim playback`, which deterministically replays a run that was recorded on real
 * threads (`balsa chaos --record`) and checks that it behaves the same.
 *
 * The recording is a directory of input logs. Each holds everything one node received (message
 * frames, clock ticks and calls), grouped into "turns", the iterations of its actor loop. This
 * command validates the logs, merges them by time and feeds them to `playBack`, which compares each
 * node's state after every turn with the recorded one. The first mismatch is called a departure.
 */

import { basename, join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../../base/errors.js';
import { flag } from '../../base/options/options.js';
import { setting, type ValuesOf } from '../../base/options/setting.js';
import { type LoggedLine, type PlaybackDivergence, playBack } from '../../lab/sim/playback.js';
import { PlaybackProbe } from '../../lab/sim/recording/playback-probe.js';
import type { InputRecord } from '../../replica/input-log/input-log.js';
import { inputLogsIn, readInputLog } from '../../replica/input-log/input-log-file.js';
import { type CommandMaker, exitCode } from '../command.js';
import { define } from '../define-command.js';
import { readGeneratedFile } from '../input-file.js';
import { checkOutputFile } from '../output-file.js';
import { pageSetting, writeRecording } from '../pages/recording-page.js';
import { readEvents } from '../pages/run-events.js';
import type { Terminal } from '../terminal/terminal.js';

const options = { json: setting('print one JSON object', flag(false)), html: pageSetting };

export const playbackCommand: CommandMaker = define({
  name: 'playback',
  summary: 'play back a recording of balsa chaos --record',
  description:
    'Gives each node the same frames, ticks and calls in the same turns as on its thread. ' +
    'After each turn the node must be in the same state as then. The invariants of Raft ' +
    'are checked, too.',
  words: { '<dir>': 'the directory with the input logs' },
  options,
  run,
});

async function run(
  { json, html }: ValuesOf<typeof options>,
  { stdout, signal }: Terminal,
  directory: string,
): Promise<number> {
  if (html !== undefined) await checkOutputFile('--html', html);
  const inputLogs = await readInputLogs(directory);
  const probe = html === undefined ? undefined : new PlaybackProbe();
  const result = await playBack(withYields(mergeByTime(inputLogs), signal), probe);
  const { departure, turns, frames, elections, commitIndex, digests } = result;
  const cut = inputLogs.filter(({ records }) => records.at(-1)?.kind !== 'end').length;
  const where = departure && `${departure.inputLog}, line ${departure.line}: ${departure.text}\n`;
  const ends = cut === 0 ? '' : `, ${cut} of them cut off by the end of a thread`;
  const report = {
    ...result,
    tapes: inputLogs.length,
    tapesCutOff: cut,
    departure: departureJson(departure),
  };
  stdout.write(
    json
      ? `${JSON.stringify(report)}\n`
      : `${inputLogs.length} input logs${ends}\n${turns} turns with ${frames} frames, ` +
          `${elections} elections, ${commitIndex} entries; ${digests} digests compared\n` +
          `${where ?? 'every turn had the same result as on its thread\n'}`,
  );
  if (html !== undefined && probe !== undefined) {
    await writeRecording(
      html,
      probe.finish(basename(resolve(directory)), await readEvents(directory)),
    );
  }
  return departure === undefined ? exitCode.ok : exitCode.failed;
}

/**
 * Formats a departure for `--json`, where the input log's field is named `tape`, after its file
 * extension.
 */
function departureJson(departure: PlaybackDivergence | undefined): object | null {
  if (departure === undefined) return null;
  const { inputLog, ...where } = departure;
  return { tape: inputLog, ...where };
}

interface ReadLog {
  readonly inputLog: string;
  readonly records: readonly InputRecord[];
}

async function readInputLogs(directory: string): Promise<ReadLog[]> {
  const names = await inputLogsIn(directory).catch((cause: NodeJS.ErrnoException) => {
    throw invalidInputLog(directory, `cannot be read (${cause.code})`);
  });
  if (names.length === 0) throw invalidInputLog(directory, 'has no input logs');
  const inputLogs: ReadLog[] = [];
  for (const inputLog of names) {
    const text = await readGeneratedFile(join(directory, inputLog)).catch((cause: Error) => {
      throw invalidInputLog(inputLog, `cannot be read: ${cause.message}`);
    });
    inputLogs.push({ inputLog, records: readInputLog(text, inputLog) });
  }
  checkSameRun(inputLogs);
  checkNoneMissing(inputLogs);
  return inputLogs;
}

/**
 * Throws unless all input logs come from the same run. A mixture would look like one faulty run.
 */
function checkSameRun(inputLogs: readonly ReadLog[]): void {
  // A thread that was killed during startup may not have written a complete line.
  const begun = inputLogs.filter(({ records }) => records.length > 0);
  const [first, ...others] = begun;
  if (first === undefined)
    throw invalidInputLog('every input log', 'is empty; expected one with a whole line');
  const foreign = others.find((other) => runOf(other) !== runOf(first));
  if (foreign === undefined) return;
  throw invalidInputLog(
    foreign.inputLog,
    `comes from another run than ${first.inputLog}; expected input logs of one run`,
  );
}

/**
 * Throws if there is nothing to check, or if a node sent messages but has no input log. That node's
 * turns would otherwise go unchecked.
 */
function checkNoneMissing(inputLogs: readonly ReadLog[]): void {
  const records = inputLogs.flatMap(({ records }) => records);
  if (!records.some(({ kind }) => kind === 'turn')) {
    throw invalidInputLog('no input log', 'has a turn, so there is nothing to check');
  }
  const begins = records.filter((record) => record.kind === 'begin');
  const logged = new Set(begins.map(({ record }) => record.self.actor));
  const frames = records.flatMap((record) => (record.kind === 'turn' ? record.frames : []));
  const senders = new Set(frames.map(({ source }) => source));
  const lost = begins[0]?.record.members.find(
    ({ actor }) => senders.has(actor) && !logged.has(actor),
  );
  if (lost !== undefined) throw invalidInputLog(lost.id, 'has sent messages, but has no input log');
}

function runOf({ records: [first] }: ReadLog): string | undefined {
  return first?.kind === 'begin' ? first.run : undefined;
}

/** How many lines are played before yielding to the event loop, so that Ctrl-C is handled. */
const linesPerPause = 1_024;

async function* withYields(
  lines: readonly LoggedLine[],
  signal: AbortSignal,
): AsyncGenerator<LoggedLine> {
  for (const [at, line] of lines.entries()) {
    if (at % linesPerPause === 0) {
      await setImmediate();
      signal.throwIfAborted();
    }
    yield line;
  }
}

/** Merges the lines of all input logs in time order. A call has the time of the line before it. */
function mergeByTime(inputLogs: readonly ReadLog[]): LoggedLine[] {
  const timed = inputLogs.flatMap(({ inputLog, records }) => {
    let atMs = 0;
    return records.map((record, at) => {
      if (record.kind !== 'call') atMs = record.atMs;
      return { inputLog, line: at + 1, record, atMs };
    });
  });
  return timed.sort((one, other) => one.atMs - other.atMs);
}

function invalidInputLog(what: string, why: string): RaftError {
  return new RaftError('RAFT_INVALID_TAPE', `${what} ${why}`);
}
