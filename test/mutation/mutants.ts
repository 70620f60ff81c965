/**
 * Lists all mutants, which are the bugs that the mutation tests inject, and splits them into
 * shards.
 */

import { bounds } from './bugs/bounds.ts';
import { cache } from './bugs/cache.ts';
import { callContext } from './bugs/call-context.ts';
import { clients } from './bugs/clients.ts';
import { coordinator } from './bugs/coordinator.ts';
import { directories } from './bugs/directories.ts';
import { disks } from './bugs/disks.ts';
import { elections } from './bugs/elections.ts';
import { etcd } from './bugs/etcd.ts';
import { everyday } from './bugs/everyday.ts';
import { logs } from './bugs/logs.ts';
import { members } from './bugs/members.ts';
import { memory } from './bugs/memory.ts';
import { network } from './bugs/network.ts';
import { outcomes } from './bugs/outcomes.ts';
import { ownership } from './bugs/ownership.ts';
import { queue } from './bugs/queue.ts';
import { safeCalls } from './bugs/safe-calls.ts';
import { settings } from './bugs/settings.ts';
import { sharing } from './bugs/sharing.ts';
import { storage } from './bugs/storage.ts';
import { store } from './bugs/store.ts';
import type { Mutant } from './mutant.ts';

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
