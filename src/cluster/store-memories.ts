/**
 * The memory of the store of each slot, for readers in all threads (`state-machine/reader.ts`).
 *
 * A slot keeps a memory for ever. All nodes that ever had the slot look like incarnations of one
 * node: the promised term and the newest revision never go back. A deposed leader may still count
 * the slot, and a removed node may have shown a newer revision than the leader has.
 *
 * The new list is on the port of every client before the counter is raised. So a reader that sees
 * the counter can take the list without a turn of its event loop (`client/reads/memory-feed.ts`).
 */

import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { addFenced } from '../base/memory/fences.js';
import type { FeedRecord, MemoryList } from '../client/reads/memory-feed.js';
import { MemoryView } from '../state-machine/memory/memory.js';
import { inheritPromises, publishedBytes } from '../state-machine/memory/published.js';
import type { MemorySource } from '../state-machine/reader.js';

export class StoreMemories implements MemorySource {
  onChange: (() => void) | undefined;
  #memories: readonly SharedArrayBuffer[];
  #vacatedBytes = 0;
  readonly #counter = new Int32Array(new SharedArrayBuffer(4));
  readonly #ports = new Map<number, MessagePort>();

  /** `memories` are those of the first nodes, by slot. */
  constructor(memories: readonly SharedArrayBuffer[]) {
    this.#memories = memories;
  }

  get version(): number {
    return this.#counter[0] ?? 0;
  }

  /** By slot, without gaps. A change makes a new list. */
  get memories(): readonly SharedArrayBuffer[] {
    return this.#memories;
  }

  /** Gives a free slot to a new node. Call this before the node starts. */
  occupy(slot: number, memory: SharedArrayBuffer): void {
    const memories = [...this.#memories];
    while (memories.length <= slot) memories.push(new SharedArrayBuffer(publishedBytes));
    inheritPromises(new MemoryView(memory), new MemoryView(memories[slot] as SharedArrayBuffer));
    memories[slot] = memory;
    this.#publish(memories);
  }

  /** Lets all threads free the keys of a removed node. Call this after its thread has ended. */
  vacate(slot: number): void {
    this.#vacatedBytes += this.#memories[slot]?.byteLength ?? 0;
    this.occupy(slot, new SharedArrayBuffer(publishedBytes));
  }

  /** Makes what a client needs for a `MemoryFeed`. Its `port` must be transferred. */
  subscribe(actor: number): FeedRecord {
    const { port1, port2 } = new MessageChannel();
    port1.unref();
    this.#ports.set(actor, port1);
    return { ...this.#list, counter: this.#counter.buffer, port: port2 };
  }

  unsubscribe(actor: number): void {
    this.#ports.get(actor)?.close();
    this.#ports.delete(actor);
  }

  /** Lets go of all memories, once no node and no client runs. */
  release(): void {
    for (const actor of this.#ports.keys()) this.unsubscribe(actor);
    this.#memories = [];
  }

  get #list(): MemoryList {
    return { memories: this.#memories, vacatedBytes: this.#vacatedBytes };
  }

  #publish(memories: readonly SharedArrayBuffer[]): void {
    this.#memories = memories;
    for (const port of this.#ports.values()) port.postMessage(this.#list);
    addFenced(this.#counter, 0, 1);
    this.onChange?.();
  }
}
