/**
 * Finds the leases that have keys, by reading all keys of etcd at one revision.
 *
 * The scan goes beyond the prefix of the store, because a client with a shorter prefix can move a
 * key out of it. It fails if the user may not read all keys.
 */

import type { LeaseId } from '../../api/store.js';
import { spanFrom } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import type { RangeReader } from '../locks/lock-keys.js';

const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
/** What a key takes in an answer, beside its name and its value. */
const keyOverheadBytes = 32;

export async function countAllKeys(read: RangeReader): Promise<number> {
  return (await read({ ...allKeys, countOnly: true })).count;
}

/**
 * From etcd 3.7 on, only a read with values shows leases. So a scan that finds none is repeated
 * with values. An upgrade from 3.6 can mix both kinds of pages, but these two versions list the
 * keys of a lease correctly, and the caller has asked for that list, too.
 */
export async function leasesInUse(
  read: RangeReader,
  limits: EtcdLimits,
): Promise<ReadonlySet<LeaseId>> {
  const leases = await scan(read, limits, { keysOnly: true });
  return leases.size > 0 ? leases : await scan(read, limits, { keysOnly: false });
}

async function scan(
  read: RangeReader,
  { scanFirstKeys, scanPageBytes }: EtcdLimits,
  { keysOnly }: { readonly keysOnly: boolean },
): Promise<Set<LeaseId>> {
  const leases = new Set<LeaseId>();
  let revision = 0;
  let limit = scanFirstKeys;
  for (let key: Uint8Array = allKeys.key; ; ) {
    const { header, kvs, more } = await read({ ...allKeys, key, revision, limit, keysOnly });
    revision ||= header?.revision ?? 0;
    let bytes = 0;
    for (const kv of kvs) {
      if (kv.lease !== '0') leases.add(kv.lease);
      bytes += kv.key.length + kv.value.length + keyOverheadBytes;
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return leases;
    key = spanFrom(last.key, last.key).rangeEnd;
    limit = Math.min(4 * limit, Math.ceil((kvs.length * scanPageBytes) / bytes));
  }
}
