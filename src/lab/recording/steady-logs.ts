/**
 * Chooses the logs that the web dashboard draws while entries are appended faster than anyone can
 * read them.
 *
 * The nodes are sampled one after another, so the newest entries of a busy cluster look missing or
 * uncommitted in one sample and applied in the next, which makes them blink. The page therefore
 * draws a slightly older sample, whose entries have been committed in the meantime unless the
 * cluster is really stuck.
 */
import type { LogEvent } from './recording.ts';
import type { Projector, Scene } from './scene.ts';

/** A log that grows by more than this many entries in a second is too fast to follow. */
const readablePerSecond = 10;
/**
 * For a busy cluster, the page draws a sample that is at least `ageMs` old, and replaces it every
 * `stepMs`.
 */
const ageMs = 250;
const stepMs = 500;
/**
 * A log that trails the longest by at most this many entries is assumed to have been sampled
 * earlier, rather than to be lagging.
 */
const skewMax = 8;

export function steadyLogs(projector: Projector, { at, logs }: Scene): Scene['logs'] {
  const growth = lastIndexOf(logs) - lastIndexOf(projector.sceneAt(at - 1_000).logs);
  if (growth <= readablePerSecond) return logs;
  const earlier = projector.sceneAt(Math.floor((at - ageMs) / stepMs) * stepMs).logs;
  const ends = [...earlier.values()].map(endOf);
  const end = Math.min(...ends.filter((each) => each >= lastIndexOf(earlier) - skewMax));
  return new Map(
    [...logs].map(([id, current]) => {
      const log = earlier.get(id);
      if (log === undefined) return [id, current];
      return [id, { ...log, entries: log.entries.slice(0, Math.max(0, end - log.first + 1)) }];
    }),
  );
}

function lastIndexOf(logs: Scene['logs']): number {
  return Math.max(0, ...[...logs.values()].map(endOf));
}

/** Returns the index of a log's last entry. */
export function endOf({ first, entries }: LogEvent): number {
  return first + entries.length - 1;
}
