/**
 * A table in shared memory that lists the nodes that have failed permanently. The cluster's
 * supervisor, which starts and restarts the nodes, writes the table. Clients read it so that, when
 * no majority is left, their calls fail promptly with the cause instead of timing out.
 */
import { exchangeFenced, isSequenceUnchanged } from '../../base/memory/fences.ts';
import type { MemberTable } from '../../base/memory/member-table.ts';
import type { NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';

/** The error that keeps a node down. */
export interface NodeFailure {
  readonly nodeId: NodeId;
  readonly code: string;
  /** Truncated to about 4,000 bytes. */
  readonly message: string;
}

/** A storage error names its directory up to three times, and ends with the repair advice. */
const rowBytes = 4_096;
const textAt = 8;
const wordsOfRow = rowBytes / 4;
const triesMax = 8;

export function allocateFailures(slots: number): SharedArrayBuffer {
  return new SharedArrayBuffer(slots * rowBytes);
}

/**
 * Records which nodes have failed and will not restart automatically, and why. The table is in
 * shared memory, so clients in all threads immediately see when a failure is set or cleared.
 *
 *     0            4        8           4096
 *     | generation | length | text …    |
 *
 * There is one row per _slot_, a node's position in the member table. The text is the error code, a
 * newline and the message. Generation 0 means that the node is running or will be restarted. The
 * generation also acts as a sequence lock for the text.
 *
 * Each thread has its own `FailureBoard` over the same memory. Only the supervisor's thread writes.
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

  /**
   * Clears a node's failure. Called when the node is started, or before it is removed from the
   * member table.
   */
  clear(nodeId: NodeId): void {
    const row = this.#members.slotOf(nodeId);
    if (row >= 0) exchangeFenced(this.#words, row * wordsOfRow, 0);
  }

  /** Returns the failure that keeps a node down, if there is one. */
  failureOf(nodeId: NodeId): NodeFailure | undefined {
    return this.#read(nodeId, this.#members.slotOf(nodeId));
  }

  /**
   * Returns all failures if the remaining nodes cannot form a majority, and otherwise `undefined`.
   */
  lostMajority(): readonly NodeFailure[] | undefined {
    // Every batch calls this, so keep the common case of no failures cheap.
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
      if (!isSequenceUnchanged(this.#words, row * wordsOfRow, generation)) continue;
      return { nodeId, code, message: lines.join('\n') };
    }
    return undefined;
  }
}
