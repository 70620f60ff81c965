/**
 * The types and encoding of the messages that actors send with `tell` and `ask`. A message is any
 * cloneable object with a `kind`. It is serialized with `node:v8` into the body of a frame.
 *
 * An `ActorRef` is an actor's address. It is plain data, so it can be included in messages and in a
 * thread's startup data. Its type parameter exists only at compile time. It describes the actor's
 * handlers, from which TypeScript infers the valid messages and their responses:
 *
 *     type Counter = { add(message: { by: number }): number; read(): number };
 *     const total = await supervisor.ask(counter, { kind: 'add', by: 2 });   // a number
 */
import { deserialize } from 'node:v8';
import type { Frame } from '../mailbox/mailbox.ts';
import type { ActorId } from '../space.ts';

/**
 * An actor's message handlers, as an object of functions for `messageActor`. Each message is passed
 * to the function whose name equals the message's `kind`.
 */
export type Handlers = Readonly<
  // biome-ignore lint/suspicious/noExplicitAny: a bound that every handler satisfies.
  Record<string, (message: any, delivery: Delivery) => unknown>
>;

/** The second argument of an actor's message handler, which describes how the message was sent. */
export interface Delivery {
  /** The address of the actor that sent the message, which you can use to send messages back. */
  readonly sender: ActorRef;
  /**
   * Whether the sender is waiting for a response to this message. True for a request sent with
   * `ask`: the handler's result or error is returned to the sender. False for a one-way message
   * sent with `tell`.
   */
  readonly isAsked: boolean;
}

declare const understands: unique symbol;

/**
 * An actor's address, which you pass to `tell` or `ask` to send it a message. Get one from
 * `actorRef(id)`, or from the `ref` of a started child. It stays valid when the actor restarts.
 */
// biome-ignore lint/suspicious/noExplicitAny: an untyped reference understands anything.
export interface ActorRef<H = any> {
  /** The id of the actor. */
  readonly actor: ActorId;
  readonly [understands]?: H;
}

/**
 * The type of the messages that you can send to an actor. `H` is the actor's object of message
 * handlers. A message's `kind` field names a handler, and its other fields match that handler's
 * parameter.
 */
export type MessageTo<H> = {
  [K in keyof H & string]: { readonly kind: K } & (H[K] extends () => unknown
    ? unknown
    : H[K] extends (message: infer M, ...rest: never[]) => unknown
      ? M
      : unknown);
}[keyof H & string];

/**
 * The type of an actor's response to a request sent with `ask`. `H` is the actor's object of
 * message handlers, and `M` is the request. The request's `kind` field selects a handler. The
 * response has that handler's return type, with any promise unwrapped.
 */
export type AnswerTo<H, M> = M extends { readonly kind: infer K extends keyof H }
  ? H[K] extends (...args: never[]) => infer R
    ? Awaited<R>
    : never
  : never;

/** Returns the address of the actor with this id, for use with `tell` and `ask`. */
// biome-ignore lint/suspicious/noExplicitAny: as for the record itself.
export function actorRef<H = any>(actor: ActorId): ActorRef<H> {
  return { actor };
}

/**
 * Deserializes a frame's body. The body is copied first, because a deserialized typed array would
 * otherwise be a view into the ring buffer.
 */
export function decode({ bytes, start, end }: Frame): unknown {
  return deserialize(Buffer.copyBytesFrom(bytes, start, end - start));
}
