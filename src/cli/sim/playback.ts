/** `balsa sim playback`: a run on threads again, turn by turn, compared with what it was. */

import { basename, join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { setting, type ValuesOf } from '../../../benchmarks/harness/benchmark.js';
import { RaftError } from '../../errors.js';
import { playBack, type TapedLine } from '../../lab/sim/playback.js';
import { TapeCamera } from '../../lab/sim/recording/playback-probe.js';
import { flag } from '../../options.js';
import type { TapeRecord } from '../../replica/input-log/input-log.js';
import { readTape, tapesIn } from '../../replica/input-log/input-log-file.js';
import { type CommandMaker, exitCode } from '../command.js';
import { define } from '../definition.js';
import { readWritten } from '../input-file.js';
import { tryFile } from '../output-file.js';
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
  words: { '<dir>': 'the directory with the tapes' },
  options,
  run,
});

async function run(
  { json, html }: ValuesOf<typeof options>,
  { stdout, signal }: Terminal,
  directory: string,
): Promise<number> {
  if (html !== undefined) await tryFile('--html', html);
  const tapes = await readTapes(directory);
  const camera = html === undefined ? undefined : new TapeCamera();
  const result = await playBack(paced(inOrder(tapes), signal), camera);
  const { departure, turns, frames, elections, commitIndex, digests } = result;
  const cut = tapes.filter(({ records }) => records.at(-1)?.kind !== 'end').length;
  const where = departure && `${departure.tape}, line ${departure.line}: ${departure.text}\n`;
  const ends = cut === 0 ? '' : `, ${cut} of them cut off by the end of a thread`;
  const report = { ...result, tapes: tapes.length, tapesCutOff: cut, departure: departure ?? null };
  stdout.write(
    json
      ? `${JSON.stringify(report)}\n`
      : `${tapes.length} tapes${ends}\n${turns} turns with ${frames} frames, ` +
          `${elections} elections, ${commitIndex} entries; ${digests} digests compared\n` +
          `${where ?? 'every turn had the same result as on its thread\n'}`,
  );
  if (html !== undefined && camera !== undefined) {
    await writeRecording(
      html,
      camera.finish(basename(resolve(directory)), await readEvents(directory)),
    );
  }
  return departure === undefined ? exitCode.ok : exitCode.failed;
}

interface ReadTape {
  readonly tape: string;
  readonly records: readonly TapeRecord[];
}

async function readTapes(directory: string): Promise<ReadTape[]> {
  const names = await tapesIn(directory).catch((cause: NodeJS.ErrnoException) => {
    throw unusable(directory, `cannot be read (${cause.code})`);
  });
  if (names.length === 0) throw unusable(directory, 'has no tapes');
  const tapes: ReadTape[] = [];
  for (const tape of names) {
    const text = await readWritten(join(directory, tape)).catch((cause: Error) => {
      throw unusable(tape, `cannot be read: ${cause.message}`);
    });
    tapes.push({ tape, records: readTape(text, tape) });
  }
  checkRuns(tapes);
  checkLives(tapes);
  return tapes;
}

/** Tapes of two runs would look like one that went wrong. */
function checkRuns(tapes: readonly ReadTape[]): void {
  // A thread that was killed as it began may have left no whole line.
  const begun = tapes.filter(({ records }) => records.length > 0);
  const [first, ...others] = begun;
  if (first === undefined) throw unusable('every tape', 'is empty; expected one with a whole line');
  const stranger = others.find((other) => runOf(other) !== runOf(first));
  if (stranger === undefined) return;
  throw unusable(
    stranger.tape,
    `comes from another run than ${first.tape}; expected tapes of one run`,
  );
}

/** Without a tape, the turns of its node would pass unseen. */
function checkLives(tapes: readonly ReadTape[]): void {
  const records = tapes.flatMap(({ records }) => records);
  if (!records.some(({ kind }) => kind === 'turn')) {
    throw unusable('no tape', 'has a turn, so there is nothing to check');
  }
  const begins = records.filter((record) => record.kind === 'begin');
  const taped = new Set(begins.map(({ record }) => record.self.actor));
  const frames = records.flatMap((record) => (record.kind === 'turn' ? record.frames : []));
  const heard = new Set(frames.map(({ source }) => source));
  const lost = begins[0]?.record.members.find(({ actor }) => heard.has(actor) && !taped.has(actor));
  if (lost !== undefined) throw unusable(lost.id, 'has sent messages, but has no tape');
}

function runOf({ records: [first] }: ReadTape): string | undefined {
  return first?.kind === 'begin' ? first.run : undefined;
}

/** Lines played before Ctrl-C is listened for. */
const linesPerPause = 1_024;

async function* paced(lines: readonly TapedLine[], signal: AbortSignal): AsyncGenerator<TapedLine> {
  for (const [at, line] of lines.entries()) {
    if (at % linesPerPause === 0) {
      await setImmediate();
      signal.throwIfAborted();
    }
    yield line;
  }
}

/** All lines of all tapes, in the order of their times. */
function inOrder(tapes: readonly ReadTape[]): TapedLine[] {
  const timed = tapes.flatMap(({ tape, records }) => {
    let atMs = 0;
    return records.map((record, at) => {
      if (record.kind !== 'call') atMs = record.atMs;
      return { tape, line: at + 1, record, atMs };
    });
  });
  return timed.sort((one, other) => one.atMs - other.atMs);
}

function unusable(what: string, why: string): RaftError {
  return new RaftError('RAFT_INVALID_TAPE', `${what} ${why}`);
}
