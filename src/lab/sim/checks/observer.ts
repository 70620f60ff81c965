/** Watches all keys during a whole run. So the history tells in which order everything happened. */
import { Caller } from '../../faults/call.js';
import type { Answer } from '../../faults/request.js';
import { keysEnd } from '../../faults/workload.js';
import type { SimClient } from '../client.js';
import type { HistoryWriter } from '../process.js';

const patienceMs = 1_000;

export class KeyObserver {
  /** The keys of which it was told a change. */
  readonly keys: Set<string> = new Set();
  readonly #writer: HistoryWriter;
  readonly #client: SimClient;
  readonly #caller: Caller;
  readonly #process: number;
  /** An empty store has revision 1. */
  #since: number | undefined = 1;

  constructor(writer: HistoryWriter, client: SimClient) {
    this.#writer = writer;
    this.#client = client;
    this.#caller = new Caller(client.store, client.clock);
    this.#process = writer.nextProcess();
  }

  /** Waits for the next change, and for all that follow. */
  goOn(): void {
    this.#client.do(() => {
      const since = this.#since === undefined ? {} : { since: this.#since };
      const base = { process: this.#process, op: 'watch', key: '' } as const;
      const request = { op: 'watch', key: '', range: { lt: keysEnd }, ...since } as const;
      this.#writer.add({ ...base, client: 'observer', type: 'invoke', ...request });
      // A fault of the network may swallow the answer. Then the watch begins again where it was.
      this.#caller.ask(request, { timeoutMs: patienceMs }).then(
        ({ answer }) => this.#end({ ...base, ...answer }),
        (error: unknown) => this.#end({ ...base, type: 'info', error: String(error) }),
      );
    });
  }

  #end(event: Answer & Parameters<HistoryWriter['add']>[0]): void {
    this.#writer.add(event);
    if (event.type === 'info' || event.error === 'RAFT_STOPPED') return;
    // If it was too slow for the history of the store, it goes on from now.
    if (event.error !== 'RAFT_TIMEOUT') this.#since = event.revision;
    for (const { key } of event.entries ?? []) this.keys.add(key);
    this.goOn();
  }
}
