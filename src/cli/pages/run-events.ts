/**
 * Saves and loads the cluster-wide events of a run recorded with `--record`: injected faults,
 * client calls and the linearizability verdict.
 *
 * Such a recording is a directory of input logs, one per node, that hold everything the node's Raft
 * core received. These events occur outside the nodes, so they go into a separate file in that
 * directory, one JSON object per line. Their timestamps use the same clock as the input logs, so a
 * replay can show both together.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { systemClock } from '../../base/time/clock.ts';
import { callEvents, loadEvents } from '../../lab/recording/events.ts';
import type { RecordedEvent } from '../../lab/recording/recording.ts';
import { exitCode } from '../command.ts';
import { readGeneratedFile } from '../input-file.ts';
import { writeFor } from '../output-file.ts';
import { type CheckedHistory, verdictLine } from '../verdict.ts';

/** This name is part of the saved format, and recordings from earlier releases use it too. */
const fileName = 'shots.jsonl';

interface RunObservations {
  readonly faults: readonly RecordedEvent[];
  readonly checked: CheckedHistory;
  /** The time on the input logs' clock that corresponds to time 0 in the history. */
  readonly zeroMs: number;
}

/**
 * Writes a run's events into the recording's directory. Rejects with `RAFT_INVALID_OPTION` if the
 * file cannot be written.
 */
export async function writeEvents(
  directory: string,
  { faults, checked, zeroMs }: RunObservations,
): Promise<number> {
  const { operations, result } = checked;
  const at = systemClock.nowMs();
  const calls = callEvents(operations, { zeroMs, endMs: at });
  const { verdict } = result;
  const reason = verdict === 'linearizable' ? '' : verdictLine(checked);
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

/**
 * Reads the events in a recording's directory. Returns an empty list if there is no such file,
 * since an application that records its own cluster writes only input logs.
 */
export async function readEvents(directory: string): Promise<RecordedEvent[]> {
  const text = await readGeneratedFile(join(directory, fileName)).catch(() => '');
  const lines = text.split('\n').slice(0, -1);
  return lines.flatMap((line, at) => {
    if (line.trim() === '') return [];
    const event = tryOrUndefined(() => JSON.parse(line.trim()) as RecordedEvent | null);
    if (typeof event?.kind === 'string') return event;
    const advice = 'Remove that line, or delete the file.';
    throw new RaftError(
      'RAFT_INVALID_TAPE',
      `Line ${at + 1} of ${fileName} is not a valid event. ${advice}`,
    );
  });
}
