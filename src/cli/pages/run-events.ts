/**
 * Faults, calls and the verdict of a recorded run. The input logs of the nodes cannot know them, so
 * they lie beside the input logs, one event on each line. Their times are those of the input logs.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { orNothing, RaftError } from '../../base/errors.js';
import { systemClock } from '../../base/time/clock.js';
import { callEvents, loadEvents } from '../../lab/recording/events.js';
import type { RecordedEvent } from '../../lab/recording/recording.js';
import { exitCode } from '../command.js';
import { readWritten } from '../input-file.js';
import { writeFor } from '../output-file.js';
import { type CheckedHistory, sentence } from '../verdict.js';

/** The name is part of the saved format: recordings of earlier releases have it, too. */
const fileName = 'shots.jsonl';

interface Seen {
  readonly faults: readonly RecordedEvent[];
  readonly checked: CheckedHistory;
  /** When the time of the history was 0, on the clock of the input logs. */
  readonly zeroMs: number;
}

/** Rejects with `RAFT_INVALID_OPTION` if they cannot be written. */
export async function writeEvents(
  directory: string,
  { faults, checked, zeroMs }: Seen,
): Promise<number> {
  const { operations, result } = checked;
  const at = systemClock.nowMs();
  const calls = callEvents(operations, { zeroMs, endMs: at });
  const { verdict } = result;
  const reason = verdict === 'linearizable' ? '' : sentence(checked);
  const count = operations.length;
  const events: RecordedEvent[] = [
    ...faults,
    ...calls,
    ...loadEvents(calls),
    { at, kind: 'verdict', verdict, since: zeroMs, operations: count, reason },
  ];
  const text = events.map((event) => `${JSON.stringify(event)}\n`).join('');
  await writeFor('--record', () => writeFile(join(directory, fileName), text));
  return exitCode.ok;
}

/** Empty if there are none: a program that records its own cluster writes only input logs. */
export async function readEvents(directory: string): Promise<RecordedEvent[]> {
  const text = await readWritten(join(directory, fileName)).catch(() => '');
  const lines = text.split('\n').slice(0, -1);
  return lines.flatMap((line, at) => {
    if (line.trim() === '') return [];
    const event = orNothing(() => JSON.parse(line.trim()) as RecordedEvent | null);
    if (typeof event?.kind === 'string') return event;
    const advice = 'remove the line, or the file';
    throw new RaftError('RAFT_INVALID_TAPE', `${fileName}: line ${at + 1} is no event; ${advice}`);
  });
}
