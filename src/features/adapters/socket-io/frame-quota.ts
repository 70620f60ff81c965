/**
 * A background task of the socket.io adapter that keeps its messages from filling the store.
 *
 * A server keeps the frames that it has written until all other servers have read them. This task
 * polls the store's free space and tells the `Writer` how many bytes it may keep. Old frames are
 * therefore deleted as the application's data grows, even if their server sends nothing more.
 */

import { sleep, systemClock } from '../../../base/time/clock.ts';
import { usageOf } from '../../../for-features.ts';
import type { OpenedStore } from '../namespace.ts';
import type { Reader } from './reader.ts';
import type { Scope } from './scope.ts';
import type { Writer } from './writer.ts';

/** The fraction of the free space that the frames of all servers together may use. */
const freeSpaceShare = 1 / 4;

/**
 * The polling interval: `min` while more than `fastPollBytesMin` of frames are kept, and otherwise
 * `max`.
 */
const pollMs = { min: 100, max: 1_000 } as const;
const fastPollBytesMin = 2 ** 14;

export class FrameQuota {
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #writer: Writer;

  constructor(scope: Scope, reader: Reader, writer: Writer) {
    this.#scope = scope;
    this.#reader = reader;
    this.#writer = writer;
  }

  /** Runs until the server's background tasks are stopped. */
  async run({ store }: OpenedStore): Promise<void> {
    const [scope, writer] = [this.#scope, this.#writer];
    while (await scope.until(() => writer.keptBytes > 0)) {
      await scope.until(() => writer.keptBytes > fastPollBytesMin, pollMs.max);
      const usage = writer.keptBytes > 0 && (await usageOf(store, { signal: scope.signal }));
      const servers = Math.max(1, this.#reader.servers.size);
      if (usage) writer.setQuota((freeSpaceShare * usage.storeFreeBytes) / servers);
      await sleep(systemClock, pollMs.min, { signal: scope.signal });
    }
  }
}
