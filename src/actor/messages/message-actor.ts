/**
 * `messageActor`, the easy way to write an actor: as an object with one handler for each kind of
 * message. It builds the low-level `Behavior` that the actor runtime expects, which drains the
 * mailbox, decodes the messages sent with `tell` and `ask`, calls the matching handler, and returns
 * the result to the sender of an `ask`.
 */

import { describe, nameAdvice } from '../../base/options/options.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import type { ActorContext, Behavior } from '../behavior.ts';
import { rejected } from '../request-errors.ts';
import { actorRef, type Handlers } from './message.ts';
import type { Delivered } from './messenger.ts';

/**
 * A function that creates an actor's message handlers on each start or restart. Keep the actor's
 * state in its closure.
 */
export type StartHandlers<Data = unknown> = (context: ActorContext<Data>) => Handlers;

/**
 * The second argument of `messageActor`: extra callbacks for the actor, such as `close` for
 * cleanup. You can pass any callback of the `Behavior` interface except `turn`, the message loop,
 * which `messageActor` implements for you.
 */
export type MessageActorOptions = Omit<Behavior, 'turn'>;

/**
 * Defines an actor that passes each message to the handler named by the message's `kind` field.
 * `start` is a function that returns the handlers. Pass the result of `messageActor` to `runActor`.
 *
 * For a request sent with `ask`, the value that the handler returns or resolves to is the response,
 * and an error rejects the request. For a one-way message sent with `tell`, no sender is waiting,
 * so an error or an unknown kind terminates the actor, and its supervisor decides whether to
 * restart it. An async handler that rejects is treated like one that throws.
 *
 * @example
 * await runActor(messageActor(() => {
 *   let total = 0;
 *   return { add: ({ by }: { by: number }) => (total += by), read: () => total };
 * }));
 */
export function messageActor<Data = unknown>(
  start: StartHandlers<Data>,
  options: MessageActorOptions = {},
): (context: ActorContext<Data>) => Behavior {
  return (context) => {
    const { mailbox, messenger } = context;
    const handlers = start(context);
    messenger.onReceive((delivered) => handle(handlers, delivered));
    return {
      ...options,
      turn() {
        mailbox.drain((frame) => {
          if (!messenger.accept(frame)) messenger.countUnhandled();
        });
        mailbox.release();
        return false;
      },
    };
  };
}

/** Calls the handler. The messenger deals with whatever this function throws or rejects with. */
function handle(handlers: Handlers, delivered: Delivered): Promise<void> | void {
  const { message, sender, isAsked, answer, relay } = delivered;
  const { kind } = (message ?? {}) as { readonly kind?: unknown };
  const isKnown = typeof kind === 'string' && Object.hasOwn(handlers, kind);
  const handler = isKnown ? handlers[kind] : undefined;
  if (typeof handler !== 'function') {
    if (isAsked) return relay(unknownKind(handlers, kind));
    throw unknownKind(handlers, kind);
  }
  const result = handler(message, { sender: actorRef(sender), isAsked });
  return isThenable(result) ? respondLater(result, answer) : answer(result);
}

async function respondLater(result: unknown, respond: Delivered['answer']): Promise<void> {
  respond(await result);
}

function unknownKind(handlers: Handlers, kind: unknown): Error {
  const advice = nameAdvice(typeof kind === 'string' ? kind : '', Object.keys(handlers));
  return rejected(
    'RAFT_CONTROL_FAILED',
    `The actor has no handler for messages of kind ${describe(kind)}. ${advice}`,
  );
}
