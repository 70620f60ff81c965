/**
 * The memories of the nodes, as a client in any thread follows them. Their owner posts each new
 * list to the port, and then raises the counter (`cluster/store-memories.ts`).
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { collector } from '../../base/memory/collection.js';
import type { MemorySource } from '../../state-machine/reader.js';

export interface MemoryList {
  /** By slot. */
  readonly memories: readonly SharedArrayBuffer[];
  /** The size of the stores of all nodes that were ever removed. */
  readonly vacatedBytes: number;
}

/** What each guest of a cluster finds as `context.data`. */
export interface FeedRecord extends MemoryList {
  readonly counter: SharedArrayBuffer;
  readonly port: MessagePort;
}

export class MemoryFeed implements MemorySource {
  onChange: (() => void) | undefined;
  readonly #counter: Int32Array;
  readonly #port: MessagePort;
  #list: MemoryList;

  /** Takes the memories out of `record`. The runtime keeps that as long as the guest lives. */
  constructor(record: FeedRecord) {
    const { memories, vacatedBytes, counter, port } = record;
    Object.assign(record, { memories: [] });
    this.#list = { memories, vacatedBytes };
    this.#counter = new Int32Array(counter);
    this.#port = port;
    // A client that reads nothing must let go of the memory of a removed node, too.
    port.on('message', (list: MemoryList) => {
      this.#keep(list);
      this.onChange?.();
    });
    port.unref();
  }

  /** A plain read is enough: a thread learns of anything later only by an atomic operation. */
  get version(): number {
    return this.#counter[0] as number;
  }

  get memories(): readonly SharedArrayBuffer[] {
    for (;;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return this.#list.memories;
      this.#keep(received.message);
    }
  }

  close(): void {
    this.#port.close();
    this.#list = { ...this.#list, memories: [] };
  }

  #keep(list: MemoryList): void {
    const freedBytes = list.vacatedBytes - this.#list.vacatedBytes;
    this.#list = list;
    // The reader still has the old list now.
    if (freedBytes > 0) queueMicrotask(() => collector.atRest(freedBytes));
  }
}
