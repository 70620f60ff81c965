/**
 * A guest: an actor in a thread that its supervisor did not start, such as the main thread or a
 * worker of an application's own pool.
 *
 *     const port = supervisor.openPort([counter.actor]);
 *     worker.postMessage(port);                                 // in that worker:
 *     const guest = await openGuest(port);
 *     await guest.context.ask(counter, { kind: 'read' });
 *
 * A port is plain data. The thread that opens it makes a channel, and sends one end of it to the
 * supervisor. So a port that nobody opens costs nothing. The channel closes when the thread of the
 * guest ends, however it ends, and so the supervisor hears of it.
 */
import {
  MessageChannel,
  type MessagePort,
  postMessageToThread,
  receiveMessageOnPort,
  threadId,
} from 'node:worker_threads';
import { type ErrorRecord, packError, unpackError } from '../base/errors.js';
import { checkOption, type Option } from '../base/options/options.js';
import { type Clock, mainProcess, systemClock } from '../base/time/clock.js';
import { throwUncaught } from './actor.js';
import type { ActorContext, Behavior } from './behavior.js';
import { exposeControl } from './control.js';
import { rejected } from './failure.js';
import { type ActorRecord, LiveContext } from './live-context.js';
import type { Loop } from './loop.js';
import { messageActor } from './messages/message-actor.js';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from './space.js';

/** Plain data: any number of threads may open a guest with it, each as often as it likes. */
export interface GuestPort {
  readonly threadId: number;
  /** When it was made, in ms: this tells it from the others of its thread. */
  readonly supervisor: number;
  readonly space: SpaceBuffers;
  /** Whom the guest is connected to. */
  readonly peers: readonly ActorId[];
  /** Empty. Ports had to be transferred once, and programs that still do so go on working. */
  readonly control: ArrayBuffer;
  /** @internal What the guest wants to be called. */
  readonly guestName?: string | undefined;
}

/** An actor in a thread that its supervisor has not started. `openGuest` makes one. */
export interface Guest extends AsyncDisposable {
  /** The runtime, with which it tells and asks. */
  readonly context: ActorContext;
  /**
   * Removes its links at all peers. Pending requests reject with `RAFT_STOPPED`. Idempotent. The
   * same happens when the supervisor is disposed; either way the behavior's `close` is called.
   */
  close(): Promise<void>;
}

/** Makes the behavior of a guest. */
export type StartGuest = (context: ActorContext) => Behavior;

/** The last message of a guest that leaves by itself; without it, its thread has died. */
export const guestLeft = 'guest-left';

/**
 * Runs a guest in this thread, beside whatever else runs in it.
 *
 * `start` makes its behavior; by default it only tells and asks. A guest does not keep its process
 * alive, except while an `ask` is pending. It cannot be paused. `clock` measures the timeouts of
 * `ask`.
 *
 * The promise is a `Guest` itself, for programs that do not await it. Its `context` blocks the
 * thread until the supervisor has answered, for at most 10 s. Prefer `await`.
 *
 * Rejects with `RAFT_INVALID_OPTION`, with `RAFT_STOPPED` when the supervisor is gone, with
 * `RAFT_OVERLOADED` when all of its actor ids are in use, and with what `start` throws.
 */
export function openGuest(
  port: GuestPort,
  start: StartGuest = messageActor(() => ({})),
  { clock = systemClock }: { readonly clock?: Clock } = {},
): Promise<Guest> & Guest {
  let now: () => Guest;
  const opening = new Promise<Guest>((resolve, reject) => {
    let guest: Guest | undefined;
    let control: MessagePort | undefined;
    const fail = (error: unknown): void => {
      reject(error);
      control?.close();
      now = () => {
        // The caller gets the error here, so the promise need not report it.
        opening.catch(() => {});
        throw error;
      };
    };
    const admit = (answer: ActorRecord | ErrorRecord): void => {
      try {
        if ('message' in answer) throw unpackError(answer);
        // Guests in the thread of the supervisor share its loop.
        const loop = port.threadId === threadId ? receptions.get(port.supervisor)?.loop : undefined;
        guest = enter(control as MessagePort, answer, { start, loop, clock });
        resolve(guest);
      } catch (error) {
        fail(error);
      }
    };
    now = () => {
      if (guest === undefined) {
        control?.off('message', admit);
        admit(waitForAnswer(control as MessagePort, port));
      }
      return guest ?? now();
    };
    try {
      control = callSupervisor(checkOption(portOption, 'port', port));
      control.once('close', () => guest ?? fail(portClosed()));
      control.once('message', admit);
    } catch (error) {
      fail(error);
    }
  });
  const close = (): Promise<void> => opening.then((guest) => guest.close());
  Object.assign(opening, { close, [Symbol.asyncDispose]: close });
  Object.defineProperty(opening, 'context', { get: () => now().context });
  return opening as Promise<Guest> & Guest;
}

/** How long a thread blocks for the answer of a supervisor, in ms. */
const blockMsMax = 10_000;

/** Blocks this thread. A supervisor on this thread has answered already. */
function waitForAnswer(control: MessagePort, port: GuestPort): ActorRecord | ErrorRecord {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  const space = new Space(port.space);
  for (let waitedMs = 0; waitedMs < blockMsMax; waitedMs += 1) {
    const answer = receiveMessageOnPort(control);
    if (answer !== undefined) return answer.message;
    if (space.incarnation(supervisorId) === 0) return packError(portClosed());
    Atomics.wait(sleeper, 0, 0, 1);
  }
  return packError(rejected('RAFT_TIMEOUT', `the supervisor did not answer in ${blockMsMax} ms`));
}

function portClosed(): Error {
  return rejected('RAFT_STOPPED', 'what the port leads to has been closed');
}

const portOption: Option<GuestPort> = {
  expected: 'what supervisor.openPort() gives',
  accept: (port) => {
    const { threadId, supervisor, peers } = (port ?? {}) as Partial<GuestPort>;
    const isPort = typeof threadId === 'number' && typeof supervisor === 'number';
    return isPort && Array.isArray(peers) ? (port as GuestPort) : undefined;
  },
};

interface Entrance {
  readonly start: StartGuest;
  readonly loop: Loop | undefined;
  readonly clock: Clock;
}

function enter(control: MessagePort, record: ActorRecord, { start, loop, clock }: Entrance): Guest {
  const close = (): Promise<void> =>
    context.close().finally(() => {
      context.release();
      control.postMessage(guestLeft);
      control.close();
    });
  const context = new LiveContext(record, {
    loop,
    clock,
    // A guest's thread is not its own: an error ends the guest and goes to whoever runs the thread.
    exit(reason) {
      if (reason) throwUncaught(reason);
      void close();
    },
  });
  context.live(start(context));
  control.once('close', () => void close());
  exposeControl(control, context.control);
  control.unref();
  return { context, close, [Symbol.asyncDispose]: close };
}

/** What the thread of a supervisor is sent. */
type Call = Pick<GuestPort, 'supervisor' | 'peers' | 'guestName'> & {
  readonly control: MessagePort;
};

/** Where a supervisor receives guests. */
export interface Reception {
  readonly loop: Loop;
  /** The first message on `control` is the `ActorRecord` of the guest, or an `ErrorRecord`. */
  readonly admit: (control: MessagePort, peers: readonly ActorId[], name?: string) => void;
}

/** The supervisors of this thread. */
const receptions = new Map<number, Reception>();

function handleMessage(message: unknown): void {
  const { supervisor, control, peers, guestName } = (message ?? {}) as Partial<Call>;
  if (control && peers)
    receptions.get(supervisor ?? 0)?.admit(asEmitter(control), peers, guestName);
}

/** In Deno, a port from `postMessageToThread` lacks `on`. It has it after a trip over a channel. */
function asEmitter(port: MessagePort): MessagePort {
  if (typeof port.on === 'function') return port;
  const { port1, port2 } = new MessageChannel();
  port1.postMessage({ port }, [port]);
  const received = receiveMessageOnPort(port2)?.message.port;
  port1.close();
  return received;
}

/** Receives every guest that comes, until disposed. */
export function receiveGuests(supervisor: number, reception: Reception): Disposable {
  if (receptions.size === 0) mainProcess.on('workerMessage', handleMessage);
  receptions.set(supervisor, reception);
  return {
    [Symbol.dispose]: () => {
      receptions.delete(supervisor);
      if (receptions.size === 0) mainProcess.off('workerMessage', handleMessage);
    },
  };
}

/** The guest's end of the channel. It closes if the supervisor is gone or does not answer. */
function callSupervisor(port: GuestPort): MessagePort {
  const { port1, port2 } = new MessageChannel();
  const { supervisor, peers, space, guestName } = port;
  send(port.threadId, { supervisor, peers, guestName, control: port2 }).then(
    () => {
      // Some supervisor of that thread has got the call, perhaps another one.
      if (new Space(space).incarnation(supervisorId) === 0) port1.close();
    },
    () => port1.close(),
  );
  return port1;
}

async function send(thread: number, call: Call): Promise<void> {
  if (thread === threadId) mainProcess.emit('workerMessage', call, threadId);
  else await postMessageToThread(thread, call, [call.control]);
}
