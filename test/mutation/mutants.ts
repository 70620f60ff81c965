/**
 * Lists all mutants, which are the bugs that the mutation tests inject, and splits them into
 * shards.
 */

import { bounds } from './bugs/bounds.js';
import { cache } from './bugs/cache.js';
import { callContext } from './bugs/call-context.js';
import { clients } from './bugs/clients.js';
import { coordinator } from './bugs/coordinator.js';
import { directories } from './bugs/directories.js';
import { disks } from './bugs/disks.js';
import { elections } from './bugs/elections.js';
import { etcd } from './bugs/etcd.js';
import { everyday } from './bugs/everyday.js';
import { logs } from './bugs/logs.js';
import { members } from './bugs/members.js';
import { memory } from './bugs/memory.js';
import { network } from './bugs/network.js';
import { outcomes } from './bugs/outcomes.js';
import { ownership } from './bugs/ownership.js';
import { queue } from './bugs/queue.js';
import { safeCalls } from './bugs/safe-calls.js';
import { settings } from './bugs/settings.js';
import { sharing } from './bugs/sharing.js';
import { storage } from './bugs/storage.js';
import { store } from './bugs/store.js';
import type { Mutant } from './mutant.js';

export const mutants: readonly Mutant[] = [
  ...elections,
  ...logs,
  ...storage,
  ...disks,
  ...memory,
  ...members,
  ...coordinator,
  ...ownership,
  ...directories,
  ...clients,
  ...store,
  ...outcomes,
  ...safeCalls,
  ...everyday,
  ...settings,
  ...bounds,
  ...sharing,
  ...queue,
  ...cache,
  ...etcd,
  ...network,
  ...callContext,
];

/** Returns one shard of a list: `'2/4'` is the second of four. Throws if `shard` is invalid. */
export function shardOf<T>(list: readonly T[], shard: string): T[] {
  const [number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.slice(1).map(Number) ?? [];
  if (number < 1 || number > count) {
    throw new RangeError(`--shard is '${shard}'; expected NUMBER/COUNT, such as 1/4 to 4/4`);
  }
  return list.filter((_, at) => at % count === number - 1);
}
