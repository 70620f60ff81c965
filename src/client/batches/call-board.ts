/**
 * What the clients of a cluster have in flight, in shared memory. Each writes the row of its actor.
 *
 *     | incarnation | thread | KiB of writes | KiB of reads |
 *
 * A row counts while its incarnation lives. So a thread that dies takes its share with it.
 */
import { threadId } from 'node:worker_threads';
import type { CallBudget, CallKind, OtherThreads } from '../../api/call-budget.js';
import type { ClientActor } from '../client-actor.js';

type Owner = Pick<ClientActor, 'id' | 'space'>;

const column = { incarnation: 0, thread: 1, writes: 2, reads: 3 } as const;
const rowWords = 4;
const unitBytes = 2 ** 10;

/** A budget as plain data, for any thread. */
export interface SharedBudget {
  readonly bytesMax: number;
  readonly board: SharedArrayBuffer;
}

export function shareBudget({ bytesMax }: CallBudget, actorsMax: number): SharedBudget {
  const board = new SharedArrayBuffer(actorsMax * rowWords * Int32Array.BYTES_PER_ELEMENT);
  return { bytesMax, board };
}

/** The budget, as the client of an actor sees it. */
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
    // An earlier client may have left its figures in this row.
    this.tell('writes', 0);
    this.tell('reads', 0);
    Atomics.store(this.#words, actor.id * rowWords + column.thread, threadId);
    Atomics.store(this.#words, actor.id * rowWords + column.incarnation, this.#incarnation);
  }

  tell(kind: CallKind, bytes: number): void {
    const { id, space } = this.#actor;
    if (space.incarnation(id) !== this.#incarnation) return;
    Atomics.store(this.#words, id * rowWords + column[kind], bytes / unitBytes);
  }

  /** Plain reads will do: a figure that is a moment old admits one more batch at most. */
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
