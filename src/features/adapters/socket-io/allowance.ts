/**
 * Limits the frames that a server keeps to a share of the store's free room. So they give way as the
 * application's data grows, even if their server sends nothing more.
 */

import { sleep, systemClock } from '../../../base/time/clock.js';
import { usageOf } from '../../shared/usage.js';
import type { OpenedStore } from '../namespace.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';
import type { Writer } from './writer.js';

/** For the frames of all servers together. */
const shareOfFree = 1 / 4;

/** The room is measured often only while the frames have more than `fewBytes`. */
const pauseMs = { min: 100, max: 1_000 } as const;
const fewBytes = 2 ** 14;

export class Allowance {
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #writer: Writer;

  constructor(scope: Scope, reader: Reader, writer: Writer) {
    this.#scope = scope;
    this.#reader = reader;
    this.#writer = writer;
  }

  /** Resolves when the scope ends. */
  async run({ store }: OpenedStore): Promise<void> {
    const [scope, writer] = [this.#scope, this.#writer];
    while (await scope.until(() => writer.keptBytes > 0)) {
      await scope.until(() => writer.keptBytes > fewBytes, pauseMs.max);
      const usage = writer.keptBytes > 0 && (await usageOf(store, { signal: scope.signal }));
      const servers = Math.max(1, this.#reader.servers.size);
      if (usage) writer.allow((shareOfFree * usage.storeFreeBytes) / servers);
      await sleep(systemClock, pauseMs.min, { signal: scope.signal });
    }
  }
}
