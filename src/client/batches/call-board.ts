/**
 * A table in shared memory that records how many bytes of calls each client of a cluster has in
 * flight. When the process has a memory limit, clients in different threads use it to stay within
 * one common budget (`api/call-budget.ts`).
 *
 * Each client has a small number that addresses it within the cluster, its _actor id_. The client
 * writes the row of that id, and sums the rows of other threads:
 *
 *     | incarnation | thread | KiB of writes | KiB of reads |
 *
 * A row counts only while its incarnation (one run of the actor) is alive, so a thread that dies
 * automatically gives up its share.
 */
import { threadId } from 'node:worker_threads';
import type { CallBudget, CallKind, OtherThreads } from '../../api/call-budget.ts';
import type { ClientActor } from '../client-actor.ts';

type Owner = Pick<ClientActor, 'id' | 'space'>;

const column = { incarnation: 0, thread: 1, writes: 2, reads: 3 } as const;
const rowWords = 4;
const unitBytes = 2 ** 10;

/** A budget in cloneable form, which can be posted to any thread. */
export interface SharedBudget {
  readonly bytesMax: number;
  readonly board: SharedArrayBuffer;
}

/** Allocates the table for a cluster with up to `actorsMax` actors. */
export function shareBudget({ bytesMax }: CallBudget, actorsMax: number): SharedBudget {
  const board = new SharedArrayBuffer(actorsMax * rowWords * Int32Array.BYTES_PER_ELEMENT);
  return { bytesMax, board };
}

/** Returns the view of a shared budget for the client that runs on `actor`. */
export function joinBudget({ bytesMax, board }: SharedBudget, actor: Owner): CallBudget {
  return { bytesMax, threads: new CallBoard(board, actor) };
}

class CallBoard implements OtherThreads {
  readonly #words: Int32Array;
  readonly #actor: Owner;
  readonly #incarnation: number;

  constructor(memory: SharedArrayBuffer, actor: Owner) {
    this.#words = new Int32Array(memory);
    this.#actor = actor;
    this.#incarnation = actor.space.incarnation(actor.id);
    // An earlier client with this actor id may have left its counts in the row.
    this.publish('writes', 0);
    this.publish('reads', 0);
    Atomics.store(this.#words, actor.id * rowWords + column.thread, threadId);
    Atomics.store(this.#words, actor.id * rowWords + column.incarnation, this.#incarnation);
  }

  /** Publishes how many bytes this client has in flight. */
  publish(kind: CallKind, bytes: number): void {
    const { id, space } = this.#actor;
    if (space.incarnation(id) !== this.#incarnation) return;
    Atomics.store(this.#words, id * rowWords + column[kind], bytes / unitBytes);
  }

  /**
   * Returns the bytes in flight in all other threads. Non-atomic reads are sufficient, because a
   * slightly stale value admits at most one extra batch.
   */
  sum(kind: CallKind): number {
    const words = this.#words;
    const at = column[kind];
    let units = 0;
    for (let row = 0; row < words.length; row += rowWords) {
      const own = words[row + at] as number;
      if (own === 0 || words[row + column.thread] === threadId) continue;
      const incarnation = this.#actor.space.incarnation(row / rowWords);
      if (incarnation === words[row + column.incarnation]) units += own;
    }
    return units * unitBytes;
  }
}
