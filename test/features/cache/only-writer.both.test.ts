/**
 * Tests eviction in a full cache that only one handle writes to. Such a handle evicts from its
 * inventory, without scanning the cache again, and its commits carry the deletes. A handle is one
 * result of `openCache()`, and an eviction pass is a scan of the whole cache.
 */
import assert from 'node:assert';
import { queryObjects } from 'node:v8';
import { Prng } from '../../../src/base/prng.ts';
import { EvictionPass } from '../../../src/features/cache/capacity/eviction-pass.ts';
import { RecentReads } from '../../../src/features/cache/capacity/hash-tables.ts';
import {
  UsageCounters,
  usageCountersBytes,
} from '../../../src/features/cache/format/usage-counters.ts';
import { spaceOf } from '../../../src/features/cache/overview.ts';
import { sized, test, times } from '../../support/soak.ts';
import { freezeWallClock, hourMs, soakOnEachStore } from '../adapters/stores.ts';
import { cacheOf, hitsOf, keysOf, setAll, storedBytes, storeOf } from './helpers.ts';

/** About 170 entries of 1 kB fit. An eviction removes about 20 of them. */
const bytesMax = 200_000;
const entryPrefix = 'balsa-cache/v1/c/e/';

/**
 * Opens a handle whose requests are counted. `hooks.onEviction` can replace the sending of a commit
 * that belongs to an eviction from the inventory, which is the only one that sets `taken`.
 * `hooks.onDeletes` does the same for a commit that sets nothing.
 */
function observedHandle(store) {
  const counts = { writes: 0, passes: 0, evictions: 0 };
  const hooks = { onEviction: (commit) => commit(), onDeletes: (commit) => commit() };
  const atomic = () => {
    const [write, keys] = [store.atomic(), new Set()];
    const [set, commit] = [write.set.bind(write), write.commit.bind(write)];
    write.set = (key, ...rest) => keys.add(key.split('/').at(-1)) && set(key, ...rest);
    write.commit = (options) => {
      // The `state` key holds the statistics, which are written on a timer.
      if (keys.has('state')) return commit(options);
      counts.writes += 1;
      if (keys.has('state-epoch')) counts.passes += 1;
      if (keys.size === 0) return hooks.onDeletes(() => commit(options));
      if (!keys.has('state-taken')) return commit(options);
      counts.evictions += 1;
      return hooks.onEviction(() => commit(options));
    };
    return write;
  };
  const increment = (...args) => {
    counts.writes += 1;
    return store.increment(...args);
  };
  const get = (_, name) => ({ atomic, increment })[name] ?? store[name]?.bind(store);
  return { cache: cacheOf(new Proxy({}, { get }), bytesMax), counts, hooks };
}

/** Writes batches of five entries until the handle has evicted twice from its inventory. */
async function fullCache(store, optionsOf = (_: number) => ({})) {
  const handle = observedHandle(store);
  const keys: string[] = [];
  const write = async (): Promise<void> => {
    const batch = keysOf(`${keys.length}/`, 5);
    await setAll(handle.cache, batch, 1_000, optionsOf(keys.length));
    keys.push(...batch);
  };
  while (handle.counts.evictions < 2) {
    assert(keys.length < 500, 'The handle must evict from its inventory.');
    await write();
  }
  return { ...handle, keys, write };
}

/** Checks that the records are within the size limit, and that the usage counters cover them. */
async function checkSize(store): Promise<void> {
  const space = spaceOf(store, 'c');
  const bytes = await storedBytes(store);
  const { allocatedBytes } = await UsageCounters.read(space);
  assert(bytes <= bytesMax, `The cache takes ${bytes} bytes.`);
  const coveredBytes = allocatedBytes + usageCountersBytes(space);
  assert(bytes <= coveredBytes, `The counters cover ${coveredBytes} of ${bytes} bytes.`);
}

const workloads = {
  'plain entries': () => ({}),
  TTLs: () => ({ ttlMs: hourMs }),
  'shared tags': (at) => ({ tags: [`t${at % 3}`] }),
  'tags that fall out of use': (at) => ({ tags: [`t${at}`] }),
};

for (const [name, optionsOf] of Object.entries(workloads)) {
  test.serial(`with ${name}, one eviction pass serves for all later evictions @slow`, async (t) => {
    const store = await storeOf(t);
    const { cache, counts, keys, write } = await fullCache(store, optionsOf);
    const before = { ...counts };

    for (let batch = 0; batch < 100; batch += 1) await write();

    // With a pass for each eviction, this takes over 20 passes and about 280 writes.
    t.deepEqual([counts.passes - before.passes, counts.writes - before.writes], [0, 100]);
    const { entries, evictions } = await cache.stats();
    t.is(entries + evictions, keys.length);
    t.is(await hitsOf(cache, keys.slice(-140)), 140);
    await checkSize(store);
  });
}

for (const codec of ['balsa', 'json']) {
  test.serial(
    `a cache stays full after thousands of tags have left it (${codec}) @slow`,
    async (t) => {
      const store = await storeOf(t, { codec });
      const cache = cacheOf(store, 20_000);

      for (const batch of keysOf('', 1_000)) {
        await Promise.all(keysOf(`${batch}/`, 5).map((key) => cache.set(key, 1, { tags: [key] })));
      }

      const { bytes } = await cache.stats();
      t.true(bytes > 0.78 * 20_000, `The cache has shrunk to ${bytes} bytes.`);
    },
  );
}

test.serial('the space of replaced load locks is reclaimed without a pass @slow', async (t) => {
  const { cache, counts } = observedHandle(await storeOf(t));

  for (const batch of keysOf('', 100)) {
    await Promise.all(keysOf(`${batch}/`, 25).map((key) => cache.getOrLoad(key, () => key)));
  }

  // A lock is larger than its entry. With a pass for each eviction, this takes about 20 passes.
  t.true(counts.passes <= 8 && counts.evictions >= 5, JSON.stringify(counts));
});

/** Each frees the space of the 60 newest entries, which is a third of the cache. */
const removals = {
  'deleted by the writer': ({ cache, keys }) => Promise.all(keys.map((key) => cache.delete(key))),
  'deleted by another handle': ({ other, keys }) =>
    Promise.all(keys.map((key) => other.delete(key))),
  'deleted in a transaction': ({ store, cache, keys }) =>
    store.transaction((tx) => Promise.all(keys.map((key) => cache.delete(key, { tx })))),
  'overwritten by the writer': ({ cache, keys }) => setAll(cache, keys, 1),
  // The other handle finds all space reserved and runs a pass, which `stats` waits for.
  'overwritten by another handle': ({ other, keys }) =>
    setAll(other, keys, 1).then(() => other.stats()),
  'invalidated by another handle': ({ other }) => other.invalidate('new'),
  'invalidated, and their tag was used again': ({ cache }) =>
    cache.invalidate('new').then(() => cache.set('again', 1, { tags: ['new'] })),
  expired: ({ pass }) => pass(hourMs),
};

for (const [name, remove] of Object.entries(removals)) {
  test.serial(
    `no entry is evicted while there is space from those that were ${name} @slow`,
    async (t) => {
      const [pass, store] = [freezeWallClock(t), await storeOf(t)];
      const { cache, counts, keys: old, write } = await fullCache(store);
      const [keys, { passes }] = [keysOf('new', 60), counts];
      for (let at = 0; at < keys.length; at += 5) {
        await setAll(cache, keys.slice(at, at + 5), 1_000, { tags: ['new'], ttlMs: hourMs });
      }
      assert.equal(counts.passes, passes, 'The inventory must still be in use.');
      // End just after an eviction, so that the writer's overwrites do not need another.
      for (const { evictions } = counts; counts.evictions === evictions;) await write();
      await remove({ store, cache, other: cacheOf(store, bytesMax), keys, pass });
      const [{ evictions }, { length }] = [await cache.stats(), old];

      while (old.length < length + 35) await write();

      t.like(await cache.stats(), { evictions });
    },
  );
}

test.serial(
  'entries that were read or overwritten since the pass are not evicted @slow',
  async (t) => {
    const store = await storeOf(t);
    const { cache, counts, keys, write } = await fullCache(store);
    const { passes } = counts;
    const oldest = keys.slice(-(await cache.stats()).entries).slice(0, 20);
    const [reported, unreported, overwritten, unused] = [0, 5, 10, 15].map((at) =>
      oldest.slice(at, at + 5),
    );

    await setAll(cache, overwritten);
    await hitsOf(cache, reported).then(() => cache.stats());
    await hitsOf(cache, unreported);
    for (let batch = 0; batch < 10; batch += 1) await write();

    const groups = [reported, unreported, overwritten, unused];
    t.deepEqual(await Promise.all(groups.map((group) => hitsOf(cache, group))), [5, 5, 5, 0]);
    t.is(counts.passes, passes);
  },
);

test.serial(
  'entries that another handle has read since the pass are not evicted @slow',
  async (t) => {
    const store = await storeOf(t);
    const other = cacheOf(store, bytesMax);
    const { cache, keys, write } = await fullCache(store);
    const oldest = keys.slice(-(await cache.stats()).entries).slice(0, 10);
    const [read, unused] = [oldest.slice(0, 5), oldest.slice(5)];

    await hitsOf(other, read).then(() => other.stats());
    for (let batch = 0; batch < 10; batch += 1) await write();

    t.deepEqual([await hitsOf(cache, read), await hitsOf(cache, unused)], [5, 0]);
  },
);

test.serial('a tag that a new entry uses outlives its old entries @slow', async (t) => {
  // Only the entries that the third or fourth eviction from the inventory removes have the tag.
  const optionsOf = (at) => (at === 80 ? { tags: ['t'] } : {});
  const { cache, write } = await fullCache(await storeOf(t), optionsOf);
  assert(await cache.set('new', 1, { tags: ['t'] }));

  for (let batch = 0; batch < 15; batch += 1) await write();

  t.deepEqual([await cache.get('80/0'), await cache.get('new')], [undefined, 1]);
});

test.serial(
  'an entry that was read outlives its unread peers, but not forever @slow',
  async (t) => {
    const store = await storeOf(t);
    const { cache, counts, keys, write } = await fullCache(store);
    const [{ passes }, read, unread] = [counts, keys.at(-1), keys.at(-2)];
    await hitsOf(cache, [read]).then(() => cache.stats());
    const batchesUntilEvicted = async (key: string): Promise<number> => {
      let batches = 0;
      for (; batches < 150 && (await store.has(entryPrefix + key)); batches += 1) await write();
      return batches;
    };

    const first = await batchesUntilEvicted(unread);
    const factor = 1 + (await batchesUntilEvicted(read)) / first;

    t.true(factor > 2 && factor < 3.3, `It lived ${factor} times as long.`);
    t.is(counts.passes, passes);
  },
);

test.serial('the lock of a running load outlives the entries around it @slow', async (t) => {
  const { cache, write } = await fullCache(await storeOf(t));

  await cache.getOrLoad('slow', async () => {
    for (let batch = 0; batch < 80; batch += 1) await write();
    return 1;
  });

  t.is(await cache.get('slow'), 1);
});

test.serial('tags that overwrites leave unused do not pile up @slow', async (t) => {
  const store = await storeOf(t);
  const { cache, write } = await fullCache(store);
  for (const tag of keysOf('t', 5)) await cache.set('key', 1, { tags: [tag] });

  for (let batch = 0; batch < 100; batch += 1) await write();

  t.is(await store.count({ prefix: 'balsa-cache/v1/c/t' }), 0);
  await checkSize(store);
});

/** Each takes the place of sending an eviction. */
const mishaps = {
  'fails before it is applied': () => Promise.reject(new Error('lost')),
  'fails after it is applied': ({ commit }) =>
    commit().then(() => Promise.reject(new Error('lost'))),
  'is overtaken by a write of another handle': ({ other, commit }) =>
    setAll(other, keysOf('other', 8)).then(commit),
  'is overtaken by a reservation of another handle': ({ store, commit }) =>
    store.increment('balsa-cache/v1/c/state-taken', 1).then(commit),
  'is overtaken by clear()': ({ other, commit }) => other.clear().then(commit),
};

for (const [name, mishap] of Object.entries(mishaps)) {
  test.serial(`the size limit holds if an eviction ${name} @slow`, async (t) => {
    const store = await storeOf(t);
    const other = cacheOf(store, bytesMax);
    const { cache, hooks, keys, write } = await fullCache(store);
    const outcomes = [];
    hooks.onEviction = async (commit) => {
      hooks.onEviction = (next) => next();
      const result = await mishap({ store, other, commit });
      outcomes.push(result.succeeded);
      return result;
    };

    for (let batch = 0; batch < 20; batch += 1) {
      await write().catch((error) => outcomes.push(error.message !== 'lost'));
      await checkSize(store);
    }

    t.deepEqual([outcomes, await hitsOf(cache, keys.slice(-40))], [[false], 40]);
  });
}

test.serial(
  'a stalled pass of an earlier epoch does not free the same space again @slow',
  async (t) => {
    const store = await storeOf(t);
    const space = spaceOf(store, 'c');
    const keys = keysOf('early', 160);
    await setAll(cacheOf(store, bytesMax), keys);
    // End the pass's heartbeat, so that no writer waits for it.
    const stalled = new EvictionPass(space, await UsageCounters.read(space));
    await stalled.begin();
    await (await UsageCounters.read(space)).withEviction({ aliveAt: 0 }).commit();
    const { cache, keys: later, write } = await fullCache(store);
    // The pass and the inventory can both count these as freed, because they are the next victims.
    const next = [...keys, ...later].slice(-(await cache.stats()).entries).slice(0, 10);
    await Promise.all(next.map((key) => cache.delete(key)));

    await stalled.run({ capacityOf: (bytes) => 2 * bytes });

    for (let batch = 0; batch < 30; batch += 1) {
      await write();
      await t.notThrowsAsync(checkSize(store));
    }
  },
);

/**
 * Runs a random program in which one handle does nearly all the writing. After each step, checks the
 * size limit, and that valid entries have disappeared only if the cache was full.
 */
async function runProgram(store, seed: number): Promise<number> {
  const prng = new Prng(seed);
  const other = cacheOf(store, bytesMax);
  const { cache, counts } = observedHandle(store);
  const sizes = prng.pick([[1_000], [300, 1_000], [100, 1_000, 3_000]]);
  const tags = prng.pick([[], keysOf('t', 4), keysOf('t', 200)]);
  /** The tag of each entry that must still be valid, and the keys of the invalidated entries. */
  const [valid, invalid] = [new Map<string, string | undefined>(), new Set<string>()];
  /** For 70 steps from here, nothing ends the inventory, so it has to rank its entries again. */
  const calmFrom = prng.int(30, 80);
  for (let step = 0; step < 150; step += 1) {
    let liveBytes = await storedBytes(store);
    const isCalm = step >= calmFrom && step < calmFrom + 70;
    const handle = !isCalm && prng.chance(0.02) ? other : cache;
    const existing = prng.shuffle([...valid.keys()]);
    const tag = tags.length > 0 ? prng.pick(tags) : undefined;
    for (const value of await store.getMany([...invalid].map((key) => entryPrefix + key))) {
      liveBytes -= value?.length ?? 0;
    }
    const draw = prng.int(isCalm ? 4 : 0, 99);
    if (draw < 2) {
      const keys = existing.slice(0, prng.pick([1, 5, 80]));
      await Promise.all(keys.map((key) => valid.delete(key) && other.delete(key)));
    } else if (tag && draw < 4) {
      await handle.invalidate(tag);
      for (const key of existing) if (valid.get(key) === tag) valid.delete(key) && invalid.add(key);
    } else if (draw < 14) await hitsOf(handle, existing.slice(0, 20));
    else {
      const [overwritten, options] = [
        existing.slice(0, prng.int(0, 2)),
        { tags: tag ? [tag] : [] },
      ];
      const write = (key: string): Promise<unknown> => {
        const value = 'x'.repeat(prng.pick(sizes));
        const isLoad = !valid.has(key) && prng.chance(0.3);
        valid.set(key, tag);
        liveBytes += value.length + 300;
        return isLoad
          ? handle.getOrLoad(key, () => value, options)
          : handle.set(key, value, options);
      };
      await Promise.all([...overwritten, ...keysOf(`${step}/`, 6)].map(write));
    }
    // This waits for the handle's eviction pass.
    await handle.stats();
    await checkSize(store);
    const keys = [...valid.keys()];
    const stored = new Set(await Array.fromAsync(store.keys({ prefix: entryPrefix })));
    const lost = keys.filter((key) => !stored.has(entryPrefix + key) && valid.delete(key));
    const place = `seed ${seed}, step ${step}`;
    assert(lost.length === 0 || liveBytes > 0.81 * bytesMax, `${place}: evicted at ${liveBytes}`);
  }
  assert.equal(await hitsOf(other, [...valid.keys()]), valid.size, `seed ${seed}: a tag was lost`);
  return counts.evictions;
}

/** With these, a batch cannot carry an eviction, and the largest values are stored in chunks. */
const smallRequests = { entryBytesMax: 8_192, valueBytesMax: 2_048 };

test.serial(
  'an eviction in several commits deletes nothing once another handle has space @slow',
  async (t) => {
    const store = await storeOf(t, smallRequests);
    const { hooks, write } = await fullCache(store);
    const outcomes = [];
    hooks.onDeletes = async (commit) => {
      hooks.onDeletes = (next) => next();
      await store.increment('balsa-cache/v1/c/state-taken', 1);
      const result = await commit();
      outcomes.push(result.succeeded);
      return result;
    };

    for (let batch = 0; batch < 10; batch += 1) await write().then(() => checkSize(store));

    t.deepEqual(outcomes, [false]);
  },
);

test.serial('a large value that a pass interrupts is not counted twice @slow', async (t) => {
  const store = await storeOf(t, smallRequests);
  const { cache, counts } = observedHandle(store);
  for (const batch of keysOf('early', 30)) await setAll(cache, keysOf(`${batch}/`, 5));
  assert.equal(counts.passes, 0, 'The cache must not be full yet.');
  assert(await cache.set('large', 'x'.repeat(45_000)));
  assert(counts.passes > 0, 'A pass must begin between the chunks of the value.');

  for (const batch of keysOf('', 15)) {
    await setAll(cache, keysOf(`${batch}/`, 5));
    const bytes = await storedBytes(store);
    t.true(bytes > 0.78 * bytesMax, `The cache has shrunk to ${bytes} bytes.`);
  }
});

test.serial(
  'a large value that was written after the pass leaves with its chunks @slow',
  async (t) => {
    const store = await storeOf(t, smallRequests);
    const { cache, counts, write } = await fullCache(store);
    const { passes } = counts;
    assert(await cache.set('large', 'x'.repeat(5_000)));

    for (let batch = 0; batch < 50; batch += 1) await write().then(() => checkSize(store));

    t.deepEqual([await store.count({ prefix: 'balsa-cache/v1/c/c/' }), counts.passes], [0, passes]);
  },
);

test.serial('entries that have expired do not count as evicted @slow', async (t) => {
  const [pass, store] = [freezeWallClock(t), await storeOf(t)];
  // These five entries are among the victims of the third eviction from the inventory.
  const optionsOf = (at) => (at === 70 ? { ttlMs: hourMs } : {});
  const { cache, keys, write } = await fullCache(store, optionsOf);
  assert(await store.has(`${entryPrefix}70/0`), 'The entries must not be evicted yet.');

  pass(hourMs);
  for (let batch = 0; batch < 8; batch += 1) await write();

  const { entries, evictions } = await cache.stats();
  t.is(entries + evictions, keys.length - 5);
});

test.serial('an inventory does not keep the table of reads of its pass @slow', async (t) => {
  const { cache } = await fullCache(await storeOf(t));
  await cache.stats();

  t.is(queryObjects(RecentReads), 0);
});

test.serial('entries that were deleted do not count as evicted @slow', async (t) => {
  const { cache, keys, write } = await fullCache(await storeOf(t));
  const deleted = keys.filter((key) => key.startsWith('70/'));
  for (const key of deleted) assert(await cache.delete(key), 'It must not be evicted yet.');

  for (let batch = 0; batch < 8; batch += 1) await write();

  const { entries, evictions } = await cache.stats();
  t.is(entries + evictions, keys.length - deleted.length);
});

for (let seed = 1; seed <= times(2, 12); seed += 1) {
  sized(
    `a random program keeps the size limit, and evicts only from a full cache (seed ${seed}) @slow`,
    async (t) => {
      const store = await storeOf(t, seed % 2 === 0 ? smallRequests : {});

      t.true((await runProgram(store, seed)) > 0);
    },
  );
}

soakOnEachStore(
  'a random program evicts from the inventory within the size limit',
  async (t, store) => {
    t.true((await runProgram(store, 1)) > 0);
  },
);
