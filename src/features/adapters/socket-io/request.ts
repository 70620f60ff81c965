/**
 * Tracks a request from one socket.io server to all the others, such as `fetchSockets` or a
 * broadcast with acknowledgements, until every response has arrived.
 *
 * The requesting server reads its own request back from the store like any other message, and
 * therefore before any response. The servers that had joined by then are exactly those that must
 * respond (`start`). The request stops waiting for a server that leaves.
 */

import { RaftError } from '../../../base/errors.ts';
import { MessageType } from './base.ts';
import type { MessageFields, MessageHeader } from './messages.ts';

export interface RequestHandler {
  /** Called with each server's response. */
  onResponse(fields: MessageFields): void;
  /** Called when a client of another server acknowledges a broadcast. */
  onAck?(ackValue: unknown): void;
  /** Called when all servers have responded. Client acknowledgements may still follow. */
  onComplete(): void;
  onFailure(error: unknown): void;
}

export class Request {
  readonly #handler: RequestHandler;
  /** The servers that have not responded yet. `undefined` until the request has been read back. */
  #missing: Set<string> | undefined;
  /** The number of client acknowledgements that each server has yet to forward. */
  readonly #acks = new Map<string, number>();
  #responses = 0;

  constructor(handler: RequestHandler) {
    this.#handler = handler;
  }

  /** Whether all responses and acknowledgements have arrived. */
  get isDone(): boolean {
    return this.#missing?.size === 0 && this.#acks.size === 0;
  }

  start(servers: Iterable<string>): void {
    this.#missing = new Set(servers);
    if (this.#missing.size === 0) this.#handler.onComplete();
  }

  handleResponse(from: string, head: MessageHeader, fields: MessageFields): void {
    if (head.type === MessageType.BROADCAST_ACK) {
      const acks = this.#acks.get(from);
      if (acks === undefined) return;
      this.#expectAcks(from, acks - 1);
      this.#handler.onAck?.(fields.packet);
    } else if (this.#missing?.has(from)) {
      this.#responses += 1;
      this.#expectAcks(from, fields.clientCount ?? 0);
      if (!head.isAbsent) this.#handler.onResponse(fields);
      this.#stopWaitingFor(from);
    }
  }

  /** Stops waiting for a server that has left. */
  handleServerLeft(id: string): void {
    this.#acks.delete(id);
    this.#stopWaitingFor(id);
  }

  fail(error: unknown): void {
    this.#handler.onFailure(error);
  }

  /**
   * Fails the request with `RAFT_TIMEOUT`. The message starts like that of socket.io's own
   * adapters, because applications match on it.
   */
  timeOut(): void {
    const [received, missing] = [this.#responses, this.#missing?.size];
    const found =
      missing === undefined
        ? 'the store did not deliver the request to the other servers in time'
        : `only ${received} responses received out of ${received + missing}`;
    const details = { outcome: 'unknown' } as const;
    this.fail(new RaftError('RAFT_TIMEOUT', `timeout reached: ${found}`, { details }));
  }

  #stopWaitingFor(id: string): void {
    if (this.#missing?.delete(id) && this.#missing.size === 0) this.#handler.onComplete();
  }

  #expectAcks(id: string, count: number): void {
    if (count > 0) this.#acks.set(id, count);
    else this.#acks.delete(id);
  }
}
