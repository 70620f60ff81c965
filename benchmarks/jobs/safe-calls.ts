/**
 * The "safe" writes that `balsa bench processes` compares on balsa and Redis: idempotent writes,
 * which can be retried safely, and writes that renew or preserve a key's TTL.
 *
 * balsa makes a write idempotent with the `once` option, which records the result under an
 * idempotency key. The Redis version does the same in a Lua script.
 */
import type { Store } from '../../src/api/store.ts';

export type SafeKind = 'expire' | 'keepTtl' | 'incrementOnce' | 'setOnce';

/**
 * One write. `id` is unique to the call, and serves as its idempotency key or value. Resolves to a
 * falsy value if the key is missing.
 */
type Call = (key: string, id: string) => Promise<unknown>;

/**
 * The writes by kind. `prepare` creates the keys that the others need. `increment` and
 * `transaction` exist only for balsa.
 */
export type SafeCalls = Readonly<
  Record<SafeKind | 'prepare', Call> & Partial<Record<'increment' | 'transaction', Call>>
>;

/**
 * How long idempotency records are kept. Short enough that the records of the longest run fit into
 * a store.
 */
export const recordTtlMs = 60_000;
const keyTtlMs = 86_400_000;
const session = 'x'.repeat(4_000);

export function safeCallsOf(store: Store): SafeCalls {
  const onceBy = (key: string) => ({ once: { key, ttlMs: recordTtlMs } });
  return {
    prepare: (key, id) => {
      const values = { [`session:${key}`]: session, [`token:${key}`]: id };
      return store.setMany(Object.entries(values), { ttlMs: keyTtlMs });
    },
    expire: (key) => store.expire(`session:${key}`, keyTtlMs),
    keepTtl: (key, id) => store.set(`token:${key}`, id, { keepTtl: true }),
    incrementOnce: (key, id) => store.increment(`sum:${key}`, 1, onceBy(id)),
    setOnce: (key, id) => store.set(`order:${key}`, id, onceBy(id)),
    increment: (key) => store.increment(`plain:${key}`),
    transaction: (key, id) =>
      store.transaction(
        async (tx) => {
          const paid = ((await tx.get<number>(`paid:${key}`)) ?? 0) + 1;
          tx.set(`paid:${key}`, paid);
          return paid;
        },
        { once: { ...onceBy(id).once, fingerprint: key } },
      ),
  };
}

/** The part of ioredis that these calls need. */
export interface ScriptingRedis {
  set(key: string, value: string, ...words: (string | number)[]): Promise<unknown>;
  pexpire(key: string, ms: number): Promise<number>;
  script(verb: 'LOAD', lua: string): Promise<string>;
  evalsha(sha: string, keyCount: number, ...words: string[]): Promise<unknown>;
}

/** Loads the Lua scripts for the idempotent writes, and returns the Redis versions of the calls. */
export async function safeCallsOfRedis(redis: ScriptingRedis): Promise<SafeCalls> {
  const loadOnce = (write: string): Promise<string> =>
    redis.script(
      'LOAD',
      `local result = redis.call('GET', KEYS[2])
       if not result then
         result = ${write}
         redis.call('SET', KEYS[2], result, 'PX', ${recordTtlMs})
       end
       return result`,
    );
  const increment = await loadOnce("redis.call('INCR', KEYS[1])");
  const set = await loadOnce("redis.call('SET', KEYS[1], ARGV[1]).ok");
  return {
    prepare: async (key, id) => {
      await redis.set(`session:${key}`, session, 'PX', keyTtlMs);
      return await redis.set(`token:${key}`, id, 'PX', keyTtlMs);
    },
    expire: (key) => redis.pexpire(`session:${key}`, keyTtlMs),
    keepTtl: (key, id) => redis.set(`token:${key}`, id, 'KEEPTTL'),
    incrementOnce: (key, id) => redis.evalsha(increment, 2, `sum:${key}`, `once:${id}`),
    setOnce: (key, id) => redis.evalsha(set, 2, `order:${key}`, `once:${id}`, id),
  };
}
