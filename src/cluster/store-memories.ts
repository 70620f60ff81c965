/**
 * Keeps the list of shared memory buffers that hold each node's keys and values, and distributes it
 * to clients. Clients in any thread read these buffers directly (`state-machine/reader.ts`).
 *
 * The list is indexed by slot, a small number that each node has and that is reused after the node
 * is removed. Each buffer also publishes the highest term in which its node may have voted (the
 * _promised_ term) and its newest revision, which readers check to prove that a read is
 * linearizable.
 *
 * Resetting a removed node's slot could cause stale reads: a deposed leader may still count the
 * slot towards its majority, and the removed node may have exposed a newer revision than the leader
 * has. A slot therefore always keeps a buffer, and its promised term and newest revision never
 * decrease. All nodes that ever had the slot look like restarts of a single node.
 *
 * A new list is posted to every client's message port before the version counter is incremented. A
 * reader that sees the new version can therefore receive the list synchronously, without returning
 * to its event loop (`client/reads/memory-feed.ts`).
 */

import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { addFenced } from '../base/memory/fences.ts';
import type { FeedRecord, MemoryList } from '../client/reads/memory-feed.ts';
import { MemoryView } from '../state-machine/memory/memory.ts';
import { inheritPromises, publishedBytes } from '../state-machine/memory/published.ts';
import type { MemorySource } from '../state-machine/reader.ts';

export class StoreMemories implements MemorySource {
  /** Called after each change of the list. */
  onChange: (() => void) | undefined;
  #memories: readonly SharedArrayBuffer[];
  /** The total size of the buffers of all nodes that were ever removed. */
  #vacatedBytes = 0;
  readonly #counter = new Int32Array(new SharedArrayBuffer(4));
  readonly #ports = new Map<number, MessagePort>();

  /** `memories` are the buffers of the nodes present at startup, by slot. */
  constructor(memories: readonly SharedArrayBuffer[]) {
    this.#memories = memories;
  }

  get version(): number {
    return this.#counter[0] ?? 0;
  }

  /** The buffers by slot, without gaps. Each change replaces the array instead of modifying it. */
  get memories(): readonly SharedArrayBuffer[] {
    return this.#memories;
  }

  /** Assigns a free slot to a new node's buffer. Call this before the node starts. */
  occupy(slot: number, memory: SharedArrayBuffer): void {
    const memories = [...this.#memories];
    while (memories.length <= slot) memories.push(new SharedArrayBuffer(publishedBytes));
    inheritPromises(new MemoryView(memory), new MemoryView(memories[slot] as SharedArrayBuffer));
    memories[slot] = memory;
    this.#publish(memories);
  }

  /**
   * Replaces a removed node's buffer with a small placeholder, so that all threads can free its
   * keys. Call this after the node's thread has exited.
   */
  vacate(slot: number): void {
    this.#vacatedBytes += this.#memories[slot]?.byteLength ?? 0;
    this.occupy(slot, new SharedArrayBuffer(publishedBytes));
  }

  /**
   * Subscribes a client to changes, and returns the data for its `MemoryFeed`. The result's `port`
   * must be transferred to the client's thread.
   */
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

  /** Drops all buffers and subscriptions. Call this once no node or client is running. */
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
