/** What a handle asks its writer for: the steps of one call, with the most that each may cost. */

import type { ExpiryOptions } from '../../../api/store.js';
import { newToken, nowMs } from '../../shared/ambient.js';
import type { Packed } from '../format/payload.js';
import {
  type Content,
  headerBytes,
  type Links,
  recordOf,
  type StoredRecord,
  type TagLink,
} from '../format/record.js';
import type { CacheSpace } from '../format/space.js';

/** Whether a step applies to a key that has this record. */
export type Condition = (record: StoredRecord | undefined) => boolean;

interface KeyStep {
  readonly key: string;
  /** The room that it needs. */
  readonly bytes: number;
  /** If it does not hold, the call ends here. */
  readonly condition?: Condition | undefined;
}

export interface RemoveStep extends KeyStep {
  readonly kind: 'remove';
}

/** Writes a record. A `tag` keeps the one that its key has, and learns its token. */
export interface PutStep extends KeyStep {
  readonly kind: 'put' | 'tag' | 'pin';
  /** Asked when the commit is made, because links need the results of earlier steps. */
  readonly content: () => Content;
  readonly expiry?: ExpiryOptions | undefined;
  /** Result: the token of a tag. */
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
const anyToken = 'f'.repeat(12);
/** After so long, the chunks of a writer that has died are garbage. */
const pinExpiry = { ttlMs: 60_000 };

export function removal(key: string, condition?: Condition): Step {
  return { kind: 'remove', key, bytes: 0, condition };
}

/** The steps that give the tags at these paths a token, and the links that follow from them. */
export function tagSteps(
  space: CacheSpace,
  paths: readonly string[],
): { readonly steps: PutStep[]; readonly links: () => TagLink[] } {
  const steps = paths.map((path): PutStep => {
    const key = space.keys.prefix + path;
    const token = newToken();
    const content = (): Content => ({ kind: 't', expiresAt: 0, payload: token });
    return putStep(space, { kind: 'tag', key, content });
  });
  const links = (): TagLink[] =>
    steps.map(({ key, token = anyToken }) => [space.keys.pathOf(key), token]);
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
  return putStep(space, { kind: 'put', key, content, expiry: { leaseId }, condition });
}

/** The chunks of a large value come first, so a reader never finds the entry without them. */
export function valueSteps(space: CacheSpace, target: Target, packed: Packed): PutStep[] {
  const { key, ttlMs, tags, condition } = target;
  const expiresAt = ttlMs === undefined ? 0 : Math.floor(nowMs()) + ttlMs;
  const expiry = ttlMs === undefined ? undefined : { ttlMs };
  const contentOf =
    (kind: Content['kind'], payload: Packed['payload'], large?: Links) => (): Content => ({
      kind,
      expiresAt,
      links: linksOf(tags(), large),
      payload,
    });
  const entry = (content: () => Content): PutStep =>
    putStep(space, { kind: 'put', key, content, expiry, condition });
  const whole = entry(contentOf(packed.kind, packed.payload));
  if (whole.bytes <= space.recordBytesMax) return [whole];
  const token = newToken();
  const parts = partsOf(space, packed).map((payload, at): PutStep => {
    const content = (): Content => ({ kind: 'c', expiresAt, payload });
    return putStep(space, { kind: 'put', key: space.keys.chunk(token, at), content, expiry });
  });
  const chunks = { token, pages: parts.map(() => 0) };
  const costOf = ({ key, content }: PutStep): number =>
    space.costOfRecord(key, space.fromValue(space.toValue(recordOf(content()))) as StoredRecord);
  const bytes = parts.reduce((sum, part) => sum + costOf(part), 0);
  const pin = {
    key: space.keys.chunk(token, ''),
    content: contentOf('c', '', { chunks }),
    expiry: pinExpiry,
  };
  return [
    putStep(space, { kind: 'pin', ...pin }),
    ...parts,
    entry(contentOf(packed.kind, '', { chunks, bytes })),
  ];
}

/** Whether the store takes the records of these steps, and a cache with this bound does. */
export function fits(space: CacheSpace, steps: readonly PutStep[], bound: number): boolean {
  const bytes = steps.reduce((sum, step) => sum + (step.kind === 'pin' ? 0 : step.bytes), 0);
  return (
    bytes <= entryBytesMaxOf(bound) && steps.every((step) => step.bytes <= space.recordBytesMax)
  );
}

/** The limit of 64 MiB keeps the copies of one value small beside the heap. */
export function entryBytesMaxOf(bound: number): number {
  return Math.min(Math.floor(bound / 4), 2 ** 26);
}

function putStep(space: CacheSpace, given: Omit<PutStep, 'bytes'>): PutStep {
  const { kind, key, content, condition, expiry } = given;
  const { links, payload } = content();
  const linkBytes = links ? space.bytesOf(JSON.stringify(links)) : 0;
  // JSON writes the newline of the header as two bytes.
  const bytes = space.costOf(key, payload) + headerBytes + 1 + linkBytes;
  return { kind, key, bytes, content, condition, expiry };
}

function linksOf(tags: readonly TagLink[], large: Links | undefined): Links | undefined {
  return large || tags.length > 0 ? { tags, ...large } : undefined;
}

function partsOf(space: CacheSpace, { payload }: Packed): Uint8Array[] {
  const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload;
  const key = space.keys.chunk(anyToken, bytes.length);
  const content = (): Content => ({ kind: 'c', expiresAt: 0, payload: new Uint8Array(3) });
  const empty = putStep(space, { kind: 'put', key, content }).bytes;
  const free = Math.max(headerBytes, space.recordBytesMax - empty);
  const size = space.hasBytes ? free : 3 * Math.floor(free / 4);
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );
}
