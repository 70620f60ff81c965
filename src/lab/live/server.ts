/**
 * The dashboard's HTTP server. It listens on 127.0.0.1, authenticates each request
 * (`request-guard.ts`), and passes it to the callbacks in `ServerParts`:
 *
 *     GET  /         the page
 *     GET  /events   the cluster's recording, as server-sent events
 *     POST /order    a command, such as injecting a fault
 *     POST /store    a query about the store's data
 *
 * `recording/live.ts` defines the payloads. The server may run inside the user's application, so it
 * limits connections, body sizes and backlog, and a failed request only closes its connection.
 */
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { RaftError } from '../../base/errors.ts';
import type { OrderResult } from '../recording/live.ts';
import type { Viewer } from './broadcaster.ts';
import { type Denial, RequestGuard } from './request-guard.ts';

/** The loopback address, so that only processes on this machine can connect. */
const host = '127.0.0.1';
/**
 * The size limit of a request body. Commands are short, except for a value typed into the console.
 */
const bodyBytesMax = 2 ** 16;
/**
 * The limit on unsent bytes for a slow event-stream reader. Beyond it, the reader is disconnected,
 * and receives the recording from the start when it reconnects.
 */
const backlogBytesMax = 2 ** 25;
const connectionsMax = 100;
const requestMsMax = 10_000;

export interface ServerParts {
  readonly port: number;
  readonly html: string;
  /** Subscribes a viewer to the recording until the returned handle is disposed. */
  readonly show: (viewer: Viewer) => Disposable;
  /** Executes a command posted to `/order`. */
  readonly carryOut: (order: unknown) => Promise<OrderResult>;
  /** Responds to a query posted to `/store`. */
  readonly respond: (question: unknown) => Promise<unknown>;
}

export class PageServer implements AsyncDisposable {
  readonly url: string;
  readonly #parts: ServerParts;
  readonly #server: Server;
  readonly #guard: RequestGuard;
  readonly #headers: Readonly<Record<string, string>>;

  /** Starts listening. Rejects with `RAFT_INVALID_OPTION` if the port cannot be used. */
  static async open(parts: ServerParts): Promise<PageServer> {
    const server = createServer({ requestTimeout: requestMsMax, headersTimeout: requestMsMax });
    server.maxConnections = connectionsMax;
    await listen(server, parts.port);
    return new PageServer(parts, server);
  }

  private constructor(parts: ServerParts, server: Server) {
    const { port } = server.address() as AddressInfo;
    this.#parts = parts;
    this.#server = server;
    this.#guard = new RequestGuard(port);
    this.#headers = headersFor(parts.html);
    this.url = `http://${host}:${port}/?token=${this.#guard.token}`;
    server.on('request', (request, response) => {
      // The browser disconnected or the cluster closed. Neither may affect the application.
      this.#handleRequest(request, response).catch(() => response.destroy());
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = '', query] = (request.url ?? '').split('?', 2);
    const rejection =
      this.#guard.check(request, new URLSearchParams(query)) ?? checkRoute(request, path);
    if (rejection !== undefined) {
      this.#end(response, rejection, 'text/plain');
    } else if (path === '/') {
      this.#end(response, { status: 200, text: this.#parts.html }, 'text/html');
    } else if (path === '/events') {
      this.#stream(response);
    } else {
      await this.#post(request, response, this.#parts[path === '/store' ? 'respond' : 'carryOut']);
    }
  }

  #end(response: ServerResponse, { status, text }: Denial, type: string): void {
    // Close the connection, because the rest of an oversized body is left unread.
    if (status === 413) response.setHeader('connection', 'close');
    response.writeHead(status, { ...this.#headers, 'content-type': `${type}; charset=utf-8` });
    response.end(text);
  }

  #stream(response: ServerResponse): void {
    response.writeHead(200, { ...this.#headers, 'content-type': 'text/event-stream' });
    response.flushHeaders();
    const showing = this.#parts.show((events) => {
      response.write(`data: ${JSON.stringify(events)}\n\n`);
      if (response.writableLength > backlogBytesMax) response.destroy();
    });
    response.once('close', () => showing[Symbol.dispose]());
  }

  async #post(
    request: IncomingMessage,
    response: ServerResponse,
    handle: (json: unknown) => Promise<unknown>,
  ): Promise<void> {
    const body = await readBody(request);
    if (body === undefined) {
      const text = `The request body exceeds the limit of ${bodyBytesMax} bytes.\n`;
      this.#end(response, { status: 413, text }, 'text/plain');
      return;
    }
    const result = await handle(parse(body));
    if (response.destroyed) return;
    this.#end(response, { status: 200, text: JSON.stringify(result) }, 'application/json');
  }
}

const methods = new Map([
  ['/', 'GET'],
  ['/events', 'GET'],
  ['/order', 'POST'],
  ['/store', 'POST'],
]);

function checkRoute({ method }: IncomingMessage, path: string): Denial | undefined {
  const expected = methods.get(path);
  if (expected === undefined) return { status: 404, text: 'Not found.\n' };
  if (method === expected) return undefined;
  return { status: 405, text: `This path only accepts ${expected} requests.\n` };
}

/**
 * Reads the request body, or resolves to `undefined` if it is too large. Rejects if the connection
 * closes before the body is complete.
 */
async function readBody(request: IncomingMessage): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let byteLength = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    byteLength += chunk.length;
    if (byteLength > bodyBytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}

function parse(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch {
    return undefined;
  }
}

/**
 * Builds the security headers. The content security policy allows only the page's own script and
 * style, identified by hash, and connections only to this server. The contents of a key or value
 * therefore cannot run as code or leave the machine.
 */
function headersFor(html: string): Readonly<Record<string, string>> {
  const hashes = (element: string): string => {
    const found = html.matchAll(new RegExp(`<${element}>(.*?)</${element}>`, 'gs'));
    const list = Array.from(found, ([, text = '']) => {
      return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
    });
    return list.join(' ') || "'none'";
  };
  const policy = [
    "default-src 'none'",
    `script-src ${hashes('script')}`,
    `style-src ${hashes('style')}`,
    "connect-src 'self'",
    'img-src data: blob:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  return {
    'content-security-policy': policy.join('; '),
    'cache-control': 'no-store',
    'cross-origin-opener-policy': 'same-origin',
    'cross-origin-resource-policy': 'same-origin',
    // The URL contains the secret token.
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  };
}

function unusable(port: number, cause: NodeJS.ErrnoException): RaftError {
  const why = cause.code === 'EADDRINUSE' ? 'is already in use' : `cannot be used (${cause.code})`;
  const message = `Port ${port} ${why}. Choose another port, or use 0 to pick a free one.`;
  return new RaftError('RAFT_INVALID_OPTION', message, { cause, details: { option: 'port' } });
}

/** Tests whether a port is available now, and rejects as `PageServer.open` would if it is not. */
export async function checkPort(port: number): Promise<void> {
  const server = createServer();
  await listen(server, port);
  await new Promise((resolve) => server.close(resolve).closeAllConnections());
}

function listen(server: Server, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => reject(unusable(port, cause)));
    server.listen({ host, port }, resolve);
  });
}
