/**
 * Merges the journals of a chaos run into one history, and checks the properties that the
 * linearizability checker does not cover.
 */
import type { HistoryEvent } from '../../../../src/lab/check/event.ts';
import { type Operation, operationsOf } from '../../../../src/lab/check/operation.ts';
import { lifelongWatch } from './journal.ts';
import type { Life } from './processes.ts';

/** A call that its process did not live to finish has no completion, so its outcome is unknown. */
export function historyOf(lives: readonly Life[]): Operation[] {
  const numbers = new Map<string, number>();
  const numberOf = (name: string): number => {
    if (!numbers.has(name)) numbers.set(name, numbers.size);
    return numbers.get(name) as number;
  };
  const events = lives.flatMap(({ id, endedAt, notes }) => {
    const own = notes.flatMap((note) => {
      if (note.kind !== 'event') return [];
      const client = `process ${id}, ${note.source}`;
      return { ...note.event, client, process: numberOf(`${client} ${note.event.process}`) };
    });
    const ends = holdingsOf(own).map((end, at) => {
      const process = numberOf(`${id} end ${at}`);
      return { client: `end of ${id}`, ...end, type: 'invoke', process, time: endedAt } as const;
    });
    return [...own, ...ends];
  });
  return operationsOf(events);
}

type Holding = Pick<HistoryEvent, 'op' | 'key' | 'value' | 'client'>;

/**
 * Returns calls that release what a process left behind. They start when the process ends, so the
 * checker rejects a lease or lock that expires while its process is alive.
 */
function holdingsOf(events: readonly HistoryEvent[]): Holding[] {
  const open = new Map<string, Holding>();
  for (const { op, type, key, value = null, leaseId, client } of events) {
    if (op === 'lock' && type === 'ok') {
      open.set(`${key} ${value}`, { op: 'unlock', key, value, client });
    }
    if (op === 'unlock' && type === 'invoke') open.delete(`${key} ${value}`);
    if (op === 'set' && leaseId) open.set(leaseId, { op: 'revoke', key: leaseId });
    if (op === 'revoke' && type === 'invoke') open.delete(key);
  }
  return [...open.values()];
}

/** Checks that each process's watch saw a contiguous run of changes, without gaps or duplicates. */
export function watchProblems(lives: readonly Life[]): string[] {
  const seen = lives.map(({ notes }) =>
    notes.flatMap((note) => {
      const isChange = note.kind === 'event' && note.source === lifelongWatch;
      return isChange ? (note.event.revision ?? []) : [];
    }),
  );
  const all = [...new Set(seen.flat())].sort((a, b) => a - b);
  return seen.flatMap((own, index) => {
    const first = all.indexOf(own[0] ?? 0);
    const at = own.findIndex((revision, at) => revision !== all[first + at]);
    if (at < 0) return [];
    return `process ${lives[index]?.id} saw revision ${own[at]}, not ${all[first + at]}`;
  });
}

/** Lists the hosts in order. Each was the host from `since` until at least `endedAt`. */
export function hostsOf(lives: readonly Life[]): (Life & { readonly since: number })[] {
  const hosts = lives.flatMap((life) =>
    life.notes.flatMap((note) => (note.kind === 'host' ? { ...life, since: note.time } : [])),
  );
  return hosts.sort((a, b) => a.since - b.since);
}

export function hostProblems(lives: readonly Life[]): string[] {
  return hostsOf(lives).flatMap(({ id, since }, at, hosts) => {
    const before = hosts[at - 1];
    return before && since < before.endedAt ? `${before.id} and ${id} were hosts at once` : [];
  });
}
