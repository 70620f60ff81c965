/**
 * The notification that the actor runtime sends when an actor dies, like a `DOWN` message in
 * Erlang/OTP. The supervisor delivers it to its own monitors and to the actors connected to the
 * dead one.
 *
 * An incarnation is one run of an actor, from a start to its death, counted from 1. A guest is an
 * actor in a thread that the supervisor did not start.
 */
import type { ErrorRecord } from '../base/errors.ts';
import type { ActorId } from './space.ts';

/**
 * Why an actor died.
 * - `normal`: it exited without an error, or was asked to stop.
 * - `crashed`: `Supervisor.crash` killed it. This reason is also given when you have created an
 *   actor in a thread of your own with `openGuest`, and that thread exits.
 * - `error`: it threw an uncaught error, or its thread exited with a non-zero code.
 * - `gave-up`: it died too often, and the supervisor no longer restarts it.
 */
export type DownReason = 'normal' | 'crashed' | 'error' | 'gave-up';

/**
 * The notification that an actor has died. Listeners receive it if they were registered with
 * `supervisor.monitor()` or `context.monitor()`. Each actor that was connected to the dead actor
 * also receives it, in its `Behavior.peerDown` callback.
 */
export interface DownNotice {
  readonly kind: 'down';
  /** The id of the actor that died. */
  readonly actor: ActorId;
  /** Which run of the actor died: 1 for its first run, 2 after a restart, and so on. */
  readonly incarnation: number;
  /** Why the actor died. */
  readonly reason: DownReason;
  /** The error that caused the actor to die, if one is known. */
  readonly error?: ErrorRecord;
}

/** A callback that is notified when an actor dies. */
export type DownListener = (notice: DownNotice) => void;
