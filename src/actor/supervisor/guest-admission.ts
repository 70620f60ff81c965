/**
 * Admits a _guest_: an actor that runs in a thread that the supervisor did not start, such as a
 * worker of the application. The supervisor gives the guest an actor id, connects it to the actors
 * that it may talk to (its peers), and sends it its startup data. From then on, `guests.ts` tracks
 * the guest. The guest's side of the protocol is in `../guest.ts`.
 */
import type { MessagePort } from 'node:worker_threads';
import { packError } from '../../base/errors.ts';
import type { RingOptions } from '../mailbox/link.ts';
import { type ActorId, type Space, supervisorId } from '../space.ts';
import type { Guests } from './guests.ts';
import type { Topology } from './topology.ts';

/**
 * Minimal rings for the links between a guest and a supervisor that has a separate router. Such a
 * guest sends the supervisor nothing, so this saves address space.
 */
const unusedRings: RingOptions = { controlBytes: 1024, bulkBytes: 1024 };

/** The properties of `Supervisor` through which its owner customizes the admission of guests. */
interface GuestHooks {
  readonly checkGuestName?: ((name: string) => void) | undefined;
  readonly peersOfGuests?: (() => readonly ActorId[]) | undefined;
  readonly onGuest: ((actor: ActorId, name?: string) => void) | undefined;
  readonly guestData: unknown;
  readonly guestDataOf?: ((actor: ActorId) => { readonly port: MessagePort }) | undefined;
}

/** What `GuestAdmission` needs from its supervisor. */
interface AdmissionSetup {
  readonly hooks: GuestHooks;
  readonly space: Space;
  readonly topology: Topology;
  readonly guests: Guests;
  /** Throws if the supervisor is being disposed. */
  readonly assertOpen: () => void;
}

export class GuestAdmission {
  readonly #setup: AdmissionSetup;

  constructor(setup: AdmissionSetup) {
    this.#setup = setup;
  }

  /** Handles a guest's request to join. Responds with the guest's record, or with an error. */
  admit(control: MessagePort, peers: readonly ActorId[], name?: string): void {
    const { hooks, space, topology, guests, assertOpen } = this.#setup;
    try {
      if (name !== undefined) hooks.checkGuestName?.(name);
      assertOpen();
      const actor = topology.allocate(topology.ids.router === supervisorId ? {} : unusedRings);
      // Publish the incarnation before connecting, because the peers read it as soon as they
      // connect.
      space.setIncarnation(actor, topology.ids.incarnationsOf(actor) + 1);
      for (const peer of hooks.peersOfGuests?.() ?? peers) {
        // If a peer has left since the port was opened, this guest may have been given its id.
        if (peer !== actor && topology.isAllocated(peer)) void topology.connect(actor, peer);
      }
      const record = topology.recordOf(actor);
      hooks.onGuest?.(actor, name);
      const own = hooks.guestDataOf?.(actor);
      control.postMessage({ ...record, data: own ?? hooks.guestData }, own ? [own.port] : []);
      guests.add(control, record);
    } catch (error) {
      control.postMessage(packError(error));
      control.close();
    }
  }
}
