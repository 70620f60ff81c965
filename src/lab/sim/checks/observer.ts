/**
 * An extra logical client that watches all keys for a whole simulator run, and writes every change
 * that it receives to the run's history. This tells the linearizability checker the order in which
 * writes took effect, so that it can check the store as a whole instead of key by key.
 */
import { Caller } from '../../faults/caller.ts';
import type { OperationResponse } from '../../faults/request.ts';
import { keysEnd } from '../../faults/workload.ts';
import type { SimClient } from '../client.ts';
import type { HistoryWriter } from '../process.ts';

const watchTimeoutMs = 1_000;

export class KeyObserver {
  /** The keys for which a change has been received. */
  readonly keys: Set<string> = new Set();
  readonly #writer: HistoryWriter;
  readonly #client: SimClient;
  readonly #caller: Caller;
  /** The observer's process number in the history. */
  readonly #process: number;
  /** The revision after which the next watch starts. An empty store has revision 1. */
  #since: number | undefined = 1;

  constructor(writer: HistoryWriter, client: SimClient) {
    this.#writer = writer;
    this.#client = client;
    this.#caller = new Caller(client.store, client.clock);
    this.#process = writer.nextProcess();
  }

  /** Waits for the next change, and then keeps watching in the same way. */
  scheduleNext(): void {
    this.#client.do(() => {
      const since = this.#since === undefined ? {} : { since: this.#since };
      const base = { process: this.#process, op: 'watch', key: '' } as const;
      const request = { op: 'watch', key: '', range: { lt: keysEnd }, ...since } as const;
      this.#writer.add({ ...base, client: 'observer', type: 'invoke', ...request });
      // A network fault may drop the response. The watch then times out and restarts at the same
      // revision.
      this.#caller.execute(request, { timeoutMs: watchTimeoutMs }).then(
        ({ response }) => this.#end({ ...base, ...response }),
        (error: unknown) => this.#end({ ...base, type: 'info', error: String(error) }),
      );
    });
  }

  /**
   * Records the result of a watch and starts the next one. Stops if the store has stopped, or after
   * an unexpected error, which has the type `info` (unknown outcome).
   */
  #end(event: OperationResponse & Parameters<HistoryWriter['add']>[0]): void {
    this.#writer.add(event);
    if (event.type === 'info' || event.error === 'RAFT_STOPPED') return;
    // If the observer fell behind the store's retained history, it continues from the current
    // revision.
    if (event.error !== 'RAFT_TIMEOUT') this.#since = event.revision;
    for (const { key } of event.entries ?? []) this.keys.add(key);
    this.scheduleNext();
  }
}
