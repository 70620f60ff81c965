/**
 * One incarnation of an actor, as its own thread sees it.
 *
 *     record ─▶ start(context) ─▶ behavior.turn(), again and again ─▶ behavior.close()
 *
 * It lives in a worker that the supervisor started (`runActor`), or as a guest in any other thread
 * (`guest.ts`). What the supervisor sees of it is in `supervisor/thread.ts`.
 *
 *     // counter-worker.ts
 *     await runActor(messageActor(() => counterHandlers()));
 */

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { type ErrorRecord, packError } from '../base/errors.js';
import { afterInput } from '../base/time/clock.js';
import type { ActorContext, StartActor } from './behavior.js';
import { exposeControl } from './control.js';
import { type ActorRecord, LiveContext } from './live-context.js';
import { Loop } from './loop.js';
import { Space } from './space.js';

/** What a worker of the supervisor gets as its `workerData`. A host gets nothing. */
export type WorkerRecord = ActorRecord & { readonly control: MessagePort };

/**
 * What a host gets for each actor. The port `life` brings the order to end, and takes the
 * `IncarnationEnd` back.
 */
export type HostedRecord = WorkerRecord & { readonly life: MessagePort };

/** The message that brings an actor to a worker thread which several actors share. */
export interface HostMessage {
  readonly record: HostedRecord;
  /** The doorbell of that thread. */
  readonly bell: number;
}

/** The error that an actor ended with, if there was one. */
export interface IncarnationEnd {
  readonly error?: ErrorRecord;
}

/**
 * Makes this worker thread the actor that its supervisor started it for, or a host of such actors.
 *
 * Resolves when the actor lives. An error of `start` ends the thread, and rejects the supervisor's
 * `start` with `RAFT_WORKER_FAILED`.
 *
 * A thread with one actor waits up to 1 ms for mail before it returns to its event loop. An actor
 * that also serves sockets switches that off with `canBlock: false`. A host never waits like this.
 */
export async function runActor<Data = unknown>(
  start: StartActor<Data>,
  { canBlock = true }: { readonly canBlock?: boolean } = {},
): Promise<void> {
  // Only the author of the child spec knows the type of the data.
  const begin = start as StartActor<never>;
  if (!workerData) {
    let loop: Loop | undefined;
    parentPort?.on('message', ({ record, bell }: HostMessage) => {
      // A host does not block: its actors need the event loop to start, to sync files and to close.
      loop ??= new Loop(new Space(record.space), bell);
      startHosted(record, begin, loop);
    });
    return;
  }
  const { control, ...record } = workerData as WorkerRecord;
  const context = new LiveContext(record, {
    loop: new Loop(new Space(record.space), record.id, { canBlock }),
    exit(reason) {
      // An error that is thrown ends the thread, and tells the supervisor why.
      if (reason === undefined) void context.close().then(() => process.exit(0));
      else throwUncaught(reason);
    },
  });
  await beginIncarnation(context, control, begin);
}

/** Makes an actor live in a thread that it shares with others. */
export function startHosted(
  { control, life, ...record }: HostedRecord,
  start: StartActor<never>,
  loop: Loop,
): void {
  const leave = async (end: IncarnationEnd): Promise<void> => {
    await context.abandon();
    control.close();
    life.postMessage(end);
    life.close();
  };
  const context = new LiveContext(record, {
    loop,
    exit(reason) {
      if (reason) void leave({ error: packError(reason) });
      else void context.close().then(() => leave({}));
    },
  });
  life.once('message', () => {
    life.postMessage('heard');
    void leave({});
  });
  // If the start fails, the supervisor's call of `ready` rejects, and it ends the actor.
  beginIncarnation(context, control, start).catch(() => {});
}

/** Starts an actor that its supervisor can call from now on. Resolves when it lives. */
async function beginIncarnation(
  context: LiveContext,
  control: MessagePort,
  start: StartActor<never>,
): Promise<void> {
  const announced = context.peers();
  const starting = Promise.resolve(start(context as unknown as ActorContext<never>)).then(
    (behavior) => {
      context.live(behavior, announced);
    },
  );
  exposeControl(control, {
    ...context.control,
    ready: () => starting,
    close: () => context.close(),
  });
  await starting;
}

/** Throws an error where nobody catches it, so that the owner of the thread decides. */
export function throwUncaught(error: unknown): void {
  afterInput(() => {
    throw error;
  });
}
