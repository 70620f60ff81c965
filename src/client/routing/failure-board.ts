/** The nodes that have failed for good, in memory that all clients share. */
import { exchangeFenced, isSequenceKept } from '../../base/memory/fences.js';
import type { MemberTable } from '../../base/memory/member-table.js';
import type { NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';

/** Why a node stays down. */
export interface NodeFailure {
  readonly nodeId: NodeId;
  readonly code: string;
  /** Cut after some 500 bytes. */
  readonly message: string;
}

const rowBytes = 512;
const textAt = 8;
const wordsOfRow = rowBytes / 4;
const triesMax = 8;

export function allocateFailures(slots: number): SharedArrayBuffer {
  return new SharedArrayBuffer(slots * rowBytes);
}

/**
 * Which nodes have failed and will not restart by themselves, and why. It is in shared memory, so
 * clients in all threads see a failure, and its end, at once.
 *
 *     0            4        8           512
 *     | generation | length | text …    |   one row a slot; generation 0: it runs, or will again
 *
 * Each thread has its own view. Only the thread of the supervisor writes.
 */
export class FailureBoard {
  readonly #members: MemberTable;
  readonly #words: Int32Array;
  readonly #bytes: Buffer;
  #generation = 0;

  constructor(memory: SharedArrayBuffer, members: MemberTable) {
    this.#members = members;
    this.#words = new Int32Array(memory);
    this.#bytes = Buffer.from(memory);
  }

  set({ nodeId, code, message }: NodeFailure): void {
    const row = this.#members.slotOf(nodeId);
    if (row < 0) return;
    const text = row * rowBytes + textAt;
    this.clear(nodeId);
    const written = this.#bytes.write(`${code}\n${message}`, text, rowBytes - textAt);
    this.#words[row * wordsOfRow + 1] = written;
    this.#generation += 1;
    Atomics.store(this.#words, row * wordsOfRow, this.#generation);
  }

  /** The node is being started, or is about to lose its row in the table. */
  clear(nodeId: NodeId): void {
    const row = this.#members.slotOf(nodeId);
    if (row >= 0) exchangeFenced(this.#words, row * wordsOfRow, 0);
  }

  /** Why a node stays down, if it does. */
  failureOf(nodeId: NodeId): NodeFailure | undefined {
    return this.#read(nodeId, this.#members.slotOf(nodeId));
  }

  /** All failures, if the remaining nodes can never be a majority again; else nothing. */
  lostMajority(): readonly NodeFailure[] | undefined {
    // Every batch asks, and nearly always no node has failed.
    for (const { slot } of this.#members.all)
      if (this.#hasFailed(slot)) return this.#failuresIfLost();
    return undefined;
  }

  #hasFailed(slot: number): boolean {
    return slot >= 0 && Atomics.load(this.#words, slot * wordsOfRow) !== 0;
  }

  #failuresIfLost(): readonly NodeFailure[] | undefined {
    const members = this.#members;
    if (hasQuorum(members.configuration, (id) => !this.#hasFailed(members.slotOf(id)))) {
      return undefined;
    }
    return members.all.flatMap(({ id, slot }) => this.#read(id, slot) ?? []);
  }

  #read(nodeId: NodeId, row: number): NodeFailure | undefined {
    const text = row * rowBytes + textAt;
    for (let tries = 0; row >= 0 && tries < triesMax; tries += 1) {
      const generation = Atomics.load(this.#words, row * wordsOfRow);
      if (generation === 0) return undefined;
      const length = this.#words[row * wordsOfRow + 1] ?? 0;
      const [code = '', ...lines] = this.#bytes.toString('utf8', text, text + length).split('\n');
      // The writer may have changed the row in the meantime.
      if (!isSequenceKept(this.#words, row * wordsOfRow, generation)) continue;
      return { nodeId, code, message: lines.join('\n') };
    }
    return undefined;
  }
}
