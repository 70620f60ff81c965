/**
 * Works out the progress of the latest write that a user typed into the dashboard's console: which
 * nodes have appended its log entry, and which have committed and applied it. The input is a
 * `Scene`, the state of the cluster at one moment.
 */
import type { EntryId } from './recording.ts';
import type { Scene } from './scene.ts';

export interface WriteStep {
  readonly text: string;
  readonly isDone: boolean;
}

/** Returns the nodes that have this entry in their log, or had it before trimming their log. */
export function holdersOf(entry: EntryId, scene: Scene): readonly string[] {
  return [...scene.nodes.values()]
    .filter(({ id, commitIndex }) => {
      const log = scene.logs.get(id);
      if (log === undefined) return false;
      if (entry.index >= log.first)
        return log.entries[entry.index - log.first]?.term === entry.term;
      // The entry is older than the recorded tail of the log. If the tail starts in the entry's
      // term, the log contains the entry too (§5.3). Otherwise we know that it does only if the
      // write succeeded and the node has committed that index.
      if (log.entries[0]?.term === entry.term) return true;
      return scene.write?.outcome === 'ok' && commitIndex >= entry.index;
    })
    .map(({ id }) => id);
}

/** Returns the four steps of the scene's console write, or none if there is no such write. */
export function writeSteps(scene: Scene): readonly WriteStep[] {
  const { write, nodes } = scene;
  if (write === undefined) return [];
  const { entry, outcome } = write;
  const ending = { ok: 'done', fail: 'failed', info: 'outcome unknown' };
  if (entry === null && outcome !== null) return [{ text: ending[outcome], isDone: true }];
  const index = entry?.index ?? 0;
  const holders = (entry ? holdersOf(entry, scene) : []).flatMap((id) => nodes.get(id) ?? []);
  const applied = holders.filter(({ lastApplied }) => lastApplied >= index).length;
  return [
    {
      text: entry ? `appended as entry ${index.toLocaleString('en')}` : 'appended',
      isDone: entry !== null,
    },
    {
      text: `replicated to ${holders.length} of ${nodes.size}`,
      isDone: holders.length >= Math.min(2, nodes.size),
    },
    { text: 'committed', isDone: holders.some(({ commitIndex }) => commitIndex >= index) },
    { text: `applied on ${applied} of ${nodes.size}`, isDone: applied > 0 },
    ...(outcome === null || outcome === 'ok' ? [] : [{ text: ending[outcome], isDone: true }]),
  ];
}
