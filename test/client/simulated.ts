/**
 * Provides `Simulated`, a cluster of real nodes and clients that runs on one thread in virtual
 * time.
 */
import type { Client } from '../../src/client/client.ts';
import { SimulatedCluster } from '../../src/lab/sim/cluster.ts';
import type { ScenarioOptions } from '../../src/lab/sim/scenario.ts';
import type { StoreOptions } from '../../src/replica/boot.ts';

export const kibi: number = 2 ** 10;
export const mebi: number = 2 ** 20;

/** Three healthy nodes with ample space. */
export const usualOptions: ScenarioOptions = {
  tickMs: 5,
  heartbeatTicks: 4,
  electionTicksMin: 20,
  electionTicksMax: 40,
  preVote: true,
  checkQuorum: true,
  leaseDriftTicks: 2,
  entryBytesMax: mebi,
  logBytesMax: 64 * mebi,
  checkpointBytes: mebi,
  inflightEntriesMax: 64,
  sessionsMax: 1_000,
  serialWindowMax: 8_192,
  forwardsMax: 1_000,
  requestTimeoutMs: 60_000,
  controlBytes: 2 ** 16,
  bulkBytes: 4 * mebi,
  responseBytes: 4 * mebi,
  latencyMs: { minMs: 0.02, maxMs: 0.1 },
};

type Others = Partial<ScenarioOptions> & { readonly seed?: number };

export class Simulated extends SimulatedCluster implements Disposable {
  constructor(store: StoreOptions = {}, { seed = 1, ...others }: Others = {}) {
    const options = { ...usualOptions, ...others, store };
    super({ seed, nodes: ['n1', 'n2', 'n3'], clients: 2, options });
    for (const node of this.nodes) node.start();
  }

  /** A client that can read the nodes' shared memory. */
  get reader(): Client {
    return this.clients[0]?.store as Client;
  }

  get writer(): Client {
    return this.clients[1]?.store as Client;
  }

  get leaderId(): string {
    return this.status().leaderId ?? '';
  }

  /** For each node: its watches, and the clients that hold history. */
  get rows(): number[] {
    return this.nodes.map(({ booted }) => booted?.replica.watches.size ?? 0);
  }

  /** The bytes of the longest history. */
  get historyBytes(): number {
    return Math.max(
      ...this.nodes.map(({ booted }) => booted?.machine.records.history.byteLength ?? 0),
    );
  }

  /** Lets time pass until the promise is settled. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    settled.catch(() => undefined);
    const endMs = this.time.nowMs() + 120_000;
    this.requestFlush();
    while (!isSettled && this.time.nowMs() < endMs && (await this.step()));
    if (this.violation) throw new Error(this.violation.text);
    if (!isSettled) throw new Error('the call has not ended');
    return await settled;
  }

  pass(ms: number): Promise<void> {
    return this.run(new Promise((resolve) => this.time.setTimer(ms, resolve)));
  }

  /** Overwrites a key repeatedly until this many bytes have been written. */
  async churn(key: string, byteLength: number): Promise<void> {
    for (let left = byteLength; left > 0; left -= 64 * kibi) {
      await this.run(this.writer.set(key, new Uint8Array(64 * kibi)));
    }
  }

  [Symbol.dispose](): void {
    this.discard();
  }
}
