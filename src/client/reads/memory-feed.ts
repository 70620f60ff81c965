/**
 * Keeps a client's list of the nodes' shared memory buffers up to date. Clients read keys directly
 * from these buffers, and the list changes when nodes are added or removed.
 *
 * The cluster's thread posts each new list to a `MessagePort`, and then increments a counter in
 * shared memory (`cluster/store-memories.ts`). A reader in any thread that sees the counter change
 * can therefore fetch the list synchronously, without returning to its event loop.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { collector } from '../../base/memory/collection.ts';
import type { MemorySource } from '../../state-machine/reader.ts';

export interface MemoryList {
  /** The store memory of each node, indexed by the node's slot in the member table. */
  readonly memories: readonly SharedArrayBuffer[];
  /** The total size of the store memories of all nodes that were ever removed. */
  readonly vacatedBytes: number;
}

/**
 * The initial list and the means to follow it. Each client's actor receives this as `context.data`.
 */
export interface FeedRecord extends MemoryList {
  readonly counter: SharedArrayBuffer;
  readonly port: MessagePort;
}

export class MemoryFeed implements MemorySource {
  onChange: (() => void) | undefined;
  readonly #counter: Int32Array;
  readonly #port: MessagePort;
  #list: MemoryList;

  /**
   * Moves the buffers out of `record`. The actor runtime keeps the record for as long as the
   * client's actor lives, so it would otherwise keep them alive.
   */
  constructor(record: FeedRecord) {
    const { memories, vacatedBytes, counter, port } = record;
    Object.assign(record, { memories: [] });
    this.#list = { memories, vacatedBytes };
    this.#counter = new Int32Array(counter);
    this.#port = port;
    // Also listen asynchronously, so that a client that never reads still releases the memory of a
    // removed node.
    port.on('message', (list: MemoryList) => {
      this.#keep(list);
      this.onChange?.();
    });
    port.unref();
  }

  /**
   * A counter that changes whenever the list does. A non-atomic read is sufficient, because a
   * thread can only learn of a later event through an atomic operation.
   */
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
    // Wait for a microtask, because the reader still references the old list at this point.
    if (freedBytes > 0) queueMicrotask(() => collector.collectWhenIdle(freedBytes));
  }
}
