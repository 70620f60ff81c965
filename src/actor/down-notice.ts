/** How the death of an actor is told. */
import type { ErrorRecord } from '../base/errors.js';
import type { ActorId } from './space.js';

/**
 * `normal`: it ended by itself or was told to stop. `crashed`: its thread was killed by the `crash`
 * method, or the thread of a guest has exited. `error`: an error was not caught, or the thread
 * ended with an exit code. `gave-up`: it died too often and is not restarted any more.
 */
export type DownReason = 'normal' | 'crashed' | 'error' | 'gave-up';

/** Tells the watchers of an actor that it has died. */
export interface DownNotice {
  readonly kind: 'down';
  /** The actor that died. */
  readonly actor: ActorId;
  /** The incarnation that ended. */
  readonly incarnation: number;
  /** Why it ended. */
  readonly reason: DownReason;
  /** What it died of, where an error is known. */
  readonly error?: ErrorRecord;
}

/** Hears of the death of an actor. */
export type DownListener = (notice: DownNotice) => void;
