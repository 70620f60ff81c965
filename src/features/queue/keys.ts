/**
 * The keys of a queue, below `balsa-queue/v1/NAME/`. They are stored data (docs/formats.md).
 *
 *     waiting/RANK                  the record of a job, which moves from state to state
 *     waiting/ORDER/RANK            it follows a job of its group, and lets another job go first
 *     blocked/GROUP/ORDER/RANK      it waits for its group
 *     blocked/next/RANK             a successor: it waits for the running job that it replaces
 *     active/WORKER/CLAIM/RANK
 *     delayed/TIME/RANK
 *     failed/TIME/RANK
 *     completed/TIME/RANK
 *     id/ID                         the key of a job that its id alone does not lead to
 *     busy/GROUP                    the id of the job whose turn it is
 *     progress/WORKER/CLAIM/RANK    ┐ beside an active job
 *     alone/WORKER/CLAIM/RANK       │
 *     cancelled/WORKER/CLAIM/RANK   ┘
 *     starts                        the latest claims of a queue with limits
 *     ticket/WORKER                 how many jobs it is about to claim, on etcd
 *     probe/TOKEN                   asks a full store whether its reserve has room
 *     meta/DIRECTION/STATE-SHARD    counters                                 ┐
 *     meta/fence                    is written when a rule changes           │
 *     meta/hints                    whether groups have urgent or late jobs  │
 *     meta/joined                   a new worker's slots exceed `activeMax`  │
 *     meta/next/ID                  the key of a successor                   │ what the
 *     meta/notice/TIME-TOKEN        groups that may have a job to admit      │ workers watch
 *     meta/parked/WORKER            how many of its active jobs still run    │
 *     meta/refund                   a worker has given prepaid starts back   │
 *     meta/schedule/NAME                                                     │
 *     meta/stopping/GROUP           the handler of its cancelled job runs    │
 *     meta/worker/WORKER            lives as long as its lease               ┘
 *
 * A job keeps its rank for life. Ranks sort by priority, and then by the order of adding.
 */
import { createHash } from 'node:crypto';
import { escapedName } from '../shared/arguments.js';
import type { JobState } from './types.js';

/** Of all keys of all queues. */
export const featurePrefix = 'balsa-queue/';

export const rootPrefix = 'balsa-queue/v1/';

/** Each version only adds keys and fields, and keeps the prefix, so all can have workers. */
export const keysVersion = 3;

export const workerPath = 'meta/worker/';
export const schedulePath = 'meta/schedule/';
export const noticePath = 'meta/notice/';
export const nextPath = 'meta/next/';
export const fencePath = 'meta/fence';
export const joinedPath = 'meta/joined';
export const parkedPath = 'meta/parked/';
export const refundPath = 'meta/refund';
export const stoppingPath = 'meta/stopping/';

/** Why a notice was written. In its key, this character stands between the time and the token. */
export const noticeMarks = { changed: '-', ended: '+', retried: '!' } as const;
export type NoticeCause = keyof typeof noticeMarks;

/** In the place of a group, for a successor. */
export const nextSection = 'next';

export const priorityMax: number = 2 ** 31 - 1;

const priorityDigits = 7;
const timeDigits = 9;
const generatedPattern =
  /^([\da-z]{7}-[\da-z]+-[\da-z]+-[\da-f]{12}(?:_[\da-f]{16})?)(?:-([\da-z]{9}))?$/;

export function prefixOf(name: string): string {
  return `${rootPrefix}${escapedName(name)}/`;
}

/** The pause and the limits are outside of the prefix, so `clear` leaves them. */
export function rulesKeyOf(name: string): string {
  return `balsa-queue/rules/${name}`;
}

/** A copy of the key `starts` that outlasts `clear`, as its limit does. 0.5.0 knows only the original. */
export function startsCopyOf(name: string): string {
  return `balsa-queue/starts/${name}`;
}

/** Where a job stands in line. `position`: how many jobs had entered the queue before. */
export function rankOf(priority: number, position: number, serial: number, token: string): string {
  return `${priorityPart(priority)}-${sortable(position)}-${sortable(serial)}-${token}`;
}

/** What the ranks of a group's jobs end with. So every key of a job tells its group. */
export function suffixOf(group: string): string {
  return `_${createHash('sha256').update(group).digest('hex').slice(0, 16)}`;
}

/** The group of a job, as keys name it. */
export function groupIn(rank: string): string | undefined {
  const at = rank.indexOf('_');
  return at < 0 ? undefined : rank.slice(at + 1);
}

/** Within a group, the priority does not count. Retried jobs come before all others. */
export function blockedPathOf(rank: string, isRetried = false): string {
  const [, position, serial] = rank.split('-');
  return `blocked/${groupIn(rank)}/${isRetried ? '0-' : ''}${position}-${serial}/${rank}`;
}

/** The id of a job that is added without one says where that is. So it needs no key `id/ID` yet. */
export function generatedId(rank: string, dueAt: number | undefined): string {
  return dueAt === undefined ? rank : `${rank}-${timePart(dueAt)}`;
}

/** Where a job with a generated id may be, in the order of its way. None for any other id. */
export function pathsOf(id: string): string[] {
  const [, rank, time] = generatedPattern.exec(id) ?? [];
  if (rank === undefined) return [];
  return [
    ...(time ? [`delayed/${time}/${rank}`] : []),
    ...(groupIn(rank) ? [blockedPathOf(rank)] : []),
    `waiting/${rank}`,
  ];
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

/** A blocked job waits for another job. Users see it as `waiting`. */
export type StoredState = JobState | 'blocked' | 'completed';

/** What the key of a job says. */
export interface Place {
  readonly state: StoredState;
  readonly rank: string;
  /** The worker of an active job, the group of a blocked one, and else a time. */
  readonly section: string;
}

/** `path`: the key without the prefix of its queue. */
export function placeOf(path: string): Place {
  const parts = path.split('/');
  return { state: parts[0] as StoredState, section: parts[1] ?? '', rank: parts.at(-1) ?? '' };
}

export function timeIn({ section }: Place): number {
  return Number.parseInt(section, 36);
}

export function isSuccessor({ state, section }: Place): boolean {
  return state === 'blocked' && section === nextSection;
}

/** Whether the job will not run again by itself. */
export function hasEnded({ state }: Place): boolean {
  return state === 'failed' || state === 'completed';
}

/** Whether the job runs, or will run. */
export function isPending(job: Place | undefined): boolean {
  return job !== undefined && !hasEnded(job);
}

/** Its number of digits comes first, so a longer number sorts later. */
export function sortable(number: number): string {
  const digits = number.toString(36);
  return digits.length.toString(36) + digits;
}
