/**
 * Defines `balsa sim playback`, which deterministically replays a run that was recorded on real
 * threads (`balsa chaos --record`) and checks that it behaves the same.
 *
 * The recording is a directory of input logs. Each holds everything one node received (encoded
 * messages, clock ticks and calls), grouped into "turns", the iterations of the node's main loop.
 * This command validates the logs, merges them by time and feeds them to `playBack`, which compares
 * each node's state after every turn with the recorded one. The first mismatch is called a
 * departure.
 */

import { basename, join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../../base/errors.ts';
import { counted } from '../../base/format/figures.ts';
import { flag } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { type LoggedLine, type PlaybackDivergence, playBack } from '../../lab/sim/playback.ts';
import { PlaybackProbe } from '../../lab/sim/recording/playback-probe.ts';
import type { InputRecord } from '../../replica/input-log/input-log.ts';
import { inputLogsIn, readInputLog } from '../../replica/input-log/input-log-file.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define } from '../define-command.ts';
import { readGeneratedFile } from '../input-file.ts';
import { checkOutputFile } from '../output-file.ts';
import { pageSetting, writeRecording } from '../pages/recording-page.ts';
import { readEvents } from '../pages/run-events.ts';
import type { Terminal } from '../terminal/terminal.ts';

const options = { json: setting('print one JSON object', flag(false)), html: pageSetting };

export const playbackCommand: CommandMaker = define({
  name: 'playback',
  summary: 'replay a run that "balsa chaos --record" recorded',
  description:
    'Deterministically replays a run that was recorded on real threads. Each node receives the ' +
    'messages, clock ticks and calls from its input log, in the same steps as in the original ' +
    "run. After each step, the node's state must match the recording, and Raft's invariants " +
    'must hold. Use "balsa sim replay" instead to rerun a simulated seed.',
  words: { '<dir>': 'the directory that was passed to "balsa chaos --record"' },
  options,
  examples: `
Examples:
  balsa chaos --record recording
  balsa sim playback recording
  balsa sim playback recording --html playback.html`,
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
  const where =
    departure &&
    `Playback failed at line ${departure.line} of ${departure.inputLog}: ${departure.text}\n`;
  const ends = cut === 0 ? '' : `, ${cut} of them truncated when a node's thread exited`;
  const report = {
    ...result,
    tapes: inputLogs.length,
    tapesCutOff: cut,
    departure: departureJson(departure),
  };
  stdout.write(
    json
      ? `${JSON.stringify(report)}\n`
      : `${counted(inputLogs.length, 'input log')}${ends}\n` +
          `${turns} steps with ${frames} message frames, ${elections} elections, ` +
          `${commitIndex} committed entries, ${digests} state digests compared\n` +
          `${where ?? 'Every step had the same result as in the recorded run.\n'}`,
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
    throw invalidInputLog(`Cannot read the recording directory ${directory} (${cause.code}).`);
  });
  if (names.length === 0) {
    throw invalidInputLog(
      `${directory} contains no input logs. Record a run with "balsa chaos --record DIR" first.`,
    );
  }
  const inputLogs: ReadLog[] = [];
  for (const inputLog of names) {
    const text = await readGeneratedFile(join(directory, inputLog)).catch((cause: Error) => {
      throw invalidInputLog(`Cannot read the input log ${inputLog}: ${cause.message}`);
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
    throw invalidInputLog('No input log has a complete line, so there is nothing to play back.');
  const foreign = others.find((other) => runOf(other) !== runOf(first));
  if (foreign === undefined) return;
  throw invalidInputLog(
    `The input logs ${foreign.inputLog} and ${first.inputLog} come from different runs. ` +
      'Keep the logs of each run in a separate directory.',
  );
}

/**
 * Throws if there is nothing to check, or if a node sent messages but has no input log. That node's
 * turns would otherwise go unchecked.
 */
function checkNoneMissing(inputLogs: readonly ReadLog[]): void {
  const records = inputLogs.flatMap(({ records }) => records);
  if (!records.some(({ kind }) => kind === 'turn')) {
    throw invalidInputLog('The input logs record no node activity, so there is nothing to check.');
  }
  const begins = records.filter((record) => record.kind === 'begin');
  const logged = new Set(begins.map(({ record }) => record.self.actor));
  const frames = records.flatMap((record) => (record.kind === 'turn' ? record.frames : []));
  const senders = new Set(frames.map(({ source }) => source));
  const lost = begins[0]?.record.members.find(
    ({ actor }) => senders.has(actor) && !logged.has(actor),
  );
  if (lost === undefined) return;
  throw invalidInputLog(
    `The recording is incomplete: ${lost.id} sent messages, but its input log is missing. ` +
      'Restore that file, or record the run again.',
  );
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

function invalidInputLog(message: string): RaftError {
  return new RaftError('RAFT_INVALID_TAPE', message);
}
