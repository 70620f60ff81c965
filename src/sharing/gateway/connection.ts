/**
 * The gateway's end of a socket connection from a client in another process. The gateway is the
 * actor that relays such clients' requests to the Raft nodes. `ClientConnection` parses incoming
 * frames and passes them to the gateway, and buffers outgoing frames until `flush`. A frame is
 * either binary traffic with a node, or a _notice_, a JSON message to or from the gateway itself.
 *
 * For backpressure, it pauses the socket while the gateway cannot accept the next frame, or while
 * the client has too many unsent responses.
 */

import { packError } from '../../base/errors.ts';
import type { Connection } from '../../base/system/system.ts';
import { type FrameHead, FrameReader, FrameWriter } from '../socket/frames.ts';
import { addNotice, type GatewayNotice, noticeBytesMax } from '../socket/notices.ts';
import type { GatewayLimits } from './bounds.ts';

/** The gateway, as a connection sees it. */
export interface ConnectionOwner {
  readonly bounds: GatewayLimits;
  /**
   * Handles the reader's current frame. Returns false if the frame must wait and be offered again.
   * Throwing closes the connection.
   */
  readonly onFrame: (connection: ClientConnection, frame: FrameReader) => boolean;
  /** Called when a connection has read all that it can for now. */
  readonly onRead: () => void;
  /** Called when a connection has frames for the next `flush`. */
  readonly onOutput: (connection: ClientConnection) => void;
  readonly onClose: (connection: ClientConnection) => void;
}

export class ClientConnection {
  /** Identifies the connection. The gateway never reuses a number. */
  readonly number: number;
  /** The name under which the client owns its leases and locks. Set by the handshake. */
  owner: string | undefined;
  /** The number of this connection's reads that are in flight to the nodes. */
  reads = 0;
  /** Whether any node may have watches from this connection. */
  hasWatches = false;
  /** When a frame was first blocked by a lack of capacity. Cleared when a frame is relayed. */
  blockedSinceMs: number | undefined;
  readonly reader: FrameReader = new FrameReader(noticeBytesMax);
  /** The pending calls to the gateway itself, by id. */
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

  /** A signal that is aborted when the connection closes. */
  get closed(): AbortSignal {
    this.#closing ??= new AbortController();
    return this.#closing.signal;
  }

  /** The bytes buffered in both directions. */
  get bufferedBytes(): number {
    return this.reader.unreadBytes + this.#writer.unsentBytes;
  }

  /**
   * Passes the received frames to the gateway until one must wait, and pauses or resumes the socket
   * accordingly.
   */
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
      this.reject(error);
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

  sendNotice(notice: GatewayNotice): void {
    if (this.isClosed) return;
    addNotice(this.#writer, notice);
    this.#gateway.onOutput(this);
  }

  flush(): void {
    this.#writer.flush();
  }

  /** Sends the client an error, on a best-effort basis, and closes the connection. */
  reject(error: unknown): void {
    const { stack: _, ...record } = packError(error);
    this.sendNotice({ kind: 'refused', error: record });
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
