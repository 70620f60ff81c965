/**
 * The keys of a queue, below `balsa-queue/v1/NAME/`. They are stored data (docs/formats.md).
 *
 *     waiting/RANK                  the record of a job, which moves from state to state
 *     active/WORKER/CLAIM/RANK
 *     delayed/TIME/RANK
 *     failed/TIME/RANK
 *     id/ID                         the key of a job that its id alone does not lead to
 *     meta/departed/STATE-SHARD     counters
 *     meta/entered/STATE-SHARD      ┐
 *     meta/schedule/NAME            │ what the workers watch
 *     meta/worker/WORKER            ┘ lives as long as its lease
 *
 * A job keeps its rank for life. Ranks sort by priority, and then by the order of adding.
 */
import type { JobState } from './types.js';

export const rootPrefix = 'balsa-queue/v1/';

export const priorityMax: number = 2 ** 31 - 1;

const priorityDigits = 7;
const timeDigits = 9;
const generatedPattern = /^([\da-z]{7}-[\da-z]+-[\da-z]+-[\da-f]{12})(?:-([\da-z]{9}))?$/;

/** A slash is escaped, so no queue's prefix is the beginning of another one. */
export function prefixOf(name: string): string {
  return `${rootPrefix}${name.replace(/[%/]/g, encodeURIComponent)}/`;
}

/** The name of the queue that a key belongs to. */
export function nameIn(key: string): string {
  const [escaped = ''] = key.slice(rootPrefix.length).split('/');
  return escaped.replace(/%25|%2F/g, decodeURIComponent);
}

/** Where a job stands in line. `position`: how many jobs had entered the queue before. */
export function rankOf(priority: number, position: number, serial: number, token: string): string {
  return `${priorityPart(priority)}-${sortable(position)}-${sortable(serial)}-${token}`;
}

/** The id of a job that is added without one says where that is. So it needs no key `id/ID` yet. */
export function generatedId(rank: string, dueAt: number | undefined): string {
  return dueAt === undefined ? rank : `${rank}-${timePart(dueAt)}`;
}

/** Where a job with a generated id may be, in the order of its way. None for any other id. */
export function pathsOf(id: string): string[] {
  const [, rank, time] = generatedPattern.exec(id) ?? [];
  if (rank === undefined) return [];
  return time ? [`delayed/${time}/${rank}`, `waiting/${rank}`] : [`waiting/${rank}`];
}

export function priorityPart(priority: number): string {
  return (priorityMax - priority).toString(36).padStart(priorityDigits, '0');
}

export function priorityIn(rank: string): number {
  return priorityMax - Number.parseInt(rank.slice(0, priorityDigits), 36);
}

export function timePart(ms: number): string {
  return Math.floor(ms).toString(36).padStart(timeDigits, '0');
}

/** What the key of a job says. */
export interface Place {
  readonly state: JobState;
  readonly rank: string;
  /** The worker of an active job, or the time of a delayed or failed one. */
  readonly group: string;
}

/** `path`: the key without the prefix of its queue. */
export function placeOf(path: string): Place {
  const parts = path.split('/');
  return { state: parts[0] as JobState, group: parts[1] ?? '', rank: parts.at(-1) ?? '' };
}

export function timeIn({ group }: Place): number {
  return Number.parseInt(group, 36);
}

/** Its number of digits comes first, so a longer number sorts later. */
function sortable(number: number): string {
  const digits = number.toString(36);
  return digits.length.toString(36) + digits;
}
