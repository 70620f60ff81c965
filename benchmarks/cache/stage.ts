/** The processes of one measurement: those of a new store, and a Redis if that is installed. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.js';
import { ParticipantGroup, type ParticipantProcess } from '../harness/participant-process.js';
import { startRedis } from '../harness/redis-server.js';
import { medians } from '../harness/turns.js';
import type { CacheSide } from '../jobs/caches.js';
import type { OpenInput } from '../jobs/participant.js';
import type { Run } from './run.js';

export class Stage implements AsyncDisposable {
  readonly storeDirectory: string;
  readonly redisDirectory: string;
  readonly #run: Run;
  readonly #isOnDisk: boolean;
  readonly #directory: ScratchDirectory;
  /** The path of a socket must be short, whatever `--data-dir` is. */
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

  /** A new process with the store, and a client of Redis. The first one is the host. */
  async join(own: Partial<OpenInput> = {}): Promise<ParticipantProcess> {
    const { hasRedis, nodes: size, signal } = this.#run;
    const socket = join(this.#sockets.path, 'redis');
    if (hasRedis) {
      const redis = { directory: this.redisDirectory, socket, isSaved: this.#isOnDisk };
      this.#server ??= await startRedis(redis, signal);
    }
    const one = await this.#group.start();
    const place = this.#isOnDisk && { dataDir: this.storeDirectory };
    await one.ask('open', { ...place, shared: this.#isOnDisk, size, key: 'key0', ...own });
    await one.ask('useCaches', { redis: hasRedis ? socket : undefined });
    return one;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#group[Symbol.asyncDispose]();
    await this.#server?.[Symbol.asyncDispose]();
    this.#sockets[Symbol.dispose]();
    this.#directory[Symbol.dispose]();
  }
}

/** Gives all processes an empty cache with this bound, and empties Redis. */
export async function renew(all: readonly ParticipantProcess[], bytesMax: number): Promise<void> {
  for (const one of all) await one.askCaches('open', bytesMax);
  await all[0]?.askCaches('empty');
}

/** The median of the slices of each side, after a warm-up. */
export async function inTurns(
  { rounds, hasRedis }: Pick<Run, 'rounds' | 'hasRedis'>,
  measureSlice: (side: CacheSide) => Promise<number>,
): Promise<{ cache: number; plain: number; redis: number | undefined }> {
  const own = { cache: 'cache', plain: 'plain' } as const;
  await medians(own, rounds, measureSlice);
  const redis = hasRedis ? ('redis' as const) : undefined;
  return await medians({ ...own, redis }, rounds, measureSlice);
}
