/** One connection to the gateway: its frames in both directions, and the back-pressure on it. */

import { packError } from '../../base/errors.js';
import type { Connection } from '../../base/system/system.js';
import { type FrameHead, FrameReader, FrameWriter } from '../socket/frames.js';
import { addNotice, type GatewayNotice, noticeBytesMax } from '../socket/notices.js';
import type { GatewayBounds } from './bounds.js';

export interface ConnectionOwner {
  readonly bounds: GatewayBounds;
  /**
   * Handles the frame at which the reader stands. False if it has to wait. What it throws ends the
   * connection.
   */
  readonly onFrame: (connection: ClientConnection, frame: FrameReader) => boolean;
  /** It has read all that it can for now. */
  readonly onRead: () => void;
  /** It has frames for the next `flush`. */
  readonly onOutput: (connection: ClientConnection) => void;
  readonly onClose: (connection: ClientConnection) => void;
}

export class ClientConnection {
  /** No other connection of this gateway has had it. */
  readonly number: number;
  /** The name of its leases, once it was welcomed. */
  owner: string | undefined;
  /** Its reads at nodes that have no answer yet. */
  reads = 0;
  /** Whether a node may have watches of it. */
  hasWatches = false;
  /** Since when no frame of it has found room at a node. */
  blockedSinceMs: number | undefined;
  readonly reader: FrameReader = new FrameReader(noticeBytesMax);
  /** Its calls that have no result yet, by their ids. */
  readonly calls: Map<number, AbortController> = new Map();
  isClosed = false;
  readonly #socket: Connection;
  readonly #gateway: ConnectionOwner;
  readonly #writer: FrameWriter;
  #isPaused = false;
  #closing: AbortController | undefined;

  constructor(socket: Connection, number: number, gateway: ConnectionOwner) {
    this.number = number;
    this.#socket = socket;
    this.#gateway = gateway;
    this.#writer = new FrameWriter(socket, () => this.#isPaused && this.read());
    socket.on('data', (chunk: Buffer) => {
      this.reader.push(chunk);
      this.read();
    });
    socket.on('error', () => this.close()).on('close', () => this.close());
  }

  /** Aborts when it closes. */
  get closed(): AbortSignal {
    this.#closing ??= new AbortController();
    return this.#closing.signal;
  }

  /** The memory that it holds. */
  get bufferedBytes(): number {
    return this.reader.unreadBytes + this.#writer.unsentBytes;
  }

  /** Hands out the frames that have come, until one has to wait. */
  read(): void {
    const { reader } = this;
    const { unsentBytesWanted } = this.#gateway.bounds;
    let mustWait = false;
    try {
      while (!this.isClosed && reader.peek()) {
        if (this.#writer.unsentBytes > unsentBytesWanted) this.flush();
        mustWait =
          this.#writer.unsentBytes > unsentBytesWanted || !this.#gateway.onFrame(this, reader);
        if (mustWait) break;
        reader.skip();
      }
    } catch (error) {
      this.refuse(error);
    }
    if (mustWait && !this.#isPaused) this.#socket.pause();
    if (!mustWait && this.#isPaused) this.#socket.resume();
    this.#isPaused = mustWait;
    this.#gateway.onRead();
  }

  send(head: FrameHead, body: Uint8Array): void {
    if (this.isClosed) return;
    this.#writer.add(head, body);
    this.#gateway.onOutput(this);
  }

  tell(notice: GatewayNotice): void {
    if (this.isClosed) return;
    addNotice(this.#writer, notice);
    this.#gateway.onOutput(this);
  }

  flush(): void {
    this.#writer.flush();
  }

  /** Says why, if the client still reads, and closes. */
  refuse(error: unknown): void {
    const { stack: _, ...record } = packError(error);
    this.tell({ kind: 'refused', error: record });
    this.flush();
    this.close();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#socket.destroy();
    for (const call of this.calls.values()) call.abort();
    this.#closing?.abort();
    this.#gateway.onClose(this);
  }
}
