/**
 * The key layout of a job queue, with functions that build and parse its keys. These keys are a
 * stored format (docs/internals/formats.md), and are all under `balsa-queue/v1/NAME/`. To _claim_ a
 * job is to take it for a worker. Jobs in the same _group_ run one at a time, and the next one is
 * _admitted_ by moving it from `blocked/` to `waiting/`.
 *
 * A job is one key, which moves to another prefix whenever the job changes state:
 *
 *     waiting/RANK                  ready to be claimed by a worker
 *     waiting/ORDER/RANK            the same, for a group's job that lets another job go first
 *     blocked/GROUP/ORDER/RANK      waiting for the earlier jobs of its group
 *     blocked/next/RANK             a successor, waiting for the running job that it replaces
 *     active/WORKER/CLAIM/RANK      claimed by a worker; CLAIM numbers that worker's claims
 *     delayed/TIME/RANK             due at TIME
 *     failed/TIME/RANK              failed permanently at TIME
 *     completed/TIME/RANK           completed at TIME, and kept for `keepMs`
 *
 * A job's RANK is unique and never changes. Ranks sort by priority, and then by the order in which
 * the jobs were added. The other keys are for bookkeeping:
 *
 *     id/ID                         the path of a job, if it cannot be derived from the id
 *     busy/GROUP                    the id of the one job of the group that may run
 *     progress/WORKER/CLAIM/RANK    the progress of an active job
 *     alone/WORKER/CLAIM/RANK       this active job is the only one running in its thread
 *     cancelled/WORKER/CLAIM/RANK   this active job was cancelled
 *     starts                        the recent job starts of a queue with limits
 *     ticket/WORKER                 on etcd, how many jobs the worker is about to claim
 *     probe/TOKEN                   tests whether a full store has reserved space left
 *
 * Workers watch the keys under `meta/`:
 *
 *     meta/DIRECTION/STATE-SHARD    counts the jobs that entered or left a state
 *     meta/fence                    checked by workers' commits; written to invalidate them
 *     meta/hints                    whether groups have high-priority or late-joining jobs
 *     meta/joined                   written by a new worker whose slots exceed `activeMax`
 *     meta/next/ID                  the path of a successor
 *     meta/notice/TIME-TOKEN        a change marker: groups that may have a job to admit
 *     meta/parked/WORKER            how many of the worker's active jobs are still running
 *     meta/refund                   a worker returned unused starts to the rate limit
 *     meta/schedule/NAME            a cron schedule
 *     meta/stopping/GROUP           the handler of the group's cancelled job is still running
 *     meta/taken                    a claim report, which spares the other workers a read
 *     meta/worker/WORKER            a live worker; expires with the worker's lease
 */

import { createHash } from 'node:crypto';
import { reservedPrefixes } from '../../for-features.ts';
import { escapedName } from '../shared/arguments.ts';
import type { JobState } from './types/index.ts';

/** The prefix of all keys of all queues. */
export const featurePrefix: string = reservedPrefixes.queue;

export const rootPrefix: string = `${featurePrefix}v1/`;

/**
 * The version of the key layout. Each version only adds keys and fields, and keeps the prefix, so
 * stored jobs need no migration.
 */
export const keysVersion = 3;

export const workerPath = 'meta/worker/';
export const schedulePath = 'meta/schedule/';
export const markerPath = 'meta/notice/';
export const successorPath = 'meta/next/';
export const fencePath = 'meta/fence';
export const joinedPath = 'meta/joined';
export const parkedPath = 'meta/parked/';
export const refundPath = 'meta/refund';
export const reportPath = 'meta/taken';
export const stoppingPath = 'meta/stopping/';

/**
 * Why a change marker was written. The character separates the time from the token in the marker's
 * key.
 */
export const markerSeparators = { changed: '-', ended: '+', retried: '!' } as const;
export type MarkerCause = keyof typeof markerSeparators;

/** Takes the place of GROUP in the key of a successor: `blocked/next/RANK`. */
export const successorSection = 'next';

export const priorityMax: number = 2 ** 31 - 1;

const priorityDigits = 7;
const timeDigits = 9;
const generatedPattern =
  /^([\da-z]{7}-[\da-z]+-[\da-z]+-[\da-f]{12}(?:_[\da-f]{16})?)(?:-([\da-z]{9}))?$/;

export function prefixOf(name: string): string {
  return `${rootPrefix}${escapedName(name)}/`;
}

/**
 * The key that holds a queue's paused state and limits. It is outside the queue's prefix, so that
 * `clear` preserves it.
 */
export function rulesKeyOf(name: string): string {
  return `balsa-queue/rules/${name}`;
}

/**
 * The key of a copy of `starts`, which keeps the rate limit in effect across a `clear`. Workers
 * that run 0.8.0 use both keys, so the two cannot be merged.
 */
export function startsCopyKeyOf(name: string): string {
  return `balsa-queue/starts/${name}`;
}

/**
 * Builds the ranks of the jobs that one queue handle writes. A rank consists of the priority, the
 * position, a serial number that orders the handle's jobs, and the handle's random `token`, which
 * makes the rank unique. Consecutive jobs usually differ only in the serial number, so the other
 * parts are cached.
 */
export class RankSequence {
  readonly #token: string;
  #serial = 0;
  #head = { priority: 0, position: Number.NaN, text: '' };
  #tail = { group: '', text: '' };

  constructor(token: string) {
    this.#token = token;
  }

  /** `position` is the number of jobs that had entered the queue before. */
  next(priority: number, position: number, group: string | undefined): string {
    if (priority !== this.#head.priority || position !== this.#head.position)
      this.#head = { priority, position, text: `${priorityPart(priority)}-${sortable(position)}-` };
    const rank = `${this.#head.text}${sortable(this.#serial++)}-${this.#token}`;
    if (group === undefined) return rank;
    if (group !== this.#tail.group) this.#tail = { group, text: groupSuffixOf(group) };
    return rank + this.#tail.text;
  }
}

/**
 * The suffix for the ranks of a group's jobs, which is a hash of the group's name. It lets the
 * group be derived from any key of a job.
 */
export function groupSuffixOf(group: string): string {
  return `_${createHash('sha256').update(group).digest('hex').slice(0, 16)}`;
}

/** Extracts the group's hash from a rank or a path. Returns `undefined` if the job has no group. */
export function groupIn(rank: string): string | undefined {
  const at = rank.indexOf('_');
  return at < 0 ? undefined : rank.slice(at + 1);
}

/**
 * The path of a job that waits for its group. Within a group, priority is ignored, and retried jobs
 * sort before all others.
 */
export function blockedPathOf(rank: string, isRetried = false): string {
  const [, position, serial] = rank.split('-');
  return `blocked/${groupIn(rank)}/${isRetried ? '0-' : ''}${position}-${serial}/${rank}`;
}

/**
 * The id of a job that is added without one. The id encodes the job's path, so the job needs no
 * `id/ID` key at first.
 */
export function generatedId(rank: string, dueAt: number | undefined): string {
  return dueAt === undefined ? rank : `${rank}-${timePart(dueAt)}`;
}

/**
 * The paths that a job with a generated id may have, in the order in which it passes through them.
 * Empty for any other id.
 */
export function candidatePathsOf(id: string): string[] {
  const [, rank, time] = generatedPattern.exec(id) ?? [];
  if (rank === undefined) return [];
  return [
    ...(time ? [`delayed/${time}/${rank}`] : []),
    ...(groupIn(rank) ? [blockedPathOf(rank)] : []),
    `waiting/${rank}`,
  ];
}

/** Encodes a priority with a fixed width, so that higher priorities sort first. */
export function priorityPart(priority: number): string {
  return (priorityMax - priority).toString(36).padStart(priorityDigits, '0');
}

export function priorityIn(rank: string): number {
  return priorityMax - Number.parseInt(rank.slice(0, priorityDigits), 36);
}

export function timePart(ms: number): string {
  return Math.floor(ms).toString(36).padStart(timeDigits, '0');
}

/**
 * The states that appear in keys. A `blocked` job waits for another job, and users see it as
 * `waiting`.
 */
export type StoredState = JobState | 'blocked' | 'completed';

/** The information in a job's key. */
export interface JobLocation {
  readonly state: StoredState;
  readonly rank: string;
  /**
   * The segment after the state: the worker of an active job, the group of a blocked job, or the
   * time of a delayed, failed or completed job.
   */
  readonly section: string;
}

/** Parses a job's path, which is its key without the queue's prefix. */
export function locationOf(path: string): JobLocation {
  // `split` would be simpler, but is slow enough to matter for every claimed job.
  const first = path.indexOf('/');
  const second = path.indexOf('/', first + 1);
  return {
    state: path.slice(0, first) as StoredState,
    section: path.slice(first + 1, second < 0 ? undefined : second),
    rank: path.slice(path.lastIndexOf('/') + 1),
  };
}

/** The time in the key of a delayed, failed or completed job, in ms since 1970. */
export function timeIn({ section }: JobLocation): number {
  return Number.parseInt(section, 36);
}

export function isSuccessor({ state, section }: JobLocation): boolean {
  return state === 'blocked' && section === successorSection;
}

/** Whether the job is failed or completed, and so will not run again automatically. */
export function hasEnded({ state }: JobLocation): boolean {
  return state === 'failed' || state === 'completed';
}

/** Whether the job exists, and is running or will run. */
export function isPending(job: JobLocation | undefined): boolean {
  return job !== undefined && !hasEnded(job);
}

/**
 * Encodes a non-negative integer so that the strings sort in numeric order: the number of base-36
 * digits, followed by the digits.
 */
export function sortable(number: number): string {
  const digits = number.toString(36);
  return digits.length.toString(36) + digits;
}
