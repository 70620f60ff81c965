/**
 * A simulator workload that checks that a range scan returns a consistent snapshot. One loop keeps
 * rewriting a table of keys that spans several pages, while others scan it slowly. Every scan must
 * show the table as it was at a single revision.
 */

import type { StoreEntry } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { longTimeout, markOf, type Program } from './program.ts';
import { type Acknowledged, checkCompaction } from './watcher.ts';

/** The result of one scan, with each value reduced to its unique number. */
interface Scan {
  readonly rows: readonly Acknowledged[];
  /** The newest revision that had been acknowledged when the scan started. */
  readonly after: number;
}

const oneState = 'a scan shows one revision';

export async function table(program: Program): Promise<void> {
  const { prng, plan } = program;
  const keys = Array.from({ length: plan.count }, (_, position) => `table/${1_000 + position}`);
  const writes: Acknowledged[] = [];
  const scans: Scan[] = [];
  let newest = 0;
  const write = async (store: Client, key: string): Promise<void> => {
    const value = program.value();
    const result = await program.attempt(`set ${key}`, store.set(key, value));
    if (isRaftError(result)) return;
    writes.push({ key, mark: markOf(value), revision: result.revision });
    newest = Math.max(newest, result.revision);
  };
  const scan = async (_store: Client, thread: SimClient): Promise<void> => {
    const after = newest;
    const rows: Acknowledged[] = [];
    const result = await program.attempt('scan', readSlowly(program, thread, rows));
    if (!isRaftError(result)) scans.push({ rows, after });
    else if (result.code === 'RAFT_COMPACTED') {
      checkCompaction(program, 'a scan', Math.max(after, newestOf(rows)), result);
    }
  };

  await Promise.all([
    program.repeat(plan.pauseMs, (store) => Promise.all(keys.map((key) => write(store, key)))),
    program.repeat(plan.pauseMs, scan),
    prng.chance(0.5) && program.repeat(plan.pauseMs, scan),
  ]);

  await program.healed;
  const thread = program.anyThread();
  await program.mustSucceed('a cluster at rest serves reads', 'scan', async () => {
    const rows: Acknowledged[] = [];
    await readSlowly(program, thread, rows);
    scans.push({ rows, after: newest });
  });
  for (const one of scans) checkScan(program, one, writes);
}

/** Scans the table into `rows`, pausing so that the scan lasts about three rounds of the writer. */
async function readSlowly(
  program: Program,
  thread: SimClient,
  rows: Acknowledged[],
): Promise<void> {
  const { prng, plan } = program;
  const options = { ...longTimeout, reverse: prng.chance(0.3) };
  for await (const entry of thread.store.entries({ prefix: 'table/' }, options)) {
    rows.push(rowOf(entry));
    if (!program.isOver) await program.sleep(thread, (3 * plan.pauseMs * prng.next()) / plan.count);
  }
}

/**
 * Checks that a scan reflects every acknowledged write up to the newest revision that it shows, and
 * every write that was acknowledged before it started.
 */
function checkScan(program: Program, { rows, after }: Scan, writes: readonly Acknowledged[]): void {
  const shown = new Map(rows.map((row) => [row.key, row]));
  if (shown.size < rows.length) program.report(oneState, 'A scan returned the same key twice.');
  const upTo = Math.max(after, newestOf(rows));
  for (const { key, mark, revision } of writes) {
    const row = shown.get(key);
    const isRight =
      row?.revision === revision ? row.mark === mark : (row?.revision ?? 0) > revision;
    if (isRight || revision > upTo) continue;
    const found = row ? `value ${row.mark} from revision ${row.revision}` : 'nothing';
    program.report(
      oneState,
      `A scan at revision ${upTo} or later returned ${found} for ` +
        `${key}, but revision ${revision} set it to value ${mark}.`,
    );
  }
}

function rowOf({ key, value, revision }: StoreEntry): Acknowledged {
  return { key, mark: markOf(value), revision };
}

function newestOf(rows: readonly Acknowledged[]): number {
  return Math.max(0, ...rows.map(({ revision }) => revision));
}
