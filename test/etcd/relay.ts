/** Provides a gRPC proxy and a TCP load balancer that tests place between a store and etcd. */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect as connectHttp2,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import type { ExecutionContext } from 'ava';

/** A test, or an object that runs teardown functions after all tests of a file. */
type Owner = { teardown(end: () => void): void } | ExecutionContext;

const ignore = (): void => {};
const grpcHeaders = { ':status': 200, 'content-type': 'application/grpc' };

/** Listens on a free port until the test finishes, and returns the address. */
export async function listen(t: Owner, server: Server): Promise<string> {
  const sockets = new Set<Socket>();
  // A client that gives up may reset its connection.
  server.on('connection', (socket) => sockets.add(socket.on('error', ignore)));
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** One request at the proxy. */
export class Exchange {
  /** The gRPC method, such as `Put` or `Status`. */
  readonly method: string;
  readonly headers: IncomingHttpHeaders;
  /** The total size of the responses that were forwarded. */
  responseBytes = 0;
  /** Called with the text of each error that `pass` forwards. */
  refused: (text: string) => void = ignore;
  readonly #stream: ServerHttp2Stream;
  readonly #etcd: ClientHttp2Session;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, etcd: ClientHttp2Session) {
    this.method = headers[':path']?.split('/').at(-1) ?? '';
    this.headers = headers;
    this.#stream = stream.on('error', ignore);
    this.#etcd = etcd;
  }

  /**
   * Forwards the request and its responses. The returned object can stall them, like a hung member.
   */
  pass(request?: Buffer): { readonly hang: () => void } {
    const stream = this.#stream;
    const upstream = this.#etcd.request(this.headers).on('error', ignore);
    let trailers: IncomingHttpHeaders = {};
    upstream.on('trailers', (given) => {
      trailers = given;
    });
    for (const event of ['response', 'trailers']) {
      upstream.on(event, ({ 'grpc-message': text }) => text && this.refused(text));
    }
    upstream.on('response', (headers) => {
      if (stream.closed) return;
      const endStream = 'grpc-status' in headers;
      stream.respond(headers, { endStream, waitForTrailers: !endStream });
      if (!endStream) upstream.pipe(stream);
      upstream.on('data', ({ length }: Buffer) => {
        this.responseBytes += length;
      });
    });
    stream.on('wantTrailers', () => stream.sendTrailers(trailers));
    stream.on('close', () => upstream.destroy());
    if (request) upstream.end(request);
    else stream.pipe(upstream);
    return { hang: () => upstream.unpipe(stream) };
  }

  /**
   * Reports each message of the request or stream. Call `pass` in the same event-loop iteration.
   */
  listen(receive: (message: Buffer) => void): void {
    let rest = Buffer.alloc(0);
    this.#stream.on('data', (part: Buffer) => {
      rest = Buffer.concat([rest, part]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        receive(rest.subarray(5, end));
        rest = rest.subarray(end);
      }
    });
  }

  /** Holds the request. The returned function sends it to etcd and drops the response. */
  async hold(): Promise<() => Promise<void>> {
    const request = await this.#read();
    return () => this.#deliver(request);
  }

  /** Sends the request twice, and forwards the second response. */
  async passTwice(): Promise<void> {
    const request = await this.#read();
    await this.#deliver(request);
    this.pass(request);
  }

  /** Holds the request. The returned function forwards it and its response. */
  async delay(): Promise<() => void> {
    const request = await this.#read();
    return () => void this.pass(request);
  }

  /** Rewrites the response of a unary call. `change` receives both the response and the request. */
  async rewrite(change: (response: Buffer, request: Buffer) => Buffer): Promise<void> {
    const request = await this.#read();
    const upstream = this.#etcd.request(this.headers).on('error', ignore).end(request);
    const parts: Buffer[] = [];
    let status: IncomingHttpHeaders = {};
    for (const event of ['response', 'trailers'])
      upstream.on(event, (headers) => {
        status = { ...status, ...headers };
      });
    upstream.on('data', (part: Buffer) => parts.push(part));
    await new Promise((resolve) => upstream.on('close', resolve));
    if (status['grpc-status'] !== '0') return this.respond({ 'grpc-status': 14, ...status });
    const response = change(Buffer.concat(parts).subarray(5), request.subarray(5));
    this.responseBytes += response.length;
    if (!this.#stream.closed) this.respondWith(response);
  }

  /** Lets etcd apply the request, without responding to the client. */
  async apply(): Promise<void> {
    await (await this.hold())();
  }

  fail(status: number, message: string): void {
    this.respond({ ...grpcHeaders, 'grpc-status': status, 'grpc-message': encodeURI(message) });
  }

  respond(headers: Readonly<Record<string, string | number>>): void {
    if (!this.#stream.closed) this.#stream.respond(headers, { endStream: true });
  }

  respondWith(message: Buffer): void {
    const head = Buffer.alloc(5);
    head.writeUInt32BE(message.length, 1);
    this.#stream.respond(grpcHeaders, { waitForTrailers: true });
    this.#stream.on('wantTrailers', () => this.#stream.sendTrailers({ 'grpc-status': 0 }));
    this.#stream.end(Buffer.concat([head, message]));
  }

  async #read(): Promise<Buffer> {
    const parts: Buffer[] = [];
    this.#stream.on('data', (part: Buffer) => parts.push(part));
    await once(this.#stream, 'end');
    return Buffer.concat(parts);
  }

  async #deliver(request: Buffer): Promise<void> {
    const { 'grpc-timeout': _, ...headers } = this.headers;
    await once(this.#etcd.request(headers).end(request).resume(), 'close');
  }
}

type Handler = (exchange: Exchange) => unknown;

/** A proxy that forwards every request by default. */
export class Relay {
  address = '';
  /** Handles the requests that no call of `next` is waiting for. */
  handler: Handler = (exchange) => exchange.pass();
  /** The methods of all requests so far. */
  readonly methods: string[] = [];
  readonly #exchanges: Exchange[] = [];
  readonly #planned: { readonly method: RegExp; readonly handler: Handler }[] = [];

  /** Starts a proxy that, like most, allows 128 streams per connection. */
  static async before(t: Owner, [target]: readonly string[]): Promise<Relay> {
    const relay = new Relay();
    const etcd = connectHttp2(`http://${target}`).on('error', ignore);
    t.teardown(() => etcd.destroy());
    const server = createHttp2Server({ settings: { maxConcurrentStreams: 128 } });
    server.on('stream', (stream, headers) => relay.#take(new Exchange(stream, headers, etcd)));
    relay.address = await listen(t, server);
    return relay;
  }

  get url(): string {
    return `etcd://${this.address}`;
  }

  /** The total size of all responses so far. */
  get responseBytes(): number {
    return this.#exchanges.reduce((sum, { responseBytes }) => sum + responseBytes, 0);
  }

  /** Handles the next request of a method. Resolves to the result of the handler. */
  next<T>(method: RegExp, handle: (exchange: Exchange) => T | Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      this.#planned.push({ method, handler: (exchange) => resolve(handle(exchange)) });
    });
  }

  #take(exchange: Exchange): void {
    this.methods.push(exchange.method);
    this.#exchanges.push(exchange);
    const at = this.#planned.findIndex(({ method }) => method.test(exchange.method));
    const [planned] = at < 0 ? [] : this.#planned.splice(at, 1);
    (planned ?? this).handler(exchange);
  }
}

/** Routes each new connection to the address that `choose` returns. */
export class Balancer {
  address = '';
  choose: () => string;
  readonly #sockets = new Set<Socket>();
  #isBlackHole = false;

  private constructor(choose: () => string) {
    this.choose = choose;
  }

  static async before(t: ExecutionContext, choose: () => string): Promise<Balancer> {
    const balancer = new Balancer(choose);
    const server = createServer({ noDelay: true }, (socket) => {
      if (balancer.#isBlackHole) return void socket.resume();
      const [host = '', port] = balancer.choose().split(':');
      const upstream = connect({ host, port: Number(port), noDelay: true }).on('error', ignore);
      upstream.on('close', () => socket.destroy());
      socket.on('close', () => upstream.destroy());
      socket.pipe(upstream).pipe(socket);
      balancer.#sockets.add(socket);
    });
    balancer.address = await listen(t, server);
    return balancer;
  }

  get url(): string {
    return `etcd://${this.address}`;
  }

  /**
   * Silently discards the requests of all connections, including those that are opened before the
   * returned function is called. These connections never work again.
   */
  blackHole(): () => void {
    this.#isBlackHole = true;
    for (const socket of this.#sockets) socket.unpipe().resume();
    return () => {
      this.#isBlackHole = false;
    };
  }

  /** Closes all connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
