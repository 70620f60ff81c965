/**
 * Faults, calls and the verdict of a recorded run. The tapes of the nodes cannot know them, so they
 * lie beside the tapes, one shot on each line. Their times are those of the tapes.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../../clock.js';
import { callShots, loadShots } from '../../lab/recording/events.js';
import type { Shot } from '../../lab/recording/recording.js';
import { exitCode } from '../command.js';
import { readWritten } from '../input-file.js';
import { writeFor } from '../output-file.js';
import { type CheckedHistory, sentence } from '../verdict.js';

const fileName = 'shots.jsonl';

interface Seen {
  readonly faults: readonly Shot[];
  readonly checked: CheckedHistory;
  /** When the time of the history was 0, on the clock of the tapes. */
  readonly zeroMs: number;
}

/** Rejects with `RAFT_INVALID_OPTION` if they cannot be written. */
export async function writeShots(
  directory: string,
  { faults, checked, zeroMs }: Seen,
): Promise<number> {
  const { operations, result } = checked;
  const at = systemClock.nowMs();
  const calls = callShots(operations, { zeroMs, endMs: at });
  const { verdict } = result;
  const reason = verdict === 'linearizable' ? '' : sentence(checked);
  const count = operations.length;
  const shots: Shot[] = [
    ...faults,
    ...calls,
    ...loadShots(calls),
    { at, kind: 'verdict', verdict, since: zeroMs, operations: count, reason },
  ];
  const text = shots.map((shot) => `${JSON.stringify(shot)}\n`).join('');
  await writeFor('--record', () => writeFile(join(directory, fileName), text));
  return exitCode.ok;
}

/** Empty if there are none: a program that records its own cluster writes only tapes. */
export async function readShots(directory: string): Promise<Shot[]> {
  const text = await readWritten(join(directory, fileName)).catch(() => '');
  const lines = text.split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Shot);
}
