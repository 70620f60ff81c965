/** What an operator wants to know of the queues of a store. */

import type { BalsaStore } from '../api/balsa-store.js';
import { familyOf, quoted } from '../status/prometheus-text.js';
import { nowMs } from './ambient.js';
import { nameIn, placeOf, prefixOf, priorityIn, priorityPart, rootPrefix, timeIn } from './keys.js';
import type { Ledger } from './ledger.js';
import type { QueueMetrics } from './types.js';

/** The oldest due job is the first one of some priority. So many priorities are looked at. */
const prioritiesMax = 100;

/** It sorts behind every character of a rank. */
const afterRanks = '~';

export async function metricsOf(ledger: Ledger): Promise<QueueMetrics> {
  const [counts, dueAt] = await Promise.all([ledger.counts(), oldestDueAt(ledger)]);
  return { ...counts, oldestDueMs: Math.max(0, nowMs() - dueAt) };
}

export async function namesIn(store: BalsaStore): Promise<string[]> {
  const names: string[] = [];
  for await (const name of namesFrom(store)) names.push(name);
  return names.sort();
}

/** In the order of their keys, from this queue on. It reads one key of each. */
export async function* namesFrom(store: BalsaStore, first?: string): AsyncGenerator<string> {
  for (let gt = first && prefixOf(first); ; ) {
    const { value: key } = await store.keys({ prefix: rootPrefix, gt, limit: 1 }).next();
    if (key === undefined) return;
    yield nameIn(key);
    // Each path begins with a letter.
    gt = [key, prefixOf(nameIn(key)) + afterRanks].sort()[1];
  }
}

export function prometheusOf(queues: readonly (QueueMetrics & { name: string })[]): string {
  const measured = queues.map((subject) => ({
    labels: [`queue=${quoted(subject.name)}`],
    subject,
  }));
  const jobs = measured.flatMap(({ labels, subject }) =>
    (['waiting', 'delayed', 'active', 'failed'] as const).map((state) => {
      return { labels: [...labels, `state="${state}"`], subject: subject[state] };
    }),
  );
  const age = 'For how long the oldest due job has waited.';
  return [
    familyOf('balsa_queue_', ['jobs', 'Jobs in each state.', (count) => count], jobs),
    familyOf(
      'balsa_queue_',
      ['oldest_due_seconds', age, (one) => one.oldestDueMs / 1_000],
      measured,
    ),
  ].join('');
}

/** A delayed job is due, too, if no worker has moved it yet. `Infinity` if there is no job. */
async function oldestDueAt(ledger: Ledger): Promise<number> {
  const [delayed] = await ledger.paths({ prefix: 'delayed/', limit: 1 });
  let oldest = delayed === undefined ? Infinity : timeIn(placeOf(delayed));
  let gt: string | undefined;
  for (let count = 0; count < prioritiesMax; count += 1) {
    const [first] = await ledger.jobs({ prefix: 'waiting/', gt, limit: 1 });
    if (first === undefined) break;
    oldest = Math.min(oldest, first.record.dueAt ?? first.record.addedAt);
    gt = `waiting/${priorityPart(priorityIn(first.rank))}${afterRanks}`;
  }
  return oldest;
}
