/**
 * Reads the frames in a supervisor's mailbox. Those addressed to the supervisor itself go to its
 * `Messenger`, which handles `tell` and `ask`. The others are between two actors whose link is
 * _routed_: their frames take a detour through the supervisor, so that network faults can be
 * injected. Such frames go to the `onRouted` callback, or are dropped if there is none.
 */
import { envelopeBytes } from '../mailbox/envelope.ts';
import type { Links } from '../mailbox/links.ts';
import type { Frame, Mailbox } from '../mailbox/mailbox.ts';
import type { Messenger } from '../messages/messenger.ts';
import { supervisorId } from '../space.ts';

/** The properties of `Supervisor` that the relay uses. The callbacks may change at any time. */
interface RelayOwner {
  readonly mailbox: Mailbox;
  readonly messenger: Messenger;
  readonly onRouted: ((frame: Frame) => void) | undefined;
  readonly onTurn: (() => boolean) | undefined;
}

export class Relay {
  /** The number of routed frames that were dropped because `onRouted` was not set. */
  unrouted = 0;
  readonly #owner: RelayOwner;
  readonly #links: Links;

  constructor(owner: RelayOwner, links: Links) {
    this.#owner = owner;
    this.#links = links;
  }

  /** Handles the frames in the mailbox. Returns true if it must be called again immediately. */
  turn(): boolean {
    const owner = this.#owner;
    const { mailbox, messenger } = owner;
    const hasMore = owner.onTurn?.() ?? false;
    const frames = mailbox.drain((frame) => {
      if (frame.destination !== supervisorId) this.#route(frame);
      else if (!messenger.accept(frame)) messenger.countUnhandled();
    });
    mailbox.release();
    // Routed frames that were just received may need another `onTurn`.
    return hasMore || (frames > 0 && owner.onTurn !== undefined);
  }

  #route(frame: Frame): void {
    if (this.#owner.onRouted) {
      this.#owner.onRouted(frame);
      return;
    }
    this.unrouted += 1;
    const memory = this.#links.memory(frame.source, frame.destination);
    memory?.settle(frame.bytes, frame.start - envelopeBytes);
  }
}
