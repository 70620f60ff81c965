/** What stands between a store and etcd: a proxy for gRPC, and a load balancer for TCP. */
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

/** A test, or what stands in for the tests of a file. */
type Owner = { teardown(end: () => void): void } | ExecutionContext;

const ignore = (): void => {};
const grpcHeaders = { ':status': 200, 'content-type': 'application/grpc' };

/** The address of a server that ends with the test. */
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
  /** Such as `Put` or `Status`. */
  readonly method: string;
  readonly headers: IncomingHttpHeaders;
  /** Of the answers that were passed on. */
  answerBytes = 0;
  /** Gets the text of each error that `pass` passes on. */
  refused: (text: string) => void = ignore;
  readonly #stream: ServerHttp2Stream;
  readonly #etcd: ClientHttp2Session;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, etcd: ClientHttp2Session) {
    this.method = headers[':path']?.split('/').at(-1) ?? '';
    this.headers = headers;
    this.#stream = stream.on('error', ignore);
    this.#etcd = etcd;
  }

  /** Passes the request and its answer on. The result stops the answers, as a hung member does. */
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
        this.answerBytes += length;
      });
    });
    stream.on('wantTrailers', () => stream.sendTrailers(trailers));
    stream.on('close', () => upstream.destroy());
    if (request) upstream.end(request);
    else stream.pipe(upstream);
    return { hang: () => upstream.unpipe(stream) };
  }

  /** Shows each message of the request, also of a stream. Call `pass` in the same turn. */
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

  /** Takes the request. The result gives it to etcd, whose answer is dropped. */
  async hold(): Promise<() => Promise<void>> {
    const request = await this.#read();
    return () => this.#deliver(request);
  }

  /** Repeats the request, and passes the second answer on. */
  async passTwice(): Promise<void> {
    const request = await this.#read();
    await this.#deliver(request);
    this.pass(request);
  }

  /** Takes the request. The result passes it on, and its answer too. */
  async delay(): Promise<() => void> {
    const request = await this.#read();
    return () => void this.pass(request);
  }

  /** Changes the answer to a call with one message each way. `change` gets both messages. */
  async rewrite(change: (answer: Buffer, request: Buffer) => Buffer): Promise<void> {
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
    const answer = change(Buffer.concat(parts).subarray(5), request.subarray(5));
    this.answerBytes += answer.length;
    if (!this.#stream.closed) this.answer(answer);
  }

  /** etcd does the request, and the client hears nothing of it. */
  async apply(): Promise<void> {
    await (await this.hold())();
  }

  fail(status: number, message: string): void {
    this.respond({ ...grpcHeaders, 'grpc-status': status, 'grpc-message': encodeURI(message) });
  }

  respond(headers: Readonly<Record<string, string | number>>): void {
    if (!this.#stream.closed) this.#stream.respond(headers, { endStream: true });
  }

  answer(message: Buffer): void {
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

/** A proxy that passes everything on, unless it is told otherwise. */
export class Relay {
  address = '';
  /** Gets the requests that `next` has not asked for. */
  handler: Handler = (exchange) => exchange.pass();
  /** The methods of all requests so far. */
  readonly methods: string[] = [];
  readonly #exchanges: Exchange[] = [];
  readonly #planned: { readonly method: RegExp; readonly handler: Handler }[] = [];

  /** As most proxies, it allows 128 streams on a connection. */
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

  /** Of all answers so far. */
  get answerBytes(): number {
    return this.#exchanges.reduce((sum, { answerBytes }) => sum + answerBytes, 0);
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

/** Leads each new connection to the address that `choose` names. */
export class Balancer {
  address = '';
  choose: () => string;
  readonly #sockets = new Set<Socket>();

  private constructor(choose: () => string) {
    this.choose = choose;
  }

  static async before(t: ExecutionContext, choose: () => string): Promise<Balancer> {
    const balancer = new Balancer(choose);
    const server = createServer({ noDelay: true }, (socket) => {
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

  /** Ends all connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
