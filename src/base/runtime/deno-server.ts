/**
 * A Unix socket server for Deno, which implements the subset of `net.Server` that balsa uses.
 *
 * balsa treats a socket that accepts connections as proof that the process behind it is alive.
 * Deno's `node:net` leaks listening sockets to every child process, so such a socket keeps
 * accepting connections after its process has exited. A data directory would then stay locked, and
 * no other process would take over a shared store. Sockets from `Deno.listen` are not inherited, so
 * this server uses that API instead.
 */
import { EventEmitter } from 'node:events';
import { Duplex } from 'node:stream';
import { sleep, systemClock } from '../time/clock.ts';
import type { Refable } from './keep-alive.ts';

interface DenoConnection extends Refable {
  /** Resolves to the number of bytes read, or `null` at the end of the stream. */
  read(into: Uint8Array): Promise<number | null>;
  /** Resolves to the number of bytes written, which may be fewer than given. */
  write(bytes: Uint8Array): Promise<number>;
  close(): void;
}

interface DenoListener extends Refable {
  accept(): Promise<DenoConnection>;
  close(): void;
}

declare const Deno: { listen(options: { transport: 'unix'; path: string }): DenoListener };

const chunkBytes = 2 ** 16;
/** The delay before retrying a failed `accept`, which may be caused by too many open files. */
const retryDelayMs = 100;

export class DenoServer extends EventEmitter implements Refable {
  readonly #onConnection: (connection: Socket) => void;
  #listener: DenoListener | undefined;
  #isRef = true;

  constructor(onConnection: (connection: Socket) => void) {
    super();
    this.#onConnection = onConnection;
  }

  get listening(): boolean {
    return this.#listener !== undefined;
  }

  /** Starts listening synchronously, or emits `error`. */
  listen<Options extends { readonly path: string }>({ path }: Options): void {
    try {
      this.#listener = Deno.listen({ transport: 'unix', path });
    } catch (error) {
      this.emit('error', error);
      return;
    }
    if (!this.#isRef) this.#listener.unref();
    void this.#accept();
  }

  ref(): void {
    this.#isRef = true;
    this.#listener?.ref();
  }

  unref(): void {
    this.#isRef = false;
    this.#listener?.unref();
  }

  close(): void {
    this.#listener?.close();
    this.#listener = undefined;
  }

  async #accept(): Promise<void> {
    while (this.#listener !== undefined) {
      const connection = await this.#listener.accept().catch(() => undefined);
      if (this.#listener === undefined) connection?.close();
      else if (connection === undefined) await sleep(systemClock, retryDelayMs);
      else this.#onConnection(new Socket(connection));
    }
  }
}

class Socket extends Duplex {
  readonly #connection: DenoConnection;
  readonly #chunk = Buffer.allocUnsafeSlow(chunkBytes);

  constructor(connection: DenoConnection) {
    super();
    this.#connection = connection;
    // Close the writing side as well, or writes to a departed peer would wait forever.
    this.once('end', () => this.destroy());
  }

  ref(): this {
    this.#connection.ref();
    return this;
  }

  unref(): this {
    this.#connection.unref();
    return this;
  }

  override _read(): void {
    this.#connection.read(this.#chunk).then(
      (count) => this.push(count === null ? null : Buffer.from(this.#chunk.subarray(0, count))),
      (error: Error) => this.destroy(error),
    );
  }

  override _write(bytes: Buffer, _: unknown, onWritten: (error?: Error) => void): void {
    this.#writeAll(bytes).then(() => onWritten(), onWritten);
  }

  override _destroy(error: Error | null, onDestroyed: (error: Error | null) => void): void {
    this.#connection.close();
    onDestroyed(error);
  }

  async #writeAll(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) at += await this.#connection.write(bytes.subarray(at));
  }
}
