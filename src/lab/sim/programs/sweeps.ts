/**
 * A simulator workload that checks that bulk deletions are atomic to readers. It creates a group of
 * keys in one write, and then removes the whole group: with a range delete, by closing its lease,
 * or by letting its TTL expire.
 *
 * The nodes need several loop iterations to delete a group. Meanwhile, no read, watch or direct
 * read of shared memory (`peek`) may see only part of it.
 */

import type { ReadOptions, RevisionChanges, SetOptions } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { longTimeout, type Program } from './program.ts';
import { Watcher } from './watcher.ts';

interface Group {
  readonly prefix: string;
  readonly keys: readonly string[];
  readonly end: 'range' | 'lease' | 'deadline';
  /**
   * Whether to delete the group with an atomic write that lists each key, instead of a range
   * delete.
   */
  readonly isListed: boolean;
}

const atomic = 'keys that end together are atomic to readers';
const endTexts: Readonly<Record<Group['end'], string>> = {
  range: 'their range was deleted',
  lease: 'their lease ended',
  deadline: 'their TTL expired',
};
const ttlMs = 30;
const leaseMs = 500;
/** The maximum number of read requests that one reader sends while a group is being deleted. */
const readsMax = 12;

export async function sweeps(program: Program): Promise<void> {
  const { prng, plan } = program;
  const groups: Group[] = [];
  const watcher = new Watcher(program, {
    prefix: 'group/',
    onChanges: (told) => checkChanges(program, groups, told),
  });

  await program.repeat(plan.pauseMs, (_store, thread) => {
    const prefix = `group/${groups.length}/`;
    const keys = Array.from({ length: plan.count }, (_, position) => `${prefix}${100 + position}`);
    const end = prng.pick(['range', 'lease', 'deadline'] as const);
    const group = { prefix, keys, end, isListed: groups.length % 3 === 2 };
    groups.push(group);
    return createAndDelete(program, thread, group);
  });

  await program.healed;
  const { store } = program.anyThread();
  for (const { prefix, end } of groups) {
    const count = (): Promise<number> =>
      program.mustSucceed('a cluster at rest serves reads', prefix, () => {
        return store.count({ prefix }, longTimeout);
      });
    if (end === 'range') {
      await program.mustSucceed('a cluster at rest serves writes', prefix, () => {
        return store.delete({ prefix }, longTimeout);
      });
    }
    // The thread or process that held a lease may have exited without closing it, so wait for it to
    // expire.
    if (await program.until(async () => (await count()) === 0)) continue;
    program.report(
      'keys go when their end has come',
      `Keys with the prefix ${prefix} still exist after ${endTexts[end]}.`,
    );
  }
  await watcher.finish();
}

async function createAndDelete(program: Program, thread: SimClient, group: Group): Promise<void> {
  const { store } = thread;
  const { prefix, end } = group;
  const lease =
    end === 'lease' ? await program.attempt('lease', store.lease({ ttlMs: leaseMs })) : undefined;
  if (isRaftError(lease)) return;
  const expiry: SetOptions = lease ? { leaseId: lease.id } : end === 'deadline' ? { ttlMs } : {};
  await program.attempt(`set ${prefix}`, setAll(store, group, expiry));
  using _peeks = program.world.afterEachTurn(() => peek(program, group));
  if (end === 'deadline') await program.sleep(thread, ttlMs);
  await Promise.all([
    end === 'range' && program.attempt(`delete ${prefix}`, deleteAll(store, group)),
    lease && program.attempt(`close ${prefix}`, lease.close()),
    read(program, group),
    read(program, group),
  ]);
  program.world.countCoverage(`group ended by ${end}`);
}

function setAll(store: Client, { keys, end }: Group, expiry: SetOptions): Promise<unknown> {
  // The last key is deliberately given twice, and must still change only once.
  if (end === 'range') return store.setMany([...keys, ...keys.slice(-1)].map((key) => [key, 0]));
  return keys.reduce((write, key) => write.set(key, 0, expiry), store.atomic()).commit();
}

function deleteAll(store: Client, { prefix, keys, isListed }: Group): Promise<unknown> {
  if (!isListed) return store.delete({ prefix });
  return keys.reduce((write, key) => write.delete(key), store.atomic()).commit();
}

/**
 * Checks that the first and the last key of a group either both exist or are both gone. No time
 * passes between the two reads of shared memory.
 */
function peek(program: Program, { prefix, keys }: Group): void {
  const store = program.world.clients[0]?.store;
  try {
    const [first, last] = [keys[0], keys.at(-1)].map((key) => store?.peek(key ?? ''));
    if (first !== last)
      program.report(
        atomic,
        `peek() found only some of the keys with the prefix ${prefix}, which must change atomically.`,
      );
  } catch (error) {
    if (!isRaftError(error)) throw error;
  }
}

async function read(program: Program, group: Group): Promise<void> {
  const { prng, world } = program;
  const { store } = program.anyThread();
  for (let left = readsMax; left > 0; left -= 1) {
    const stale = { node: prng.pick(world.nodes).id, consistency: 'stale' } as const;
    const call = countOf(store, group, { ...(prng.chance(0.6) && stale) }, prng.next());
    const count = await program.attempt(`read ${group.prefix}`, call);
    if (count === group.keys.length) continue;
    if (count === 0 || isRaftError(count)) return;
    program.report(
      atomic,
      `A read found only ${count} of the ${group.keys.length} keys ` +
        `with the prefix ${group.prefix}, which must change atomically.`,
    );
  }
}

async function countOf(
  store: Client,
  { prefix, keys }: Group,
  options: ReadOptions,
  drawn: number,
): Promise<number> {
  if (drawn < 0.5) return await store.count({ prefix }, options);
  return (await store.getMany(keys, options)).filter((value) => value !== undefined).length;
}

/**
 * Checks that a watch reports all keys of a group in one revision. Expiry by TTL is exempt, because
 * each expired key gets its own revision.
 */
function checkChanges(
  program: Program,
  groups: readonly Group[],
  { revision, changes }: RevisionChanges,
): void {
  const [first] = changes;
  const group = groups[Number(first?.key.split('/')[1])];
  if (group === undefined || (group.end === 'deadline' && first?.type === 'delete')) return;
  if (changes.length === group.keys.length) return;
  const part = `${changes.length} of the ${group.keys.length} keys with the prefix ${group.prefix}`;
  program.report(
    atomic,
    `At revision ${revision}, a watch reported changes to ${part}, which must change atomically.`,
  );
}
