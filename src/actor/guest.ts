/**
 * Guests of the actor runtime. A guest is an actor that runs in a thread that its supervisor did
 * not start, such as the main thread or a worker in the application's own pool. It can exchange
 * messages with the supervisor's other actors. An actor is a task with a mailbox, and a supervisor
 * starts actors and connects them to each other.
 *
 *     const port = supervisor.openPort([counter.actor]);
 *     worker.postMessage(port);
 *
 *     // In that worker:
 *     const guest = await openGuest(port);
 *     await guest.context.ask(counter, { kind: 'read' });
 *
 * A `GuestPort` is plain data that says where to find the supervisor, so an unused one costs
 * nothing. `openGuest` creates a `MessageChannel` and sends one end to the supervisor's thread,
 * where `acceptGuests` passes it to the supervisor. The supervisor responds with the guest's actor
 * id and links. The channel closes when the guest's thread exits for any reason, which is how the
 * supervisor detects a guest's death.
 */
import {
  MessageChannel,
  type MessagePort,
  postMessageToThread,
  receiveMessageOnPort,
  threadId,
} from 'node:worker_threads';
import { type ErrorRecord, unpackError } from '../base/errors.ts';
import { checkOption, type Option } from '../base/options/options.ts';
import { type Clock, mainProcess, systemClock } from '../base/time/clock.ts';
import { packDeath, throwUncaught } from './actor.ts';
import type { ActorContext, Behavior } from './behavior.ts';
import { exposeControl } from './control.ts';
import type { Loop } from './loop.ts';
import { messageActor } from './messages/message-actor.ts';
import { rejected } from './request-errors.ts';
import { type ActorRecord, RunningActor } from './running-actor.ts';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from './space.ts';

/**
 * An address that lets a thread of your own exchange messages with the actors (message-driven
 * workers) that a `Supervisor` runs.
 *
 * Create the address with `Supervisor.openPort`, and pass it to `openGuest` in your thread. It is
 * plain data, so any number of threads can use it, and a thread can use it repeatedly.
 */
export interface GuestPort {
  readonly threadId: number;
  /** The supervisor's creation time in ms, which identifies it among those of its thread. */
  readonly supervisor: number;
  readonly space: SpaceBuffers;
  /** The actors that a new guest is connected to. */
  readonly peers: readonly ActorId[];
  /** @internal The name that the guest requests for itself. */
  readonly guestName?: string | undefined;
}

/**
 * Lets your own thread exchange messages with a `Supervisor`'s actors, as if it were one of them.
 * Actors are workers that communicate by messages. Create a guest with `openGuest`, and send
 * messages through its `context`.
 */
export interface Guest extends AsyncDisposable {
  /** The object through which this actor sends messages (`tell`) and requests (`ask`). */
  readonly context: ActorContext;
  /**
   * Closes this connection, created by `openGuest`, between the current thread and a `Supervisor`'s
   * actors.
   *
   * Pending `ask` requests reject with `RAFT_STOPPED`. If you gave `openGuest` a cleanup callback
   * (`Behavior.close`), that callback is called. Disposing the supervisor has the same effects.
   * Closing again does nothing.
   */
  close(): Promise<void>;
}

/**
 * The setup function that you can pass to `openGuest`, which connects your thread to a
 * `Supervisor`'s actors. The function returns a `Behavior`: the callbacks that handle the messages
 * sent to your thread.
 */
export type StartGuest = (context: ActorContext) => Behavior;

/** The last message of a guest that closes. If it is missing, the guest's thread died. */
export interface GuestEnd {
  readonly hasLeft: true;
  /** The error that terminated the guest, if any. */
  readonly error?: ErrorRecord;
}

/**
 * Connects the current thread to the actors (message-driven workers) that a `Supervisor` runs, so
 * that the thread can exchange messages with them. Use it in a thread that the supervisor did not
 * start. The thread takes part as an extra actor, called a guest, and can still do its other work.
 *
 * `port` comes from `Supervisor.openPort`. `start` returns the callbacks that handle incoming
 * messages. By default, the guest has no handlers, but can send messages (`tell`) and requests
 * (`ask`). A guest keeps the process alive only while an `ask` is pending, and it cannot be paused.
 * `clock` measures the timeouts of `ask`.
 *
 * Rejects with `RAFT_INVALID_OPTION` if the port is invalid, `RAFT_STOPPED` if the supervisor is
 * gone, `RAFT_OVERLOADED` if all its actor ids are in use, or the error that `start` throws.
 *
 * @example
 * const guest = await openGuest(workerData.port);
 * const counter = actorRef<{ read: () => number }>(workerData.counterId);
 * const total = await guest.context.ask(counter, { kind: 'read' });
 * await guest.close();
 */
export function openGuest(
  port: GuestPort,
  start: StartGuest = messageActor(() => ({})),
  { clock = systemClock }: { readonly clock?: Clock | undefined } = {},
): Promise<Guest> {
  return new Promise((resolve, reject) => {
    const control = requestToJoin(checkOption(portOption, 'port', port));
    control.once('close', () => reject(portClosed()));
    // Start the guest within the event, so that it misses no later event of the channel.
    control.once('message', (response: ActorRecord | ErrorRecord) => {
      try {
        if ('message' in response) throw unpackError(response);
        // A guest in the supervisor's own thread shares the supervisor's loop.
        const loop = port.threadId === threadId ? acceptors.get(port.supervisor)?.loop : undefined;
        resolve(startGuest(control, response, { start, loop, clock }));
      } catch (error) {
        reject(error);
        control.close();
      }
    });
  });
}

function portClosed(): Error {
  return rejected(
    'RAFT_STOPPED',
    'Cannot connect through this port, because the supervisor or ' +
      'cluster that created it has been closed.',
  );
}

const portOption: Option<GuestPort> = {
  expected: 'a port returned by supervisor.openPort()',
  accept: (port) => {
    const { threadId, supervisor, peers } = (port ?? {}) as Partial<GuestPort>;
    const isPort = typeof threadId === 'number' && typeof supervisor === 'number';
    return isPort && Array.isArray(peers) ? (port as GuestPort) : undefined;
  },
};

interface GuestSetup {
  readonly start: StartGuest;
  readonly loop: Loop | undefined;
  readonly clock: Clock;
}

/** Starts the guest's actor once the supervisor has admitted it. */
function startGuest(
  control: MessagePort,
  record: ActorRecord,
  { start, loop, clock }: GuestSetup,
): Guest {
  let end: GuestEnd = { hasLeft: true };
  const close = (): Promise<void> =>
    context.close().finally(() => {
      context.release();
      control.postMessage(end);
      control.close();
    });
  const context = new RunningActor(record, {
    loop,
    clock,
    // A guest does not own its thread, so an error closes the guest and is rethrown as an uncaught
    // exception for the thread's owner.
    exit(reason) {
      if (reason) {
        end = { hasLeft: true, error: packDeath(reason) };
        throwUncaught(reason);
      }
      void close();
    },
  });
  context.run(start(context));
  control.once('close', () => void close());
  exposeControl(control, context.control);
  control.unref();
  return { context, close, [Symbol.asyncDispose]: close };
}

/** The request to join, which a guest sends to the supervisor's thread. */
type JoinRequest = Pick<GuestPort, 'supervisor' | 'peers' | 'guestName'> & {
  readonly control: MessagePort;
};

/** A supervisor's registration for accepting guests. */
export interface GuestAcceptor {
  readonly loop: Loop;
  /**
   * Handles a request to join. The first message that it posts on `control` must be the guest's
   * `ActorRecord`, or an `ErrorRecord`.
   */
  readonly admit: (control: MessagePort, peers: readonly ActorId[], name?: string) => void;
}

/** The supervisors in this thread, keyed by `GuestPort.supervisor`. */
const acceptors = new Map<number, GuestAcceptor>();

function handleMessage(message: unknown): void {
  const { supervisor, control, peers, guestName } = (message ?? {}) as Partial<JoinRequest>;
  if (control && peers) acceptors.get(supervisor ?? 0)?.admit(asEmitter(control), peers, guestName);
}

/**
 * In Deno, a port received through `postMessageToThread` has no `on` method. Passing it through a
 * `MessageChannel` yields one that does.
 */
function asEmitter(port: MessagePort): MessagePort {
  if (typeof port.on === 'function') return port;
  const { port1, port2 } = new MessageChannel();
  port1.postMessage({ port }, [port]);
  const received = receiveMessageOnPort(port2)?.message.port;
  port1.close();
  return received;
}

/** Passes the join requests for a supervisor to `acceptor`, until the result is disposed. */
export function acceptGuests(supervisor: number, acceptor: GuestAcceptor): Disposable {
  if (acceptors.size === 0) mainProcess.on('workerMessage', handleMessage);
  acceptors.set(supervisor, acceptor);
  return {
    [Symbol.dispose]: () => {
      acceptors.delete(supervisor);
      if (acceptors.size === 0) mainProcess.off('workerMessage', handleMessage);
    },
  };
}

/**
 * Sends the request to join, and returns the guest's end of the new channel. The channel closes if
 * the supervisor is gone or the request cannot be delivered.
 */
function requestToJoin(port: GuestPort): MessagePort {
  const { port1, port2 } = new MessageChannel();
  const { supervisor, peers, space, guestName } = port;
  send(port.threadId, { supervisor, peers, guestName, control: port2 }).then(
    () => {
      // The request reached that thread, but its listener may belong to a different supervisor.
      if (new Space(space).incarnation(supervisorId) === 0) port1.close();
    },
    () => port1.close(),
  );
  return port1;
}

async function send(thread: number, call: JoinRequest): Promise<void> {
  if (thread === threadId) mainProcess.emit('workerMessage', call, threadId);
  else await postMessageToThread(thread, call, [call.control]);
}
