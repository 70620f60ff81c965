/**
 * Translates cache operations into _steps_ for the cache's `Writer`. A step writes or deletes one
 * store key, and knows the most space that it can take, so the writer can reserve that space first.
 *
 * A `set` becomes one step per tag, followed by a step for the entry. A value that is too large for
 * one key is split into chunks, which may take several commits. Its first step writes a _pin_, a
 * marker that keeps eviction from discarding the chunks as garbage before the entry exists.
 * `getOrLoad` also writes a _load lock_ (`loadLockStep`), which occupies the entry's key during the
 * load.
 */

import type { ExpiryOptions } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import type { Packed } from '../format/payload.ts';
import {
  headerBytes,
  type Links,
  type RecordContent,
  recordOf,
  type StoredRecord,
  type TagLink,
} from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';

/** Decides whether a step may be applied, given the current record at its key. */
export type Condition = (record: StoredRecord | undefined) => boolean;

interface KeyStep {
  readonly key: string;
  /** The space to reserve for the step, in bytes. */
  readonly bytes: number;
  /** If the condition does not hold, this step and the remaining steps of the call are skipped. */
  readonly condition?: Condition | undefined;
}

export interface RemoveStep extends KeyStep {
  readonly kind: 'remove';
}

/**
 * A step that writes a record. A `tag` step keeps an existing record, and sets `token` to the token
 * in effect.
 */
export interface PutStep extends KeyStep {
  readonly kind: 'put' | 'tag' | 'pin';
  /**
   * Builds the record. Called at commit time, because links need the tag tokens from earlier steps.
   */
  readonly content: () => RecordContent;
  readonly expiry?: ExpiryOptions | undefined;
  /** Result of a `tag` step: the tag's token. */
  token?: string;
}

export type Step = RemoveStep | PutStep;

/** Everything but the value that is needed to write an entry or a load lock. */
export interface Target {
  readonly key: string;
  readonly ttlMs: number | undefined;
  readonly tags: () => readonly TagLink[];
  readonly condition?: Condition;
}

/**
 * A placeholder with the length of a real token, for sizing records before their tokens are known.
 */
const placeholderToken = 'f'.repeat(12);
/** The TTL of a pin. If the writer dies, its chunks become garbage after this time. */
const pinExpiry = { ttlMs: 60_000 };

export function removeStep(key: string, condition?: Condition): Step {
  return { kind: 'remove', key, bytes: 0, condition };
}

/**
 * Returns the steps that ensure that each tag has a token, and a function that returns the links to
 * those tags. An entry stores the links, and is valid only while its tags keep the same tokens.
 */
export function tagSteps(
  space: CacheSpace,
  paths: readonly string[],
): { readonly steps: PutStep[]; readonly links: () => TagLink[] } {
  const steps = paths.map((path): PutStep => {
    const key = space.keys.prefix + path;
    const token = space.tokens.next();
    const content = (): RecordContent => ({ kind: 't', expiresAt: 0, payload: token });
    return putStep(space, { kind: 'tag', key, content });
  });
  const links = (): TagLink[] =>
    steps.map(({ key, token = placeholderToken }) => [space.keys.pathOf(key), token]);
  return { steps, links };
}

/**
 * Returns the step that writes a load lock, attached to a lease so that it cannot outlive its
 * holder.
 */
export function loadLockStep(
  space: CacheSpace,
  { key, tags, condition }: Target,
  { token, leaseId }: { readonly token: string; readonly leaseId: string },
): PutStep {
  const content = (): RecordContent => {
    return { kind: 'l', expiresAt: 0, links: { claim: token, tags: tags() }, payload: '' };
  };
  return putStep(space, { kind: 'put', key, content, expiry: { leaseId }, condition });
}

/**
 * Returns the steps that store a value: one step if it fits in a record, and otherwise the pin, the
 * chunks and the entry. The entry comes last, so a reader never finds it before its chunks.
 */
export function valueSteps(space: CacheSpace, target: Target, packed: Packed): PutStep[] {
  const { key, ttlMs, tags, condition } = target;
  const expiresAt = ttlMs === undefined ? 0 : Math.floor(nowMs()) + ttlMs;
  const expiry = ttlMs === undefined ? undefined : { ttlMs };
  const contentOf =
    (kind: RecordContent['kind'], payload: Packed['payload'], large?: Links) =>
    (): RecordContent => ({
      kind,
      expiresAt,
      links: linksOf(tags(), large),
      payload,
    });
  const entry = (content: () => RecordContent): PutStep =>
    putStep(space, { kind: 'put', key, content, expiry, condition });
  const whole = entry(contentOf(packed.kind, packed.payload));
  if (whole.bytes <= space.recordBytesMax) return [whole];
  const token = space.tokens.next();
  const parts = splitIntoChunks(space, packed).map((payload, at): PutStep => {
    const content = (): RecordContent => ({ kind: 'c', expiresAt, payload });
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

/**
 * Whether each record fits in the store, and all together fit in one entry of a cache with the size
 * limit `sizeLimit`.
 */
export function fits(space: CacheSpace, steps: readonly PutStep[], sizeLimit: number): boolean {
  const bytes = steps.reduce((sum, step) => sum + (step.kind === 'pin' ? 0 : step.bytes), 0);
  return (
    bytes <= entryBytesMaxOf(sizeLimit) && steps.every((step) => step.bytes <= space.recordBytesMax)
  );
}

/**
 * Returns the maximum size of one entry: a quarter of the cache's size limit, and at most 64 MiB.
 * The cap keeps the in-memory copies of a value small compared with the heap.
 */
export function entryBytesMaxOf(sizeLimit: number): number {
  return Math.min(Math.floor(sizeLimit / 4), 2 ** 26);
}

function putStep(space: CacheSpace, given: Omit<PutStep, 'bytes'>): PutStep {
  const { kind, key, content, condition, expiry } = given;
  const { links, payload } = content();
  const linkBytes = links ? space.bytesOf(JSON.stringify(links)) : 0;
  // Add one byte, because JSON escapes the header's newline as two.
  const bytes = space.costOf(key, payload) + headerBytes + 1 + linkBytes;
  return { kind, key, bytes, content, condition, expiry };
}

function linksOf(tags: readonly TagLink[], large: Links | undefined): Links | undefined {
  return large || tags.length > 0 ? { tags, ...large } : undefined;
}

/** Splits a payload into chunks that each fit in one record. */
function splitIntoChunks(space: CacheSpace, { payload }: Packed): Uint8Array[] {
  const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload;
  const key = space.keys.chunk(placeholderToken, bytes.length);
  const content = (): RecordContent => ({ kind: 'c', expiresAt: 0, payload: new Uint8Array(3) });
  const empty = putStep(space, { kind: 'put', key, content }).bytes;
  const free = Math.max(headerBytes, space.recordBytesMax - empty);
  const size = space.canStoreBytes ? free : 3 * Math.floor(free / 4);
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );
}
