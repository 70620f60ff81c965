/**
 * Identifies the events of an etcd watch that concern lock keys, so that a range watch can hide
 * them from the application. A lock key is named `NAME/LEASE_ID`, is attached to that lease, and
 * has an empty value.
 *
 * A put event shows whether its key is a lock key, but a delete event has only the name. The filter
 * therefore remembers the lock keys whose puts it has seen. For any other deleted key with such a
 * name, it reads the key at the revision before the delete. etcd could send the previous value with
 * every event, but that would double the traffic.
 */

import { Semaphore } from '../../base/time/semaphore.ts';
import { etcdErrorIn } from '../failure.ts';
import { nameOf, spanFrom } from '../key-space.ts';
import type { EtcdLimits } from '../limits.ts';
import type { Received } from '../protobuf/messages.ts';
import { isLockKey, lockKeysIn, partsOf, type RangeReader } from './lock-keys.ts';

type Event = Received<'Event'>;

/**
 * The lease ids that etcd generates contain a millisecond timestamp followed by 8 bits, so they
 * have at least 11 hexadecimal digits.
 */
const likeLeaseId = /^[1-9a-f][\da-f]{10,15}$/;

export class WatchFilter {
  /** The lock keys whose put has been seen, but not yet their delete. */
  readonly #live = new Set<string>();
  readonly #limits: EtcdLimits;

  constructor(limits: EtcdLimits) {
    this.#limits = limits;
  }

  /**
   * Resolves to the events that concern lock keys. Pass every event of the watch exactly once, in
   * order.
   */
  async locksIn(events: readonly Event[], read: RangeReader): Promise<ReadonlySet<Event>> {
    const locks = new Set<Event>();
    // The deletes that need a read to classify, by revision and then by key. In the loop below,
    // event type 0 is a put.
    const doubtful = new Map<number, Map<string, Event>>();
    for (const event of events) {
      const { type, kv } = event;
      if (kv === undefined) continue;
      const wasLock = this.#live.size > 0 && this.#live.delete(nameOf(kv.key));
      if (type === 0 && isLockKey(kv)) {
        this.#live.add(nameOf(kv.key));
        locks.add(event);
      }
      if (type === 0) continue;
      if (wasLock) locks.add(event);
      else if (likeLeaseId.test(partsOf(kv.key).last)) {
        doubtful.getOrInsertComputed(kv.modRevision, () => new Map()).set(nameOf(kv.key), event);
      }
    }
    const semaphore = new Semaphore(this.#limits.filterReadsMax);
    const reads = Array.from(doubtful, async ([revision, deletes]) => {
      const gated: RangeReader = (request) => semaphore.run(() => read(request));
      for (const name of await locksBefore(gated, revision, [...deletes.keys()], this.#limits)) {
        const event = deletes.get(name);
        if (event) locks.add(event);
      }
    });
    await Promise.all(reads);
    return locks;
  }
}

/** Returns the lock keys that existed just before `revision`, including all those among `names`. */
async function locksBefore(
  read: RangeReader,
  revision: number,
  names: string[],
  limits: EtcdLimits,
): Promise<string[]> {
  const keys = names.sort().map((name) => Buffer.from(name, 'latin1'));
  const spans =
    keys.length > limits.singleReadsMax
      ? [spanFrom(keys[0] as Buffer, keys.at(-1) as Buffer)]
      : keys.map((key) => spanFrom(key, key));
  try {
    const found = await Promise.all(
      spans.map((span) => lockKeysIn(read, span, revision - 1, limits)),
    );
    return found.flatMap(({ locks }) => locks.map(({ key }) => nameOf(key)));
  } catch (error) {
    // After a compaction there is no way to tell. Reporting an extra delete does less harm than
    // missing one.
    if (etcdErrorIn(error) === 'compacted') return [];
    throw error;
  }
}
