/**
 * Tells the keys of locks from data. A lock key is what `etcdctl lock` writes:
 *
 *     report/694d5a1f3c8e0a07   it ends with a slash and the id of the lease that it hangs on,
 *                               and its value is empty
 *
 * etcd cannot select such keys. So ranges are read without values, and only the few keys that have
 * the name of their lease are read again.
 */
import { bufferOf } from '../../protocol/bytes.js';
import { Semaphore } from '../connection/semaphore.js';
import { answerIn } from '../failure.js';
import { type EtcdSpan, spanFrom } from '../key-space.js';
import type { Given, Received } from '../protobuf/messages.js';

export type KeyValue = Received<'KeyValue'>;
export type RangeReader = (request: Given<'RangeRequest'>) => Promise<Received<'RangeResponse'>>;

/** Reads that one call makes at the same time. */
export const readsMax = 32;
const pageKeysMin = 1_000;
/** etcd walks through the rest of a range for each page. So a long range gets longer pages. */
const pagesMax = 16;
/** How often a scan begins again because a compaction has overtaken it. */
const restartsMax = 8;

/** `kv` was read with its value. */
export function isLockKey(kv: KeyValue): boolean {
  return kv.value.length === 0 && hasNameOfLease(kv);
}

/** The key before its last slash, and the text after it. */
export function partsOf(key: Uint8Array): { readonly stem: Buffer; readonly last: string } {
  const bytes = bufferOf(key);
  const at = bytes.lastIndexOf('/');
  const last = at < 0 ? '' : bytes.toString('latin1', at + 1);
  return { stem: bytes.subarray(0, Math.max(0, at)), last };
}

export function hasNameOfLease({ key, lease }: KeyValue): boolean {
  return lease !== '0' && partsOf(key).last === lease;
}

/**
 * The lock keys among `kvs`, which are neighbours at `revision`, and were read without values.
 * `isOwn` names lock keys that need no further look.
 */
export async function locksAmong(
  read: RangeReader,
  kvs: readonly KeyValue[],
  revision: number,
  isOwn?: (kv: KeyValue) => boolean,
): Promise<ReadonlySet<KeyValue>> {
  const locks = new Set(isOwn ? kvs.filter(isOwn) : []);
  const semaphore = new Semaphore(readsMax);
  const runs = runsOf(kvs, (kv) => !locks.has(kv) && hasNameOfLease(kv));
  const reads = runs.map(async (run) => {
    run.sort((a, b) => Buffer.compare(a.key, b.key));
    const span = spanFrom((run[0] as KeyValue).key, (run.at(-1) as KeyValue).key);
    const { kvs: found } = await semaphore.run(() => read({ ...span, revision }));
    for (const [at, kv] of run.entries()) if (found[at]?.value.length === 0) locks.add(kv);
  });
  await Promise.all(reads);
  return locks;
}

/** A page of keys without their values. */
export interface KeyPage {
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  readonly locks: ReadonlySet<KeyValue>;
}

/** All keys of a span at one revision; 0 stands for the present. There is at least one page. */
export async function* keyPages(
  read: RangeReader,
  span: EtcdSpan,
  atRevision: number,
  isOwn?: (kv: KeyValue) => boolean,
): AsyncGenerator<KeyPage> {
  let revision = atRevision;
  let limit = pageKeysMin;
  for (let { key } = span; ; ) {
    const request = { ...span, key, revision, limit, keysOnly: true };
    const { header, kvs, more, count } = await read(request);
    revision ||= header?.revision ?? 0;
    yield { revision, kvs, locks: await locksAmong(read, kvs, revision, isOwn) };
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    key = spanFrom(last.key, last.key).rangeEnd;
    limit = Math.max(limit, Math.ceil(count / pagesMax));
  }
}

/** The lock keys of a span, the oldest first. */
export async function lockKeysIn(
  read: RangeReader,
  span: EtcdSpan,
  atRevision: number,
  isOwn?: (kv: KeyValue) => boolean,
): Promise<{ readonly revision: number; readonly locks: KeyValue[] }> {
  const locks: KeyValue[] = [];
  let revision = atRevision;
  for await (const page of keyPages(read, span, atRevision, isOwn)) {
    revision = page.revision;
    for (const kv of page.locks) locks.push(kv);
  }
  return { revision, locks: locks.sort((a, b) => a.createRevision - b.createRevision) };
}

/** Repeats a scan of the present if its revision is compacted before it has ended. */
export async function despiteCompaction<T>(scan: () => Promise<T>): Promise<T> {
  for (let restarts = 0; ; restarts += 1) {
    try {
      return await scan();
    } catch (error) {
      if (answerIn(error) !== 'compacted' || restarts === restartsMax) throw error;
    }
  }
}

/** The stretches of neighbours that pass the test. */
function runsOf(kvs: readonly KeyValue[], passes: (kv: KeyValue) => boolean): KeyValue[][] {
  const runs: KeyValue[][] = [];
  let run: KeyValue[] | undefined;
  for (const kv of kvs) {
    if (!passes(kv)) run = undefined;
    else if (run) run.push(kv);
    else {
      run = [kv];
      runs.push(run);
    }
  }
  return runs;
}
