/**
 * Leaves out the servers that hang. Their leases stay, because their processes are alive.
 *
 * Every server confirms every frame by writing its key. So a server whose key does not change gets
 * pings, which are frames without a message. If it confirms none, its key is deleted. It writes the
 * key again when it wakes.
 *
 * Silence is counted in ticks, and a tick waits for its ping. So nobody is blamed for the time in
 * which this server or the store stands still.
 */
import { infoOf } from '../../api/write-limits.js';
import { sleep, systemClock } from '../../time/clock.js';
import type { OpenedStore } from '../namespace.js';
import type { Reader, ServerState } from './reader.js';
import type { Scope } from './scope.js';
import type { Writer } from './writer.js';

const tickMs = 1_000;

/**
 * A server is pinged, and then left out, after so many ticks of silence. One ping serves all, so the
 * server with the lowest id goes first.
 */
const silentTicks = { firstPing: 4, ping: 5, leaveOut: 10 } as const;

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
    while (await scope.until(() => this.#reader.hasOthers)) {
      await Promise.all([this.#tick(opened), sleep(systemClock, tickMs, { signal: scope.signal })]);
    }
  }

  async #tick({ store }: OpenedStore): Promise<void> {
    const { id: ownId, keys, signal } = this.#scope;
    const isFirst = [...this.#reader.servers.keys()].every((id) => ownId <= id);
    const pingTicks = isFirst ? silentTicks.firstPing : silentTicks.ping;
    let needsPing = false;
    for (const [id, state] of [...this.#reader.servers]) {
      if (id === ownId) continue;
      const ticks = this.#ticks.get(state) ?? 0;
      if (ticks >= silentTicks.leaveOut) {
        const [key, { revision }] = [keys.server(id), state];
        await this.#scope.retry('leave out a server that hangs', async () => {
          await store.atomic().check({ key, revision }).delete(key).commit({ signal });
        });
      } else needsPing ||= ticks >= pingTicks;
      this.#ticks.set(state, ticks + 1);
    }
    if (needsPing) await this.#writer.ping();
  }
}
