/**
 * A node whose storage or custom state machine has failed. It neither votes nor serves; it says why
 * and waits to be ended. To start again on a directory that forgot something would be worse than to
 * stay down.
 */
import type { ActorContext, Behavior } from '../../actor/behavior.js';
import { actorRef } from '../../actor/messages/message.js';
import { supervisorId } from '../../actor/space.js';
import { type ErrorRecord, packError, unpackError } from '../../base/errors.js';
import type { ReplicaRecord } from '../boot.js';

/** What such a node tells its supervisor. */
export interface StorageNotice {
  readonly kind: 'storage';
  readonly nodeId: string;
  readonly incarnation: number;
  readonly error: ErrorRecord;
}

type Identified = Pick<ReplicaRecord, 'self'>;

type StorageHandlers = { readonly storage: (notice: StorageNotice) => void };

/** The error for the supervisor: without its stack, which says nothing about the disk. */
export function packRefusal(error: unknown): ErrorRecord {
  const { stack: _, cause: __, ...record } = packError(error);
  return record;
}

export class RefusedNode implements Behavior {
  readonly #context: ActorContext<Identified>;
  readonly control: Record<string, (...args: never[]) => unknown>;

  constructor(context: ActorContext<Identified>, error: ErrorRecord) {
    this.#context = context;
    this.control = { refusal: () => error };
    context.messenger.onReceive(({ fail }) => fail(unpackError(error)));
    const nodeId = context.data.self.id;
    const { incarnation } = context;
    const notice: StorageNotice = { kind: 'storage', nodeId, incarnation, error };
    context.tell(actorRef<StorageHandlers>(supervisorId), notice);
  }

  /** A node that does not serve answers each question with its reason, and reads nothing else. */
  turn(): boolean {
    this.#context.mailbox.drain((frame) => void this.#context.messenger.accept(frame));
    this.#context.mailbox.release();
    return false;
  }
}
