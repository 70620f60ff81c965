/** A connection to the gateway of the process that runs the cluster. */

import { isRaftError, unpackError } from '../../base/errors.js';
import type { Connection } from '../../base/system/system.js';
import { type FrameHead, FrameReader, FrameWriter } from '../socket/frames.js';
import {
  addNotice,
  type ClientNotice,
  checkAgreement,
  type GatewayNotice,
  type Hello,
  noticeKind,
  notUnderstood,
  readNotice,
  type Welcome,
} from '../socket/notices.js';
import { hostName, type SocketFolder } from '../socket/socket-folder.js';

/** The longest answer is a value of 8 MiB behind 1 MiB of others, or the result of a call. */
const bodyBytesMax = 2 ** 25;

/** Each chunk is copied at once, so all connections of a thread can share this. */
let chunk: Buffer | undefined;

export class HostConnection {
  /** Resolves when it has ended: with the refusal of the gateway, if there was one. */
  readonly closed: Promise<Error | undefined>;
  /** Called when frames have come, and when there is room again. */
  onActivity: () => void = () => {};
  readonly #socket: Connection;
  readonly #reader: FrameReader;
  readonly #writer: FrameWriter;
  #refusal: Error | undefined;
  #isWelcomed = false;

  private constructor(socket: Connection, reader: FrameReader) {
    this.#socket = socket;
    this.#reader = reader;
    this.#writer = new FrameWriter(socket, () => this.onActivity());
    this.closed = new Promise((resolve) => socket.once('close', () => resolve(this.#refusal)));
  }

  /** Rejects with the error of the system if nobody listens. */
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

  /** What waits for the gateway. */
  get unsentBytes(): number {
    return this.#writer.unsentBytes;
  }

  /**
   * Resolves to the welcome, or to `undefined` if the connection ends first. Rejects with a
   * refusal, of the gateway or of this side. What follows the welcome waits for `drain`.
   */
  async greet(hello: Hello): Promise<Welcome | undefined> {
    const welcomed = new Promise<Welcome>((resolve) => {
      this.onActivity = () =>
        this.#guarded(() => {
          if (!this.#reader.peek()) return;
          const notice = this.#reader.kind === noticeKind ? this.#notice() : undefined;
          if (notice?.kind !== 'welcome') throw notUnderstood('an answer that is no welcome');
          checkAgreement(notice, hello);
          this.#reader.skip();
          this.#isWelcomed = true;
          this.onActivity = () => {};
          resolve(notice);
        });
    });
    this.tell(hello);
    const answer = await Promise.race([welcomed, this.closed]);
    if (answer instanceof Error) throw answer;
    return answer;
  }

  /** Hands out what has come. Returns the number of frames. */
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

  /** It leaves at once, because the thread may block before its tick ends. */
  send(head: FrameHead, body: Uint8Array): void {
    this.#writer.add(head, body);
    this.#writer.flush();
  }

  tell(notice: ClientNotice): void {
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
    if (this.#refusal !== undefined) return;
    try {
      read();
    } catch (error) {
      const isTooLong = isRaftError(error, 'RAFT_VALUE_TOO_LARGE') && !this.#isWelcomed;
      this.#refusal = isTooLong ? notUnderstood('an answer that is no frame') : (error as Error);
      this.close();
    }
  }
}
