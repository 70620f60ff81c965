/**
 * The client's side of exactly-once: serial numbers, and how many of them may be under way.
 *
 *         lowest                      next
 *     ------|---------------------------|------------------->  serial
 *    settled  sent, or waits for a repeat   not given yet
 *           |<------- serialWindowMax ------->|
 *
 * The nodes remember the outcomes of the last `serialWindowMax` numbers only. A batch that would
 * exceed them waits. Otherwise a repeat of the oldest command would look like a new command.
 *
 * The nodes defer batches when they keep too many answers for this session
 * (`state-machine/sessions/answer-limits.ts`). The window then shrinks to one batch, and grows by each
 * batch that is answered.
 */
import { type BatchStamp, followsNone, op } from '../../protocol/command.js';
import { ownerRules } from '../../state-machine/sessions/answer-limits.js';
import { BatchQueue } from './batch-queue.js';

/** What a session has to know of a batch (`batch.ts`). It changes only `previous`. */
interface NumberedBatch<Batch> {
  readonly isSettled: boolean;
  readonly commands: number;
  readonly codes: readonly number[];
  readonly options: { readonly serial?: number | undefined };
  readonly delivery: {
    readonly sequence: number;
    readonly firstSerial: number;
    readonly isInDoubt: boolean;
    readonly session: unknown;
    previous: Batch | undefined;
  };
}

/** A command that the client itself sends. */
export interface OwnCommand {
  readonly code: number;
  readonly key?: string;
  readonly value?: Uint8Array;
  readonly numbers?: readonly number[];
}

const none: readonly never[] = [];

export class ClientSession<Batch extends NumberedBatch<Batch>> {
  /** Empty, unless a program wants to continue the session after a restart. */
  readonly name: string;
  /** 0 until the nodes have registered the client. */
  clientId = 0;
  /** The registration that is under way. */
  registration: Batch | undefined;
  readonly #serialWindowMax: number;
  readonly #numbered = new BatchQueue<Batch>(
    (batch) => batch.isSettled && !batch.delivery.isInDoubt,
  );
  #next = 1;
  #last: Batch | undefined;
  #window: number;
  /** Batches were deferred. They get new numbers when no batch with an old one is open. */
  #isDeferred = false;
  /** No batch with an old number is open, and `takeDoubts` has given out the others. */
  #hasAsked = false;
  #unconfirmedBytes = 0;
  /** Whether the last registration has named the owner, and was answered. */
  #owner: 'untold' | 'sent' | 'known' = 'untold';

  constructor(serialWindowMax: number, name = '') {
    this.#serialWindowMax = serialWindowMax;
    this.#window = serialWindowMax;
    this.name = name;
  }

  /** A session that a host of an earlier release has opened registers again, to name its owner. */
  mustRegister(hostFormat: number): boolean {
    return this.clientId === 0 || (this.#owner !== 'known' && this.#takesOwner(hostFormat));
  }

  beginRegistration(owner: string, hostFormat: number): OwnCommand {
    const code = op.register;
    if (this.name !== '') return { code, key: this.name, numbers: [] };
    if (!this.#takesOwner(hostFormat)) return { code };
    this.#owner = 'sent';
    return { code, value: Buffer.from(owner), numbers: [this.clientId] };
  }

  registered(clientId: number): void {
    this.clientId = clientId;
    if (this.#owner === 'sent') this.#owner = 'known';
  }

  #takesOwner(hostFormat: number): boolean {
    return this.name === '' && hostFormat >= ownerRules;
  }

  /** The lowest serial number that still needs an answer. */
  get lowestSerial(): number {
    // Only the caller knows what it may repeat, so the nodes remember as much as they can.
    if (this.name !== '') return 0;
    return this.#numbered.peek()?.delivery.firstSerial ?? this.#next;
  }

  /**
   * Whether this many more commands may be under way. A batch that is alone may have any length.
   */
  admits(commands: number): boolean {
    if (this.name !== '') return true;
    if (this.#isDeferred && !this.#resume()) return false;
    for (;;) {
      const underWay = this.#next - this.lowestSerial;
      const isInDoubt = this.#numbered.peek()?.delivery.isInDoubt === true;
      const window = isInDoubt ? this.#serialWindowMax : this.#window;
      if (underWay === 0 || underWay + commands <= window) return true;
      if (!isInDoubt) return false;
      // New calls matter more than the answer that `settle()` might ask for.
      this.#numbered.shift();
    }
  }

  /** The nodes have deferred a batch. It holds `lowestSerial` down, so later ones cannot overtake. */
  defer(): void {
    this.#isDeferred = true;
    this.#window = 0;
  }

  /**
   * The end of a deferral confirms all answers, also those that `settle()` might ask for. So it
   * waits until the batches that this returns are no longer in doubt. Each is given out once.
   */
  takeDoubts(): readonly Batch[] {
    if (!this.#isDeferred || this.#hasAsked || this.lastOpen()) return none;
    this.#hasAsked = true;
    const doubts = this.#numbered.takeAll().filter(({ delivery }) => delivery.isInDoubt);
    for (const batch of doubts) this.#numbered.push(batch);
    return doubts;
  }

  /** False while an old number is still needed. */
  #resume(): boolean {
    if (!this.#hasAsked || this.#numbered.peek()) return false;
    this.#last = undefined;
    this.#isDeferred = false;
    this.#hasAsked = false;
    return true;
  }

  answered({ commands }: Batch, byteLength: number): void {
    if (!this.#isDeferred) this.#window = Math.min(this.#window + commands, this.#serialWindowMax);
    this.#unconfirmedBytes += byteLength;
  }

  /** The stamp of an empty batch that confirms all answers, if one is due. It is given out once. */
  takeConfirmation(unconfirmedBytesMax: number): BatchStamp | undefined {
    if (this.#unconfirmedBytes < unconfirmedBytesMax || this.name !== '') return undefined;
    this.#unconfirmedBytes = 0;
    return { clientId: this.clientId, firstSerial: this.#next, lowestSerial: this.lowestSerial };
  }

  /** Gives out the serial numbers of a batch, and returns the first one. */
  number(batch: Batch): number {
    const first = batch.options.serial ?? this.#next;
    if (this.name !== '') return first;
    if (this.lowestSerial === first) this.#unconfirmedBytes = 0;
    this.#next += batch.commands;
    this.#numbered.push(batch);
    batch.delivery.previous = this.lastOpen();
    this.#last = batch;
    return first;
  }

  /** The last batch up to this one that still needs an answer in this session. Default: of all. */
  lastOpen(upTo: Batch | undefined = this.#last): Batch | undefined {
    let batch = upTo;
    while (batch && (batch.isSettled || batch.delivery.session !== this)) {
      batch = batch.delivery.previous;
    }
    return batch;
  }

  /** The open batch that this one must not overtake. It drops the links to those that are over. */
  before(batch: Batch): Batch | undefined {
    const { delivery } = batch;
    delivery.previous &&= this.lastOpen(delivery.previous);
    return delivery.previous;
  }

  /** `BatchStamp.follows`. The numbers of a named session, and claims, are in no order. */
  follows(batch: Batch): number {
    if (this.name !== '' || batch.codes[0] === op.claim) return 0;
    return this.before(batch)?.delivery.firstSerial ?? followsNone;
  }
}
