/**
 * The test setup for the parts of `balsa bench cache`: child processes that use a new store, and a
 * Redis server if one is installed.
 *
 * Each child process is a participant, which runs the methods of the `CacheDriver` in
 * `jobs/caches.ts` on request. A measurement compares up to three "sides": balsa's cache, plain
 * calls on the same store, and Redis.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { interleavedMedians } from '../harness/interleaving.ts';
import { ParticipantGroup, type ParticipantProcess } from '../harness/participant-process.ts';
import { startRedis } from '../harness/redis-server.ts';
import type { CacheSide } from '../jobs/caches.ts';
import type { OpenInput } from '../jobs/participant.ts';
import type { Run } from './run.ts';

/**
 * Owns the processes and temporary directories of one measurement, and removes them when disposed.
 */
export class CacheTestbed implements AsyncDisposable {
  readonly storeDirectory: string;
  readonly redisDirectory: string;
  readonly #run: Run;
  readonly #isOnDisk: boolean;
  readonly #directory: ScratchDirectory;
  /**
   * A separate directory for the Redis socket, because a path under `--data-dir` could be too long
   * for a socket.
   */
  readonly #sockets = new ScratchDirectory();
  readonly #group: ParticipantGroup;
  #server: AsyncDisposable | undefined;

  constructor(run: Run, place: 'in memory' | 'on disk') {
    this.#run = run;
    this.#isOnDisk = place === 'on disk';
    this.#directory = new ScratchDirectory(run.dataDir);
    this.#group = new ParticipantGroup(run.signal);
    this.storeDirectory = join(this.#directory.path, 'store');
    this.redisDirectory = join(this.#directory.path, 'redis');
    mkdirSync(this.redisDirectory);
  }

  /**
   * Starts a process that opens the store and connects to Redis, if installed. An on-disk store is
   * shared, and the first process becomes its host, which runs the nodes.
   */
  async join(own: Partial<OpenInput> = {}): Promise<ParticipantProcess> {
    const { hasRedis, nodes: size, signal } = this.#run;
    const socket = join(this.#sockets.path, 'redis');
    if (hasRedis) {
      const redis = { directory: this.redisDirectory, socket, isSaved: this.#isOnDisk };
      this.#server ??= await startRedis(redis, signal);
    }
    const one = await this.#group.start();
    const place = this.#isOnDisk && { dataDir: this.storeDirectory };
    await one.call('open', { ...place, shared: this.#isOnDisk, size, key: 'key0', ...own });
    await one.call('useCaches', { redis: hasRedis ? socket : undefined });
    return one;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#group[Symbol.asyncDispose]();
    await this.#server?.[Symbol.asyncDispose]();
    this.#sockets[Symbol.dispose]();
    this.#directory[Symbol.dispose]();
  }
}

/**
 * Opens an empty cache with the size limit `bytesMax` in all processes. Redis is emptied and gets
 * the same limit.
 */
export async function resetCaches(
  all: readonly ParticipantProcess[],
  bytesMax: number,
): Promise<void> {
  for (const one of all) await one.callCaches('open', bytesMax);
  await all[0]?.callCaches('empty');
}

/**
 * Calls `measureSlice` for the sides in alternation, and returns the median result of each. The two
 * balsa sides are warmed up first.
 */
export async function measureInterleaved(
  { rounds, hasRedis }: Pick<Run, 'rounds' | 'hasRedis'>,
  measureSlice: (side: CacheSide) => Promise<number>,
): Promise<{ cache: number; plain: number; redis: number | undefined }> {
  const own = { cache: 'cache', plain: 'plain' } as const;
  await interleavedMedians(own, rounds, measureSlice);
  const redis = hasRedis ? ('redis' as const) : undefined;
  return await interleavedMedians({ ...own, redis }, rounds, measureSlice);
}
