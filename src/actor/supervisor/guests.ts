/**
 * A supervisor's set of guests, which are actors in threads that the supervisor did not start. The
 * guest's side of the protocol is in `../guest.ts`.
 *
 * The supervisor cannot watch or stop a guest's thread. It has only the guest's control channel, a
 * `MessagePort`, which closes both when the guest closes and when its thread exits for any reason.
 * `Guests` uses that channel to send control calls, to detect a guest's death, and to close the
 * guests at shutdown.
 */
import type { MessagePort } from 'node:worker_threads';
import type { Clock } from '../../base/time/clock.ts';
import { ControlClient } from '../control.ts';
import type { DownNotice } from '../down-notice.ts';
import type { GuestEnd } from '../guest.ts';
import { stopped } from '../request-errors.ts';
import type { ActorRecord } from '../running-actor.ts';
import type { ActorId, Space } from '../space.ts';

/** What `Guests` needs from its supervisor. */
interface GuestsSetup {
  readonly space: Space;
  readonly clock: Clock;
  /** Calls `listener` when the actor dies. */
  readonly monitor: (actor: ActorId, listener: (notice: DownNotice) => void) => void;
  /** Called once a guest has been marked as dead and removed from the set. */
  readonly onDown: (notice: DownNotice) => void;
}

export class Guests {
  readonly #setup: GuestsSetup;
  readonly #controls = new Map<ActorId, ControlClient>();

  constructor(setup: GuestsSetup) {
    this.#setup = setup;
  }

  get size(): number {
    return this.#controls.size;
  }

  /**
   * Returns the client for control calls to a guest, or `undefined` if the actor is not a guest.
   */
  find(actor: ActorId): ControlClient | undefined {
    return this.#controls.get(actor);
  }

  /**
   * Adds a guest that has been admitted. When its channel closes, it is removed again, and marked
   * as dead by setting its incarnation (the number of its current run) to 0.
   */
  add(control: MessagePort, { id: actor, incarnation }: ActorRecord): void {
    const { space, clock, onDown } = this.#setup;
    this.#controls.set(actor, new ControlClient(control, `actor ${actor}`, clock));
    let end: GuestEnd | undefined;
    control.on('message', (message: GuestEnd) => {
      if (message.hasLeft) end = message;
    });
    control.unref();
    control.once('close', () => {
      space.setIncarnation(actor, 0);
      this.#controls.delete(actor);
      const death = { kind: 'down', actor, incarnation } as const;
      if (end?.error) onDown({ ...death, reason: 'error', error: end.error });
      else onDown({ ...death, reason: end ? 'normal' : 'crashed' });
    });
  }

  /** Closes the channel of every guest, and resolves once all their deaths have been handled. */
  close(): Promise<unknown> {
    const { space, monitor } = this.#setup;
    const deaths = [...this.#controls].map(async ([actor, control]) => {
      const death = new Promise((resolve) => monitor(actor, resolve));
      space.setIncarnation(actor, 0);
      control.close(stopped(`actor ${actor}`));
      await death;
    });
    return Promise.all(deaths);
  }
}
