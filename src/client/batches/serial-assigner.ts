/**
 * Gives the store client's write batches (groups of calls sent as one request) their serial
 * numbers, by which the nodes recognize retries. `Sender` asks for them before it first sends a
 * batch.
 *
 * The numbers come from the session (`ClientSession`) of the batch's _route_, which leads to the
 * leader or to one specific node. `SerialAssigner` registers that session with the nodes when it is
 * first needed, and enforces the two limits that apply across all sessions: on the registrations
 * that are in flight, and on the size of the responses to `move` operations.
 */

import { type Batch, batchOfOne, type ClientRoute } from './batch.ts';
import { deliveryOf, type SenderParts, type SenderReport } from './sender-parts.ts';
import { reportSerial } from './serial-watch.ts';
import type { Transmitter } from './transmitter.ts';

export class SerialAssigner {
  /**
   * Routes that are waiting to register a session because `registrationsMax` was reached, oldest
   * first.
   */
  readonly unregistered: Set<ClientRoute> = new Set();
  readonly #parts: SenderParts;
  readonly #transmitter: Transmitter;
  readonly #reports: SenderReport[];
  /** The number of registrations that are not settled. */
  #registrations = 0;
  /**
   * The maximum total size of the pending `move` responses that the nodes cannot defer. Where they
   * can, the nodes enforce a limit themselves, by making the client resend batches later.
   */
  #movedBytes = 0;

  constructor(parts: SenderParts, transmitter: Transmitter, reports: SenderReport[]) {
    this.#parts = parts;
    this.#transmitter = transmitter;
    this.#reports = reports;
  }

  /**
   * Whether a named session (one whose serial numbers the application chooses) must wait for
   * another registration to finish before its own starts.
   */
  get isAtRegistrationLimit(): boolean {
    return this.#registrations >= this.#parts.bounds.registrationsMax;
  }

  /**
   * Assigns serial numbers to a write batch. Returns false while the batch must wait for its
   * session, or for space in the window.
   */
  assign(route: ClientRoute, batch: Batch, nowMs: number): boolean {
    const { session } = route;
    if (session.clientId === 0) {
      if (session.registration === undefined) this.#register(route, batch, nowMs);
      return false;
    }
    for (const one of session.takeDoubts()) this.#reports.push({ kind: 'in-doubt', batch: one });
    if (route.expired?.lastOpen() || !session.admits(batch.commands)) return false;
    const delivery = deliveryOf(batch);
    if (batch.movedBytesMax > delivery.movedBytesMax && !session.mayDefer) {
      const wanted = this.#movedBytes + batch.movedBytesMax;
      if (this.#movedBytes > 0 && wanted > this.#parts.bounds.movedBytesMax) return false;
      this.#movedBytes = wanted;
      delivery.movedBytesMax = batch.movedBytesMax;
    }
    route.expired = undefined;
    delivery.session = session;
    delivery.firstSerial = session.assignSerials(batch);
    const { signal } = batch.options;
    if (signal)
      reportSerial(signal, { clientId: session.clientId, firstSerial: delivery.firstSerial });
    return true;
  }

  /** Releases a settled batch's share of the limits, and unlinks its finished predecessors. */
  forget(batch: Batch): void {
    this.#movedBytes -= batch.delivery.movedBytesMax;
    batch.delivery.session?.predecessorOf(batch);
    if (batch.registers === undefined) return;
    batch.registers.registration = undefined;
    this.#registrations -= 1;
  }

  /**
   * Registers the route's session on behalf of its first write, `waiting`. The registration gets
   * that write's whole timeout, not what is left of it: in a backlog the first write is always about
   * to time out, so no registration would last until its response.
   */
  #register(route: ClientRoute, waiting: Batch, nowMs: number): void {
    const { name } = route.session;
    if (name !== '' && this.isAtRegistrationLimit) {
      this.unregistered.add(route);
      return;
    }
    this.#registrations += 1;
    const options = { ...waiting.options, signal: undefined };
    const command = route.session.registrationFor(this.#parts.owner);
    const batch = batchOfOne(options, nowMs + options.timeoutMs, command);
    batch.registers = route.session;
    route.session.registration = batch;
    this.#reports.push({ kind: 'registering', batch });
    batch.state = 'queued';
    if (!this.#transmitter.attempt(batch, nowMs)) route.writes.repeats.push(batch);
  }
}
