/**
 * The notification that the actor runtime sends when an actor dies, like a `DOWN` message in
 * Erlang/OTP. The supervisor delivers it to its own monitors and to the actors connected to the
 * dead one.
 *
 * An incarnation is one run of an actor, from a start to its death, counted from 1. A guest is an
 * actor in a thread that the supervisor did not start.
 */
import type { ErrorRecord } from '../base/errors.js';
import type { ActorId } from './space.js';

/**
 * Why an actor died.
 * - `normal`: it exited without an error, or was asked to stop.
 * - `crashed`: the `crash` method killed it, or it was a guest whose thread exited.
 * - `error`: it threw an uncaught error, or its thread exited with a non-zero code.
 * - `gave-up`: it died too often, and the supervisor no longer restarts it.
 */
export type DownReason = 'normal' | 'crashed' | 'error' | 'gave-up';

/** Notifies an actor's monitors and peers that it has died. */
export interface DownNotice {
  readonly kind: 'down';
  /** The actor that died. */
  readonly actor: ActorId;
  /** The incarnation that died. */
  readonly incarnation: number;
  /** Why the actor died. */
  readonly reason: DownReason;
  /** The error that caused the death, if one is known. */
  readonly error?: ErrorRecord;
}

/** A callback that is notified when an actor dies. */
export type DownListener = (notice: DownNotice) => void;
