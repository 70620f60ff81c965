/** What a handle asks its writer for: the steps of one call, with the most that each may cost. */
import { newToken, nowMs } from '../../feature/ambient.js';
import { lineHeadBytes } from '../format/page.js';
import type { Packed } from '../format/payload.js';
import {
  type Content,
  headerBytes,
  type Links,
  type StoredRecord,
  type TagLink,
} from '../format/record.js';
import type { CacheSpace } from '../format/space.js';

/** Whether a step applies to a key that has this record. */
export type Condition = (record: StoredRecord | undefined) => boolean;

interface KeyStep {
  readonly key: string;
  /** If it does not hold, the call ends here. */
  readonly condition?: Condition | undefined;
}

export interface RemoveStep extends KeyStep {
  readonly kind: 'remove';
}

/** Writes a record. A `tag` does so only if its key has none, and learns its token. */
export interface PutStep extends KeyStep {
  readonly kind: 'put' | 'tag';
  /** What its item pays. */
  readonly bytes: number;
  /** The part of that which its line in the page takes. */
  readonly lineBytes: number;
  /** Asked when the commit is made, because links need the results of earlier steps. */
  readonly content: () => Content;
  readonly ttlMs?: number | undefined;
  readonly leaseId?: string | undefined;
  /** Results: the page of the record, and the token of a tag. */
  page?: number;
  token?: string;
}

export type Step = RemoveStep | PutStep;

/** What the record of an entry or a claim needs beside its value. */
export interface Target {
  readonly key: string;
  readonly ttlMs: number | undefined;
  readonly tags: () => readonly TagLink[];
  readonly condition?: Condition;
}

/** For the cost of a record whose links are not known yet. */
const longest = { token: 'f'.repeat(12), page: Number.MAX_SAFE_INTEGER };

/** The steps that give tags a token, and the links that follow from them. */
export function tagSteps(
  space: CacheSpace,
  tags: readonly string[],
): { readonly steps: PutStep[]; readonly links: () => TagLink[] } {
  const steps = tags.map((tag): PutStep => {
    const key = space.keys.tag(tag);
    const token = newToken();
    const content = (): Content => ({ kind: 't', expiresAt: 0, payload: token });
    return putStep(space, { kind: 'tag', key, content });
  });
  const links = (): TagLink[] =>
    steps.map(({ key, token = longest.token }) => [space.keys.pathOf(key), token]);
  return { steps, links };
}

export function claimStep(
  space: CacheSpace,
  { key, tags, condition }: Target,
  { token, leaseId }: { readonly token: string; readonly leaseId: string },
): PutStep {
  const content = (): Content => {
    return { kind: 'l', expiresAt: 0, links: { claim: token, tags: tags() }, payload: '' };
  };
  return putStep(space, { kind: 'put', key, content, leaseId, condition });
}

/** The chunks of a large value come first, so a reader never finds the entry without them. */
export function valueSteps(space: CacheSpace, target: Target, packed: Packed): PutStep[] {
  const { key, ttlMs, tags, condition } = target;
  const expiresAt = ttlMs === undefined ? 0 : Math.floor(nowMs()) + ttlMs;
  const entry = (payload: Packed['payload'], chunks?: () => Links['chunks']): PutStep => {
    const content = (): Content => ({
      kind: packed.kind,
      expiresAt,
      links: linksOf(tags(), chunks?.()),
      payload,
    });
    return putStep(space, { kind: 'put', key, content, ttlMs, condition });
  };
  const whole = entry(packed.payload);
  if (whole.bytes <= space.recordBytesMax) return [whole];
  const token = newToken();
  const chunks = partsOf(space, packed).map((payload, at): PutStep => {
    const content = (): Content => ({ kind: 'c', expiresAt, payload });
    return putStep(space, { kind: 'put', key: space.keys.chunk(token, at), content, ttlMs });
  });
  const pages = (): number[] => chunks.map(({ page = longest.page }) => page);
  return [...chunks, entry('', () => ({ token, pages: pages() }))];
}

/** Whether the store takes the records of these steps, and a cache with this bound does. */
export function fits(space: CacheSpace, steps: readonly PutStep[], bound: number): boolean {
  let bytes = 0;
  for (const step of steps) {
    if (step.bytes > space.recordBytesMax || step.lineBytes > space.pageBytesMax) return false;
    bytes += step.bytes;
  }
  return bytes <= entryBytesMaxOf(bound);
}

/** The limit of 64 MiB keeps the copies of one value small beside the heap. */
export function entryBytesMaxOf(bound: number): number {
  return Math.min(Math.floor(bound / 4), 2 ** 26);
}

function putStep(space: CacheSpace, given: Omit<PutStep, 'bytes' | 'lineBytes'>): PutStep {
  const { kind, key, content, condition, ttlMs, leaseId } = given;
  const { links, payload } = content();
  const lineBytes = lineHeadBytes + space.bytesOf(space.keys.pathOf(key));
  const linkBytes = links ? space.bytesOf(JSON.stringify(links)) : 0;
  // JSON writes the newline of the header as two bytes.
  const bytes = space.costOf(key, payload) + headerBytes + 1 + linkBytes + lineBytes;
  return { kind, key, bytes, lineBytes, content, condition, ttlMs, leaseId };
}

function linksOf(tags: readonly TagLink[], chunks: Links['chunks']): Links | undefined {
  if (chunks === undefined) return tags.length === 0 ? undefined : { tags };
  return { tags, chunks };
}

function partsOf(space: CacheSpace, { payload }: Packed): Uint8Array[] {
  const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload;
  const key = space.keys.chunk(longest.token, bytes.length);
  const content = (): Content => ({ kind: 'c', expiresAt: 0, payload: new Uint8Array(3) });
  const empty = putStep(space, { kind: 'put', key, content }).bytes;
  const free = Math.max(headerBytes, space.recordBytesMax - empty);
  const size = space.hasBytes ? free : 3 * Math.floor(free / 4);
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );
}
