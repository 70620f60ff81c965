/** Runs one seed of a generated program on processes from two different releases. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Plan, runProgram, storeSetupOf } from '../rounds.ts';
import { Processes } from './processes.ts';

export const thisCheckout = fileURLToPath(new URL('../../..', import.meta.url));

export interface Mix extends Plan {
  /** Two built checkouts. */
  readonly older: string;
  readonly newer: string;
  readonly firstHost: 'older' | 'newer';
}

/** Resolves to the number of calls, and to the checkouts that have hosted, in their order. */
export async function runMixed(mix: Mix): Promise<{ calls: number; hosts: readonly string[] }> {
  const { seed, older, newer, firstHost } = mix;
  const folder = mkdtempSync(join(tmpdir(), 'balsa-mixed-'));
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  // After a signal, the process exits without reaching `finally`.
  process.on('exit', remove);
  const guest = firstHost === 'older' ? newer : older;
  // An old release can't host data that a new one has upgraded, so the long-lived observer is new.
  const checkouts = {
    a: mix[firstHost],
    b: guest,
    c: seed % 3 ? guest : mix[firstHost],
    observer: newer,
  };
  try {
    const fleet = { seed, dataDir: join(folder, 'data'), checkouts, store: storeSetupOf(mix) };
    await using processes = new Processes(fleet);
    const running = processes.begin().then(() => runProgram(processes.with, mix));
    const history = await Promise.race([running, processes.failure.promise]);
    return { calls: history.calls.length, hosts: processes.hosts };
  } finally {
    process.off('exit', remove);
    remove();
  }
}
