/**
 * The worker side of the actor runtime: the code that runs an actor (a message-driven task) inside
 * a thread that its supervisor started. The supervisor also monitors the actor, and by default
 * restarts it after a crash. A worker module calls `runActor`:
 *
 *     // counter-worker.ts
 *     await runActor(messageActor(() => counterHandlers()));
 *
 * Each run of an actor, from a start to its death, is called an incarnation. It begins with a
 * record from the supervisor, which holds the actor's id and shared memory:
 *
 *     record ─▶ start(context) ─▶ behavior.turn(), repeatedly ─▶ behavior.close()
 *
 * A worker either runs a single actor or is a host thread, which several actors share (`host.ts`).
 * The supervisor's side of an incarnation is in `supervisor/thread.ts`. For actors in threads that
 * the supervisor did not start, see `guest.ts`.
 */

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { type ErrorRecord, packError, tryOrUndefined } from '../base/errors.ts';
import { afterInput, mainProcess } from '../base/time/clock.ts';
import type { ActorContext, StartActor } from './behavior.ts';
import { exposeControl } from './control.ts';
import { Loop } from './loop.ts';
import { packThrown } from './messages/thrown.ts';
import { type ActorRecord, RunningActor } from './running-actor.ts';
import { Space } from './space.ts';

/** The `workerData` of a thread that runs a single actor. A host thread has no `workerData`. */
export type WorkerRecord = ActorRecord & { readonly control: MessagePort };

/**
 * What a host thread receives for each of its actors. The supervisor sends the request to terminate
 * the actor on the `life` port, and the host reports the `IncarnationEnd` on it.
 */
export type HostedRecord = WorkerRecord & { readonly life: MessagePort };

/** The message that starts an actor on a host thread. */
export interface HostMessage {
  readonly record: HostedRecord;
  /** The id of the host thread's doorbell, the shared word that senders use to wake it. */
  readonly bell: number;
}

/** Reports that a hosted actor has terminated, with the error that caused it, if any. */
export interface IncarnationEnd {
  readonly error?: ErrorRecord;
}

/**
 * Runs an actor, a task that handles messages, in the current worker thread. Call this function in
 * the worker's module, whose URL you pass to `Supervisor.start` as `worker`.
 *
 * The first argument is a factory function that returns the actor's callbacks. If several actors
 * share the thread, the factory is called once for each of them.
 *
 * Resolves once the actor is running. If the factory throws, the thread exits and
 * `Supervisor.start` rejects with `RAFT_WORKER_FAILED`.
 *
 * A thread that runs a single actor waits for messages by blocking its event loop for up to 1 ms at
 * a time. If the actor also serves sockets, turn the blocking off with `canBlock: false`. A thread
 * that runs several actors never blocks in this way.
 *
 * @example
 * await runActor(messageActor(() => ({ double: ({ n }: { n: number }) => 2 * n })));
 */
export async function runActor<Data = unknown>(
  start: StartActor<Data>,
  { canBlock = true }: { readonly canBlock?: boolean | undefined } = {},
): Promise<void> {
  // The type of the data cannot be checked here. Only the author of the child spec knows it.
  const begin = start as StartActor<never>;
  if (!workerData) {
    let loop: Loop | undefined;
    parentPort?.on('message', ({ record, bell }: HostMessage) => {
      // A host must not block: its actors need the event loop to start, to sync files and to close.
      loop ??= new Loop(new Space(record.space), bell);
      startHosted(record, begin, loop);
    });
    return;
  }
  const { control, ...record } = workerData as WorkerRecord;
  const fail = (error: unknown): void => void afterInput(() => terminateThread(error));
  const context = new RunningActor(record, {
    loop: new Loop(new Space(record.space), record.id, { canBlock }),
    exit(reason) {
      if (reason === undefined) void context.close().then(() => process.exit(0), fail);
      else fail(reason);
    },
  });
  await beginIncarnation(context, control, begin);
}

/**
 * Starts an actor on a thread that it shares with others. Terminating it leaves the thread running.
 */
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
  const fail = (error: unknown): void => void leave({ error: packDeath(error) });
  const context = new RunningActor(record, {
    loop,
    exit(reason) {
      if (reason) fail(reason);
      else void context.close().then(() => leave({}), fail);
    },
  });
  life.once('message', () => {
    life.postMessage('heard');
    void leave({});
  });
  // If the start fails, the supervisor's `ready` call rejects, and it then terminates the actor.
  beginIncarnation(context, control, start).catch(() => {});
}

/**
 * Creates the actor's behavior and exposes its control methods to the supervisor. Resolves once the
 * actor is running.
 */
async function beginIncarnation(
  context: RunningActor,
  control: MessagePort,
  start: StartActor<never>,
): Promise<void> {
  const announced = context.peers();
  const begin = async (): Promise<void> =>
    context.run(await start(context as unknown as ActorContext<never>), announced);
  const starting = begin();
  exposeControl(control, {
    ...context.control,
    ready: () => starting,
    close: () => context.close(),
  });
  await starting;
}

/**
 * Ends this thread with an uncaught error, which the supervisor receives as the cause. A listener,
 * such as a logger's, would keep the thread alive without its actor, so the listeners are removed.
 */
function terminateThread(error: unknown): never {
  mainProcess.removeAllListeners('uncaughtException');
  tryOrUndefined(() => mainProcess.setUncaughtExceptionCaptureCallback(null));
  throw error;
}

/** Packs the error that terminated an actor, so that posting it to the supervisor cannot fail. */
export function packDeath(reason: unknown): ErrorRecord {
  return tryOrUndefined(() => structuredClone(packError(reason))) ?? packThrown(reason).record;
}

/** Rethrows an error as an uncaught exception, so that the thread's owner decides what happens. */
export function throwUncaught(error: unknown): void {
  afterInput(() => {
    throw error;
  });
}
