/**
 * Limits the frames that a server keeps to a share of the store's free room. So they give way as the
 * application's data grows, even if their server sends nothing more.
 */
import { sleep, systemClock } from '../../time/clock.js';
import type { OpenedStore } from '../namespace.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';
import type { Writer } from './writer.js';

interface StatusSource {
  status?(options: { signal: AbortSignal }): Status | Promise<Status>;
}

interface Status {
  readonly leaderId?: string;
  readonly nodes?: readonly { readonly id: string; readonly storeFreeBytes?: number }[];
}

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
      if (writer.keptBytes > 0) await this.#measure(store as StatusSource);
      await sleep(systemClock, pauseMs.min, { signal: scope.signal });
    }
  }

  async #measure(store: StatusSource): Promise<void> {
    try {
      const status = await store.status?.({ signal: this.#scope.signal });
      const freeBytes = status?.nodes?.find(({ id }) => id === status.leaderId)?.storeFreeBytes;
      if (freeBytes === undefined) return;
      this.#writer.allow((shareOfFree * freeBytes) / Math.max(1, this.#reader.servers.size));
    } catch {
      // The last allowance stays. The other tasks report a store that does not answer.
    }
  }
}
