/**
 * The behavior of actors that live on messages: one handler for each kind.
 */

import { isThenable } from '../../base/runtime/promises.js';
import type { ActorContext, Behavior } from '../behavior.js';
import { rejected } from '../failure.js';
import { actorRef, type Handlers } from './message.js';
import type { Delivered } from './messenger.js';

/** Makes the handlers of one incarnation; its state lives in their closure. */
export type StartHandlers<Data = unknown> = (context: ActorContext<Data>) => Handlers;

/** What a message actor may have beside its handlers. */
export type MessageActorOptions = Omit<Behavior, 'turn'>;

/**
 * An actor that answers messages by their `kind`.
 *
 * What a handler returns, or resolves to, is the answer of an `ask`, and what it throws rejects it.
 * Nobody waits for a `tell`, so an error there ends the actor, as does an unknown kind: its
 * supervisor decides what comes next.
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
        messenger.flush();
        mailbox.drain((frame) => {
          if (!messenger.accept(frame)) messenger.countUnhandled();
        });
        mailbox.release();
        return false;
      },
    };
  };
}

function handle(handlers: Handlers, delivered: Delivered): void {
  const { message, sender, isAsked, answer, fail } = delivered;
  try {
    const handler = handlerOf(handlers, message);
    const result = handler(message, { sender: actorRef(sender), isAsked });
    if (!isThenable(result)) answer(result);
    else if (isAsked) result.then(answer, fail);
  } catch (error) {
    if (!isAsked) throw error;
    fail(error);
  }
}

function handlerOf(handlers: Handlers, message: unknown): NonNullable<Handlers[string]> {
  const { kind } = (message ?? {}) as { readonly kind?: unknown };
  const isKnown = typeof kind === 'string' && Object.hasOwn(handlers, kind);
  const handler = isKnown ? handlers[kind] : undefined;
  if (handler) return handler;
  throw rejected('RAFT_CONTROL_FAILED', `this actor has no handler for '${String(kind)}'`);
}
