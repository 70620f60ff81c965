/**
 * Reads and deletes the job queue's _change markers_, which tell the admission step
 * (`admission.ts`) which groups may have a job that is ready to start. The jobs of a group run one
 * at a time: one job keeps the group _busy_, and the others are _blocked_ until the step admits
 * them. The markers save the step from checking every group.
 *
 * Each commit that blocks a job or frees a group also writes a marker (`meta/notice/…`) that lists
 * those groups. Writing a marker needs no read, so adds do not conflict. The step must not delete a
 * marker and overlook the job that it announced. It therefore deletes a marker only after checking
 * the marker's groups with reads that began while the marker existed. If a group was still busy
 * then, the commit that frees the group writes a new marker.
 */

import { type Batch, reserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { markerPath, markerSeparators } from '../keys.ts';

/** One page of change markers, with the groups that they list. */
export interface MarkerPage {
  /** The markers' keys. `deleteMarkersInLastBatch` removes those that it adds to a batch. */
  readonly keys: string[];
  readonly groups: Set<string>;
  /** The subset of `groups` whose marker was written because a job finished. */
  readonly ended: Set<string>;
  /** The subset of `groups` whose marker was written because a failed job was retried. */
  readonly retried: Set<string>;
  readonly hasMore: boolean;
}

/** The end of the list of markers at which a page begins. */
export type MarkerEnd = 'oldest' | 'newest';

/**
 * Reads one page of change markers. The page ends after `pageNotices` markers, or as soon as they
 * list four times `pageJobs` groups.
 */
export async function readMarkers(jobStore: JobStore, end: MarkerEnd): Promise<MarkerPage> {
  const { pageNotices: limit, pageJobs } = jobStore.limits;
  const reverse = end === 'newest';
  const keys: string[] = [];
  const groups = new Set<string>();
  const ended = new Set<string>();
  const retried = new Set<string>();
  const isFull = (): boolean => keys.length === limit || groups.size >= 4 * pageJobs;
  for await (const { key, value } of jobStore.entries({ prefix: markerPath, limit, reverse })) {
    const path = jobStore.pathOf(key);
    keys.push(key);
    for (const group of jobStore.records.fromValue<string[]>(value)) {
      groups.add(group);
      if (path.includes(markerSeparators.ended)) ended.add(group);
      if (path.includes(markerSeparators.retried)) retried.add(group);
    }
    if (isFull()) break;
  }
  return { keys, groups, ended, retried, hasMore: isFull() };
}

/**
 * Returns the end to read after a page that was read from `end`. A backlog of markers is read
 * alternately from both ends, so that it does not delay the groups with recent changes.
 */
export function nextEndAfter({ hasMore }: MarkerPage, end: MarkerEnd): MarkerEnd {
  return hasMore && end === 'oldest' ? 'newest' : 'oldest';
}

/**
 * Returns a callback for `commitAll` that deletes the page's markers in the last batch, if they all
 * fit. This saves a separate commit.
 */
export function deleteMarkersInLastBatch({
  keys,
}: MarkerPage): (batch: Batch, isLast: boolean) => void {
  return ({ write, operationsLeft }, isLast) => {
    if (!isLast || keys.length > operationsLeft) return;
    for (const key of keys.splice(0)) write.delete(key);
  };
}

/** Deletes the page's markers in a separate commit. */
export function deleteMarkers(jobStore: JobStore, { keys }: MarkerPage): Promise<unknown> {
  return keys.reduce((write, key) => write.delete(key), jobStore.store.atomic()).commit(reserve);
}
