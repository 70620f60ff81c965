/**
 * Finds the changes of lock keys in what a watch gets.
 *
 * A put shows whether its key is a lock key. A delete has only the name. So the filter remembers
 * the lock keys that it has seen, and reads what other keys with such a name were before their
 * delete. etcd could send the old value with each event, but that would double the traffic.
 */

import { Semaphore } from '../../base/time/semaphore.js';
import { answerIn } from '../failure.js';
import { nameOf, spanFrom } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import type { Received } from '../protobuf/messages.js';
import { isLockKey, lockKeysIn, partsOf, type RangeReader } from './lock-keys.js';

type Event = Received<'Event'>;

/** The ids that etcd gives to leases have a time in ms, and 8 bits after it. */
const likeLeaseId = /^[1-9a-f][\da-f]{10,15}$/;

export class WatchFilter {
  /** The lock keys whose put has come, and whose delete has not. */
  readonly #live = new Set<string>();
  readonly #limits: EtcdLimits;

  constructor(limits: EtcdLimits) {
    this.#limits = limits;
  }

  /** Takes the events of a watch, in order and once. Resolves to those of lock keys. */
  async locksIn(events: readonly Event[], read: RangeReader): Promise<ReadonlySet<Event>> {
    const locks = new Set<Event>();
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
        const deletes = doubtful.get(kv.modRevision) ?? new Map<string, Event>();
        doubtful.set(kv.modRevision, deletes.set(nameOf(kv.key), event));
      }
    }
    const semaphore = new Semaphore(this.#limits.filterReadsMax);
    const looks = Array.from(doubtful, async ([revision, deletes]) => {
      const gated: RangeReader = (request) => semaphore.run(() => read(request));
      for (const name of await locksBefore(gated, revision, [...deletes.keys()], this.#limits)) {
        const event = deletes.get(name);
        if (event) locks.add(event);
      }
    });
    await Promise.all(looks);
    return locks;
  }
}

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
    // Nobody can tell any more. A delete too many does less harm than one that is missing.
    if (answerIn(error) === 'compacted') return [];
    throw error;
  }
}
