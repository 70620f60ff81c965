/**
 * One commit that changes the totals of a cache. It reports the notes of a handle, evicts if room is
 * short, and grants room to the writer.
 *
 * It deletes records together with their items, and checks `state` and each open page. So the
 * bound holds after each commit, even if other processes write meanwhile or are killed.
 */

import { emptyPageBytes, Page } from '../format/page.js';
import type { CacheSpace } from '../format/space.js';
import {
  type Bound,
  type CacheState,
  emptyState,
  parseState,
  shareOf,
  stateBytes,
  stateText,
  storeFreeBytesOf,
} from '../format/state.js';
import type { Notes } from '../notes.js';
import { DirectoryEdit } from './directory-edit.js';
import { evict } from './eviction.js';

/** The parts of a handle that write. */
export interface Directory {
  readonly space: CacheSpace;
  readonly bound: Bound;
  readonly notes: Notes;
}

export interface SweepRequest {
  /** An open page of the writer. A grant closes it, and takes its room along. */
  readonly page: number | undefined;
  /** The room without which the writer cannot go on. 0 asks for no grant. */
  readonly neededBytes: number;
  /** The room that it would like. */
  readonly wantedBytes: number;
  /** How often it has failed. */
  readonly conflicts: number;
}

export interface SweepResult {
  readonly state: CacheState;
  /** What the cache may take now. A store that is nearly full lowers it. */
  readonly bound: number;
  /** The granted page, or else that of the request if it is open. It may lack the needed room. */
  readonly page: Page | undefined;
  /** Whether garbage is still to be reported, or the cache is still above its bound. */
  readonly hasWorkLeft: boolean;
}

const countNames = ['hits', 'misses', 'loads'] as const;

/** Resolves to `undefined` if another commit came first, or if it found nothing to evict. */
export async function sweep(
  { space, bound: own, notes }: Directory,
  request: SweepRequest,
): Promise<SweepResult | undefined> {
  const key = space.keys.state;
  const [{ value, revision }, storeFreeBytes] = await Promise.all([
    space.versioned<string>(key),
    storeFreeBytesOf(space),
  ]);
  const state = value === undefined ? emptyState(space) : parseState(value);
  const bound = Math.min(own.in(state), shareOf(state, storeFreeBytes));
  if (value === undefined) notes.forgetPages();
  // Counts alone do not create a cache.
  if (value === undefined && request.neededBytes === 0) {
    return { state, bound, page: undefined, hasWorkLeft: false };
  }
  own.stamp(state);
  const counts = { ...notes.counts };
  for (const name of countNames) state[name] += counts[name];
  // A busy writer would make each attempt fail, so every other one leaves open pages alone.
  const isSpared = ({ id, room }: Page): boolean =>
    request.conflicts % 2 === 1 && room > 0 && id !== request.page;
  const edit = new DirectoryEdit({ space, notes, state, bound, isSpared });
  const result = await plan(edit, request);
  if (result === undefined) return undefined;
  for (const page of edit.changed) page.writeTo(edit.write, space);
  edit.write.check({ key, revision }).set(key, space.toValue(stateText(state)));
  // A full store accepts it if it frees more than it takes.
  const committed = await edit.write.commit({ reserveBytes: 0 });
  if (!committed.succeeded) return undefined;
  for (const name of countNames) notes.counts[name] -= counts[name];
  notes.forget(edit.settled);
  own.hasSwept = true;
  for (const page of edit.changed) page.revision = committed.revision;
  return result;
}

/** Whether a cache with this bound grants so much room. One commit must not empty it. */
export function canGrant(space: CacheSpace, bound: number, bytes: number): boolean {
  const pageBytes = emptyPageBytes(space);
  return stateBytes(space) + pageBytes + bytes <= bound && bytes <= bound / 2 + 2 * pageBytes;
}

async function plan(edit: DirectoryEdit, request: SweepRequest): Promise<SweepResult | undefined> {
  const { space, notes, state, bound } = edit.parts;
  const pageBytes = emptyPageBytes(space);
  const isGranting = request.neededBytes > 0 && canGrant(space, bound, request.neededBytes);
  const neededBytes = isGranting ? pageBytes + request.neededBytes : 0;
  const wantedBytes = isGranting ? pageBytes + request.wantedBytes : 0;
  let own = await applyNotes(edit, request);
  if (own && isGranting) edit.close(own);
  const hasGarbageLeft = notes.garbage.pages(edit.notedPagesMax + 1).some((id) => edit.isLeft(id));
  // A bound may be too low even for the state.
  const isShort = (): boolean => state.bytes + neededBytes > Math.max(bound, stateBytes(space));
  if (isShort() && !hasGarbageLeft) {
    await evict(edit, bound - wantedBytes);
    // Once the writer's page is closed, the index has it by its items, and a sweep can evict them.
    const isProgress = (page: Page): boolean => page !== own || page.items.size > 0;
    const hasChanges = edit.hasRemovals || [...edit.changed].some(isProgress);
    if (isShort() && !hasChanges) return undefined;
  }
  await edit.deleteRecords();
  const hasWorkLeft = hasGarbageLeft || isShort();
  // It also grants a part of what is needed, or other writers would take that part.
  const room = Math.min(wantedBytes, bound - state.bytes) - pageBytes;
  if (room > 0) {
    own = new Page(state.nextPage, { room, roomPriority: state.clock });
    edit.changed.add(own);
    state.bytes += pageBytes + room;
    state.clock += room;
    // The writer takes the following ids for its further pages, and pays for each from this room.
    state.nextPage += 1 + Math.floor(room / pageBytes);
  }
  return { state, bound, page: own?.room ? own : undefined, hasWorkLeft };
}

/** Resolves to the page of the writer, which it always visits. */
async function applyNotes(edit: DirectoryEdit, request: SweepRequest): Promise<Page | undefined> {
  const { notes } = edit.parts;
  const count = edit.notedPagesMax;
  notes.collect();
  const { page: own, neededBytes, conflicts } = request;
  // A short attempt has the better chance.
  const hits = conflicts > 0 && neededBytes > 0 ? [] : notes.hits.pages(count);
  const noted = [...notes.garbage.pages(count), ...hits];
  const ids = new Set(own === undefined ? noted : [own, ...noted]);
  const pages = await edit.read([...ids].slice(0, count + 1));
  for (const page of pages) edit.visit(page);
  return pages.find(({ id }) => id === own);
}
