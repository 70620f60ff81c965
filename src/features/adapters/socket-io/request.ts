/**
 * A request that waits for the responses of all other servers.
 *
 * Its own server reads it from the store as the others do, and so before any response. The servers
 * that have joined by then are exactly those that must respond. The request does not wait for a
 * server that has left.
 */

import { RaftError } from '../../../base/errors.js';
import { MessageType } from './base.js';
import type { Fields, Head } from './messages.js';

export interface RequestHandler {
  /** A server has responded to the request. */
  onResponse(fields: Fields): void;
  /** A client of another server has acknowledged a broadcast. */
  onAck?(answer: unknown): void;
  /** All servers have responded. */
  onComplete(): void;
  onFailure(error: unknown): void;
}

export class Request {
  readonly #handler: RequestHandler;
  /** The servers that have not responded yet. Absent until the request has been read. */
  #missing: Set<string> | undefined;
  /** How many acknowledgements each server has yet to pass on. */
  readonly #acks = new Map<string, number>();
  #responses = 0;

  constructor(handler: RequestHandler) {
    this.#handler = handler;
  }

  /** Nothing more will come. */
  get isDone(): boolean {
    return this.#missing?.size === 0 && this.#acks.size === 0;
  }

  start(servers: Iterable<string>): void {
    this.#missing = new Set(servers);
    if (this.#missing.size === 0) this.#handler.onComplete();
  }

  respond(from: string, head: Head, fields: Fields): void {
    if (head.type === MessageType.BROADCAST_ACK) {
      const acks = this.#acks.get(from);
      if (acks === undefined) return;
      this.#expectAcks(from, acks - 1);
      this.#handler.onAck?.(fields.packet);
    } else if (this.#missing?.has(from)) {
      this.#responses += 1;
      this.#expectAcks(from, fields.clientCount ?? 0);
      if (!head.isAbsent) this.#handler.onResponse(fields);
      this.#stopMissing(from);
    }
  }

  /** A server has left. */
  excuse(id: string): void {
    this.#acks.delete(id);
    this.#stopMissing(id);
  }

  fail(error: unknown): void {
    this.#handler.onFailure(error);
  }

  /** The message begins as that of socket.io's own adapters, because programs look for it. */
  timeOut(): void {
    const [received, missing] = [this.#responses, this.#missing?.size];
    const found =
      missing === undefined
        ? 'the store has not passed the request on'
        : `only ${received} responses received out of ${received + missing}`;
    const details = { outcome: 'unknown' } as const;
    this.fail(new RaftError('RAFT_TIMEOUT', `timeout reached: ${found}`, { details }));
  }

  #stopMissing(id: string): void {
    if (this.#missing?.delete(id) && this.#missing.size === 0) this.#handler.onComplete();
  }

  #expectAcks(id: string, count: number): void {
    if (count > 0) this.#acks.set(id, count);
    else this.#acks.delete(id);
  }
}
