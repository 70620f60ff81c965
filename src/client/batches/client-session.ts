/**
 * The client side of a session, which makes writes exactly-once (dissertation §6.3). The client
 * registers with the nodes to obtain a `clientId`, and gives each write command a serial number by
 * which the nodes recognize retries. `ClientSession` assigns those numbers to batches of commands,
 * and limits how many are in flight:
 *
 *          lowest                      next
 *      ------|---------------------------|------------------->  serial
 *     settled   sent, or awaiting retry    not assigned yet
 *            |<------- serialWindowMax ------->|
 *
 * The nodes remember only the outcomes of the last `serialWindowMax` numbers. A batch that would
 * exceed this window must wait, because otherwise a retry of the oldest command would look like a
 * new command.
 *
 * The nodes normally keep each response until the client confirms that it has arrived. When they
 * hold too many unconfirmed responses, they _defer_ the session's batches: the batches are not
 * applied, and the client must resend them under new numbers
 * (`state-machine/sessions/response-limits.ts`). The window then shrinks to one batch, and grows
 * again with each batch that gets a response.
 *
 * In a _named_ session, the application chooses the serial numbers, and the window does not apply.
 */
import { type BatchStamp, followsNone, op } from '../../protocol/command.ts';
import { BatchQueue } from './batch-queue.ts';

/** The fields of a batch (`batch.ts`) that a session uses. The session modifies only `previous`. */
interface NumberedBatch<Batch> {
  readonly isSettled: boolean;
  /** See `BatchState`. */
  readonly state: 'new' | 'queued' | 'sent' | 'given-up' | 'settled' | 'in-doubt';
  readonly commands: number;
  readonly codes: readonly number[];
  readonly options: { readonly serial?: number | undefined };
  readonly delivery: {
    readonly sequence: number;
    readonly firstSerial: number;
    readonly session: unknown;
    previous: Batch | undefined;
  };
}

/** A command that the client sends on its own behalf, not for an application call. */
export interface InternalCommand {
  readonly code: number;
  readonly key?: string;
  readonly value?: Uint8Array;
  readonly numbers?: readonly number[];
}

/**
 * The progress of a deferral. The states follow each other in this order, and then start over.
 *
 * - `none`: batches get serial numbers as the window allows.
 * - `draining`: the nodes have deferred batches. Those get new serial numbers once no batch with an
 *   old number is pending.
 * - `settling-doubts`: no batch with an old number is pending, and `takeDoubts` has returned those
 *   whose outcome is unknown. The deferral finishes when they are no longer in doubt.
 */
type Deferral = 'none' | 'draining' | 'settling-doubts';

const none: readonly never[] = [];

export class ClientSession<Batch extends NumberedBatch<Batch>> {
  /**
   * The name of a session that the application wants to continue after a restart. Otherwise empty.
   */
  readonly name: string;
  /** 0 until the nodes have registered the client. */
  clientId = 0;
  /** The registration request that is in flight, if any. */
  registration: Batch | undefined;
  readonly #serialWindowMax: number;
  /**
   * The batches that have serial numbers and are either pending or _in doubt_: failed with an
   * unknown outcome, which the application may still query with `error.settle()`.
   */
  readonly #numbered = new BatchQueue<Batch>(
    (batch) => !needsResponse(batch) && batch.state !== 'in-doubt',
  );
  #next = 1;
  #last: Batch | undefined;
  #window: number;
  #deferral: Deferral = 'none';
  #unconfirmedBytes = 0;

  constructor(serialWindowMax: number, name = '') {
    this.#serialWindowMax = serialWindowMax;
    this.#window = serialWindowMax;
    this.name = name;
  }

  /**
   * Whether the nodes may _defer_ this session's batches, that is, leave them unapplied while they
   * hold too many unconfirmed responses. A deferred batch is resent under new serial numbers, which
   * is impossible in a named session because the caller chooses them.
   */
  get mayDefer(): boolean {
    return this.name === '';
  }

  /**
   * Returns the command that opens the session. An anonymous session names its _owner_, the thread
   * whose exit closes it.
   */
  registrationFor(owner: string): InternalCommand {
    const code = op.register;
    if (this.name !== '') return { code, key: this.name, numbers: [] };
    return { code, value: Buffer.from(owner), numbers: [0] };
  }

  /**
   * The lowest serial number that still needs a response. The nodes may discard the results of all
   * lower ones.
   */
  get lowestSerial(): number {
    // In a named session only the application knows what it may retry, so the nodes keep as much as
    // they can.
    if (this.name !== '') return 0;
    return this.#numbered.peek()?.delivery.firstSerial ?? this.#next;
  }

  /**
   * Whether the window has space for this many more commands. If nothing is in flight, a batch of
   * any size is admitted.
   */
  admits(commands: number): boolean {
    if (this.name !== '') return true;
    if (this.#deferral !== 'none' && !this.#resume()) return false;
    for (;;) {
      const oldest = this.#numbered.peek();
      if (oldest === undefined) return true;
      const inFlight = this.#next - oldest.delivery.firstSerial;
      const isInDoubt = oldest.state === 'in-doubt';
      const window = isInDoubt ? this.#serialWindowMax : this.#window;
      if (inFlight === 0 || inFlight + commands <= window) return true;
      if (!isInDoubt) return false;
      // Give up on the oldest failed batch: new calls matter more than a response that
      // `error.settle()` might request.
      this.#numbered.shift();
    }
  }

  /**
   * Records that the nodes deferred a batch. That batch keeps `lowestSerial` from advancing, so
   * later batches cannot overtake it.
   */
  defer(): void {
    if (this.#deferral === 'none') this.#deferral = 'draining';
    this.#window = 0;
  }

  /**
   * Returns the failed batches with an unknown outcome that must be settled before a deferral can
   * finish. Each batch is returned only once.
   *
   * Finishing a deferral confirms all responses, which lets the nodes discard those that
   * `error.settle()` might still request. The session therefore stays deferred until these batches
   * are no longer in doubt.
   */
  takeDoubts(): readonly Batch[] {
    if (this.#deferral !== 'draining' || this.lastOpen()) return none;
    this.#deferral = 'settling-doubts';
    const doubts = this.#numbered.takeAll().filter(({ state }) => state === 'in-doubt');
    for (const batch of doubts) this.#numbered.push(batch);
    return doubts;
  }

  /** Finishes a deferral if possible. Returns false while an old serial number is still needed. */
  #resume(): boolean {
    if (this.#deferral !== 'settling-doubts' || this.#numbered.peek()) return false;
    this.#last = undefined;
    this.#deferral = 'none';
    return true;
  }

  /** Records a response of `byteLength` bytes, and widens the window again after a deferral. */
  recordResponse({ commands }: Batch, byteLength: number): void {
    if (this.#deferral === 'none') {
      this.#window = Math.min(this.#window + commands, this.#serialWindowMax);
    }
    this.#unconfirmedBytes += byteLength;
  }

  /**
   * If enough response bytes are unconfirmed, returns the header for an empty batch that confirms
   * them all, and resets the count.
   */
  takeConfirmation(unconfirmedBytesMax: number): BatchStamp | undefined {
    if (this.#unconfirmedBytes < unconfirmedBytesMax || this.name !== '') return undefined;
    this.#unconfirmedBytes = 0;
    return { clientId: this.clientId, firstSerial: this.#next, lowestSerial: this.lowestSerial };
  }

  /** Assigns serial numbers to the commands of a batch, and returns the first one. */
  assignSerials(batch: Batch): number {
    const first = batch.options.serial ?? this.#next;
    if (this.name !== '') return first;
    if (this.lowestSerial === first) this.#unconfirmedBytes = 0;
    this.#next += batch.commands;
    this.#numbered.push(batch);
    batch.delivery.previous = this.lastOpen();
    this.#last = batch;
    return first;
  }

  /**
   * Returns the last batch of this session, at or before `upTo`, that still needs a response. By
   * default, all batches are considered.
   */
  lastOpen(upTo: Batch | undefined = this.#last): Batch | undefined {
    let batch = upTo;
    while (batch && (!needsResponse(batch) || batch.delivery.session !== this)) {
      batch = batch.delivery.previous;
    }
    return batch;
  }

  /**
   * Returns the pending batch that `batch` must not overtake. Also unlinks predecessors that have
   * finished.
   */
  predecessorOf(batch: Batch): Batch | undefined {
    const { delivery } = batch;
    delivery.previous &&= this.lastOpen(delivery.previous);
    return delivery.previous;
  }

  /** Returns the pending batches that must not overtake `batch`, in call order. */
  successorsOf({ delivery: { firstSerial } }: Batch): Batch[] {
    const successors: Batch[] = [];
    let later = this.lastOpen();
    while (later && later.delivery.firstSerial > firstSerial) {
      successors.push(later);
      later = this.predecessorOf(later);
    }
    return successors.reverse();
  }

  /**
   * Returns the value for `BatchStamp.follows`, with which the leader keeps a client's writes in
   * order: the first serial number of the pending predecessor, or `followsNone`. Returns 0, meaning
   * unordered, for batches of a named session and for settlement claims, which only find out
   * whether a failed write was applied (`settlement.ts`).
   */
  follows(batch: Batch): number {
    if (this.name !== '' || batch.codes[0] === op.claim) return 0;
    return this.predecessorOf(batch)?.delivery.firstSerial ?? followsNone;
  }
}

function needsResponse<Batch>({ isSettled, state }: NumberedBatch<Batch>): boolean {
  return !isSettled && state !== 'given-up';
}
