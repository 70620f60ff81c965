/**
 * The behavior of a node whose storage or custom state machine has failed. The node neither votes
 * nor serves requests. It reports the error to its supervisor, which manages the nodes' threads,
 * and waits to be stopped.
 *
 * The node does not crash, because that would trigger a restart, and restarting on a directory that
 * has lost data would be worse than staying down.
 */
import type { ActorContext, Behavior } from '../../actor/behavior.ts';
import { actorRef } from '../../actor/messages/message.ts';
import { supervisorId } from '../../actor/space.ts';
import { type ErrorRecord, packError, unpackError } from '../../base/errors.ts';
import type { ReplicaRecord } from '../boot.ts';

/** Notifies the supervisor that a node has failed, and why. */
export interface StorageNotice {
  readonly kind: 'storage';
  readonly nodeId: string;
  readonly incarnation: number;
  readonly error: ErrorRecord;
}

type Identified = Pick<ReplicaRecord, 'self'>;

type StorageHandlers = { readonly storage: (notice: StorageNotice) => void };

/**
 * Serializes an error for the supervisor. Omits the cause and the stack, which says nothing about
 * the disk.
 */
export function packFailure(error: unknown): ErrorRecord {
  const { stack: _, cause: __, ...record } = packError(error);
  return record;
}

export class FailedNode implements Behavior {
  readonly #context: ActorContext<Identified>;
  readonly control: Record<string, (...args: never[]) => unknown>;

  constructor(context: ActorContext<Identified>, error: ErrorRecord) {
    this.#context = context;
    this.control = { refusal: () => error };
    context.messenger.onReceive(({ relay }) => relay(unpackError(error)));
    const nodeId = context.data.self.id;
    const { incarnation } = context;
    const notice: StorageNotice = { kind: 'storage', nodeId, incarnation, error };
    context.tell(actorRef<StorageHandlers>(supervisorId), notice);
  }

  /**
   * Drains the mailbox. Calls are rejected with the node's error, and all other frames are
   * discarded.
   */
  turn(): boolean {
    this.#context.mailbox.drain((frame) => void this.#context.messenger.accept(frame));
    this.#context.mailbox.release();
    return false;
  }
}
