/**
 * Leaves out the servers that hang. Their leases stay, because their processes are alive.
 *
 * Every server confirms every frame by writing its key. A server that owes a confirmation gets pings,
 * which are frames without a message. If it confirms none, its key is deleted. It writes the key again
 * when it wakes. Idle servers owe nothing, so they let the store sleep.
 *
 * The delay is counted in ticks, and a tick waits for its ping. So nobody is blamed for the time in
 * which this server or the store stands still.
 */
import { infoOf } from '../../../api/write-limits.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import type { OpenedStore } from '../namespace.js';
import type { Reader, ServerState } from './reader.js';
import type { Scope } from './scope.js';
import type { Writer } from './writer.js';

const tickMs = 1_000;

/** After so many ticks without a confirmation. A request with the default timeout outlasts them. */
const lateTicks = { ping: 1, leaveOut: 4 } as const;
/** A server is never left out sooner after its last write. */
const silenceMs = 10_000;

export class Watchdog {
  readonly #scope: Scope;
  readonly #reader: Reader;
  readonly #writer: Writer;
  /** Each write of a server's key gives it another state, so its count begins again. */
  readonly #ticks = new WeakMap<ServerState, number>();

  constructor(scope: Scope, reader: Reader, writer: Writer) {
    this.#scope = scope;
    this.#reader = reader;
    this.#writer = writer;
  }

  /** Resolves when the scope ends. */
  async run(opened: OpenedStore): Promise<void> {
    // On etcd, a process that hangs loses its lease.
    if (infoOf(opened.store)?.engine === 'etcd') return;
    const scope = this.#scope;
    while (await scope.until(() => this.#lateServers().length > 0)) {
      await Promise.all([this.#tick(opened), sleep(systemClock, tickMs, { signal: scope.signal })]);
    }
  }

  #lateServers(): [string, ServerState][] {
    const { servers, frameRevision } = this.#reader;
    return [...servers].filter(([id, { read }]) => id !== this.#scope.id && read < frameRevision);
  }

  async #tick({ store }: OpenedStore): Promise<void> {
    const { keys, signal } = this.#scope;
    let needsPing = false;
    for (const [id, state] of this.#lateServers()) {
      const ticks = this.#ticks.get(state) ?? 0;
      if (ticks >= lateTicks.leaveOut && systemClock.nowMs() >= state.seenMs + silenceMs) {
        const [key, { revision }] = [keys.server(id), state];
        await this.#scope.retry('leave out a server that hangs', async () => {
          await store.atomic().check({ key, revision }).delete(key).commit({ signal });
        });
      } else needsPing ||= ticks >= lateTicks.ping;
      this.#ticks.set(state, ticks + 1);
    }
    if (needsPing) await this.#writer.ping();
  }
}
