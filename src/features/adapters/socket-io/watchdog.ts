/**
 * A background task of the socket.io adapter that excludes servers that hang. A hung server keeps
 * its lease because its process is alive, so the others would keep waiting for its responses.
 *
 * Servers send messages in frames, and acknowledge every frame by rewriting their _presence key_,
 * the key that makes them a member of the group. While a server is behind, the watchdog sends
 * pings, which are frames without a message. If the server acknowledges none of them, the watchdog
 * deletes that server's presence key. The server writes the key again when it recovers. Idle
 * servers have nothing to acknowledge, so they cause no writes and the store can sleep.
 *
 * The delay is counted in ticks, and each tick waits for its ping to be written. A server is
 * therefore not blamed for time during which this server or the store was stalled.
 */

import { sleep, systemClock } from '../../../base/time/clock.ts';
import { infoOf } from '../../../for-features.ts';
import type { OpenedStore } from '../namespace.ts';
import type { Reader, ServerState } from './reader.ts';
import type { Scope } from './scope.ts';
import type { Writer } from './writer.ts';

const tickMs = 1_000;

/**
 * The number of ticks without an acknowledgement before a server is pinged, and before it is
 * excluded. A request with the default timeout outlasts both.
 */
const lateTicks = { ping: 1, exclude: 4 } as const;
/** A server is never excluded sooner than this after its last write. */
const silenceMs = 10_000;

export class Watchdog {
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #writer: Writer;
  /**
   * The ticks for which each server has been behind. Every write of its presence key creates a new
   * `ServerState`, which restarts the count.
   */
  readonly #ticks = new WeakMap<ServerState, number>();

  constructor(scope: Scope, reader: Reader, writer: Writer) {
    this.#scope = scope;
    this.#reader = reader;
    this.#writer = writer;
  }

  /** Runs until the server's scope is stopped. */
  async run(opened: OpenedStore): Promise<void> {
    // No watchdog is needed on etcd, where a process that hangs loses its lease.
    if (infoOf(opened.store)?.engine === 'etcd') return;
    const scope = this.#scope;
    while (await scope.until(() => this.#laggingServers().length > 0)) {
      await Promise.all([this.#tick(opened), sleep(systemClock, tickMs, { signal: scope.signal })]);
    }
  }

  #laggingServers(): [string, ServerState][] {
    const { servers, frameRevision } = this.#reader;
    return [...servers].filter(([id, { read }]) => id !== this.#scope.id && read < frameRevision);
  }

  async #tick({ store }: OpenedStore): Promise<void> {
    const { keys, signal } = this.#scope;
    let needsPing = false;
    for (const [id, state] of this.#laggingServers()) {
      const ticks = this.#ticks.get(state) ?? 0;
      if (ticks >= lateTicks.exclude && systemClock.nowMs() >= state.seenMs + silenceMs) {
        const [key, { revision }] = [keys.server(id), state];
        await this.#scope.retry('unregister an unresponsive server', async () => {
          await store.atomic().check({ key, revision }).delete(key).commit({ signal });
        });
      } else needsPing ||= ticks >= lateTicks.ping;
      this.#ticks.set(state, ticks + 1);
    }
    if (needsPing) await this.#writer.ping();
  }
}
