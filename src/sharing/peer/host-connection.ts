/**
 * A client's socket connection to the host, the process that runs a shared store's nodes. The
 * server at the other end is called the gateway. `open` connects, and `handshake` checks that the
 * two sides are compatible. After that, the connection carries frames to and from the nodes, and
 * notices (JSON messages) to and from the gateway itself. Incoming frames are buffered until
 * `drain`.
 */

import { isRaftError, unpackError } from '../../base/errors.ts';
import type { Connection } from '../../base/system/system.ts';
import { type FrameHead, FrameReader, FrameWriter } from '../socket/frames.ts';
import {
  addNotice,
  type ClientNotice,
  checkAgreement,
  explainRefusal,
  type GatewayNotice,
  type Hello,
  noticeKind,
  protocolError,
  readNotice,
  type Welcome,
} from '../socket/notices.ts';
import { hostName, type SocketFolder } from '../socket/socket-folder.ts';

/**
 * The size limit of an incoming frame. The largest are a response with an 8 MiB value after 1 MiB
 * of other values, and the result of a gateway call.
 */
const bodyBytesMax = 2 ** 25;

/**
 * The socket read buffer. Each chunk is copied out immediately, so all connections in a thread
 * share it.
 */
let chunk: Buffer | undefined;

export class HostConnection {
  /**
   * Resolves when the connection has closed. The value is the gateway's rejection or a protocol
   * error, if there was one.
   */
  readonly closed: Promise<Error | undefined>;
  /** Called when data has arrived, and when the socket can accept writes again. */
  onActivity: () => void = () => {};
  readonly #socket: Connection;
  readonly #reader: FrameReader;
  readonly #writer: FrameWriter;
  #rejection: Error | undefined;
  #isWelcomed = false;

  private constructor(socket: Connection, reader: FrameReader) {
    this.#socket = socket;
    this.#reader = reader;
    this.#writer = new FrameWriter(socket, () => this.onActivity());
    this.closed = new Promise((resolve) => socket.once('close', () => resolve(this.#rejection)));
  }

  /** Connects to the gateway's socket. Rejects with the system error if nothing is listening. */
  static async open(folder: SocketFolder): Promise<HostConnection> {
    chunk ??= Buffer.allocUnsafeSlow(2 ** 16);
    const buffer = chunk;
    const reader = new FrameReader(bodyBytesMax);
    let connection: HostConnection | undefined;
    const callback = (byteLength: number): boolean => {
      reader.push(buffer, byteLength);
      connection?.onActivity();
      return true;
    };
    connection = new HostConnection(await folder.connect(hostName, { buffer, callback }), reader);
    return connection;
  }

  /** The number of bytes waiting to be sent to the gateway. */
  get unsentBytes(): number {
    return this.#writer.unsentBytes;
  }

  /**
   * Performs the handshake. Resolves to the gateway's welcome, or to `undefined` if the connection
   * closes first. Rejects if either side rejects the other. Frames that follow the welcome are kept
   * for `drain`.
   */
  async handshake(hello: Hello): Promise<Welcome | undefined> {
    const welcomed = new Promise<Welcome>((resolve) => {
      this.onActivity = () =>
        this.#guarded(() => {
          if (!this.#reader.peek()) return;
          const isNotice = this.#reader.kind === noticeKind;
          const notice = isNotice ? readNotice<GatewayNotice>(this.#reader) : undefined;
          if (notice?.kind === 'refused') throw explainRefusal(unpackError(notice.error), hello);
          if (notice?.kind !== 'welcome')
            throw protocolError('an unexpected response to the handshake');
          checkAgreement(notice, hello);
          this.#reader.skip();
          this.#isWelcomed = true;
          this.onActivity = () => {};
          resolve(notice);
        });
    });
    this.sendNotice(hello);
    const response = await Promise.race([welcomed, this.closed]);
    if (response instanceof Error) throw response;
    return response;
  }

  /**
   * Passes all complete frames and notices received so far to the callbacks, and returns their
   * number.
   */
  drain(onFrame: (frame: FrameReader) => void, onNotice: (notice: GatewayNotice) => void): number {
    const reader = this.#reader;
    let count = 0;
    this.#guarded(() => {
      for (; reader.peek(); reader.skip()) {
        count += 1;
        if (reader.kind === noticeKind) onNotice(this.#notice());
        else onFrame(reader);
      }
    });
    return count;
  }

  /** Sends a frame immediately, because the thread may block before the end of the current tick. */
  send(head: FrameHead, body: Uint8Array): void {
    this.#writer.add(head, body);
    this.#writer.flush();
  }

  sendNotice(notice: ClientNotice): void {
    addNotice(this.#writer, notice);
    this.#writer.flush();
  }

  ref(): void {
    this.#socket.ref?.();
  }

  unref(): void {
    this.#socket.unref?.();
  }

  close(): void {
    this.#socket.destroy();
  }

  #notice(): GatewayNotice {
    const notice = readNotice<GatewayNotice>(this.#reader);
    if (notice.kind === 'refused') throw unpackError(notice.error);
    return notice;
  }

  #guarded(read: () => void): void {
    if (this.#rejection !== undefined) return;
    try {
      read();
    } catch (error) {
      const isTooLong = isRaftError(error, 'RAFT_VALUE_TOO_LARGE') && !this.#isWelcomed;
      this.#rejection = isTooLong
        ? protocolError('a malformed response to the handshake')
        : (error as Error);
      this.close();
    }
  }
}
