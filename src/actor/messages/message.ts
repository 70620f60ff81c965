/**
 * A message: to whom it goes, what may be sent, and how it becomes the body of a frame.
 *
 * An address is plain data: it travels in messages and starts threads. Its type parameter exists at
 * compile time only; it is the record of the actor's handlers, so that `ask` knows what is
 * answered:
 *
 *     type Counter = { add(message: { by: number }): number; read(): number };
 *     const total = await supervisor.ask(counter, { kind: 'add', by: 2 });   // a number
 */
import { deserialize, serialize } from 'node:v8';
import { packError, RaftError } from '../../base/errors.js';
import type { Frame } from '../mailbox/mailbox.js';
import type { ActorId } from '../space.js';

/** What an actor does with its messages: one handler for each `kind`. */
export type Handlers = Readonly<
  // biome-ignore lint/suspicious/noExplicitAny: a bound that every handler satisfies.
  Record<string, (message: any, delivery: Delivery) => unknown>
>;

/** What a handler is told beside the message. */
export interface Delivery {
  /** Who sent it. */
  readonly sender: ActorRef;
  /** Whether the result, or the error, of the handler goes back to the sender. */
  readonly isAsked: boolean;
}

declare const understands: unique symbol;

/** An actor's address. It stays valid when the actor restarts. */
// biome-ignore lint/suspicious/noExplicitAny: an untyped reference understands anything.
export interface ActorRef<H = any> {
  /** The id of the actor. */
  readonly actor: ActorId;
  readonly [understands]?: H;
}

/** What may be sent to an actor with these handlers: `kind` names one, the rest is its message. */
export type MessageTo<H> = {
  [K in keyof H & string]: { readonly kind: K } & (H[K] extends () => unknown
    ? unknown
    : H[K] extends (message: infer M, ...rest: never[]) => unknown
      ? M
      : unknown);
}[keyof H & string];

/** The type of the answer to message `M` from handlers `H`. */
export type AnswerTo<H, M> = M extends { readonly kind: infer K extends keyof H }
  ? H[K] extends (...args: never[]) => infer R
    ? Awaited<R>
    : never
  : never;

/** The address of the actor with this id. */
// biome-ignore lint/suspicious/noExplicitAny: as for the record itself.
export function actorRef<H = any>(actor: ActorId): ActorRef<H> {
  return { actor };
}

/** Frames of a raw behavior use kinds 0 to 239; these belong to the messenger. */
export const messageKinds = { tell: 240, ask: 241, answer: 242, failure: 243 } as const;

/** Throws `RAFT_VALUE_NOT_CLONEABLE`. */
export function encode(message: unknown): Buffer {
  try {
    return serialize(message);
  } catch (cause) {
    throw new RaftError('RAFT_VALUE_NOT_CLONEABLE', `the message cannot be cloned: ${cause}`, {
      cause,
      details: { outcome: 'rejected' },
    });
  }
}

export function encodeFailure(error: unknown): Buffer {
  const record = packError(error);
  try {
    return serialize(record);
  } catch {
    // Details may hold anything; without them every record can be encoded.
    return serialize({ ...record, details: {} });
  }
}

/** Copied out first: a typed array that is read back would else be a view of the ring itself. */
export function decode({ bytes, start, end }: Frame): unknown {
  return deserialize(Buffer.copyBytesFrom(bytes, start, end - start));
}
