/** The server of the live page. `recording/live.ts` says what it serves. */
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { RaftError } from '../../base/errors.js';
import type { OrderResult } from '../recording/live.js';
import type { Viewer } from './broadcaster.js';
import { type Denial, Gate } from './gate.js';

/** Only programs on this machine reach it. */
const host = '127.0.0.1';
/** An order is short. Only a value that somebody types into the console could be long. */
const bodyBytesMax = 2 ** 16;
/** Bytes that wait for a reader who is too slow. It is sent away, and gets all anew. */
const backlogBytesMax = 2 ** 25;
const connectionsMax = 100;
const requestMsMax = 10_000;

export interface ServerParts {
  readonly port: number;
  readonly html: string;
  /** Hands out the recording until disposed. */
  readonly show: (viewer: Viewer) => Disposable;
  readonly carryOut: (order: unknown) => Promise<OrderResult>;
  readonly answer: (question: unknown) => Promise<unknown>;
}

export class PageServer implements AsyncDisposable {
  readonly url: string;
  readonly #parts: ServerParts;
  readonly #server: Server;
  readonly #gate: Gate;
  readonly #headers: Readonly<Record<string, string>>;

  /** Rejects with `RAFT_INVALID_OPTION` if the port cannot be used. */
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
    this.#gate = new Gate(port);
    this.#headers = headersFor(parts.html);
    this.url = `http://${host}:${port}/?token=${this.#gate.token}`;
    server.on('request', (request, response) => {
      // The browser has gone meanwhile, or the cluster has. The program must not notice.
      this.#answer(request, response).catch(() => response.destroy());
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = '', query] = (request.url ?? '').split('?', 2);
    const refusal =
      this.#gate.refuse(request, new URLSearchParams(query)) ?? refuseRoute(request, path);
    if (refusal !== undefined) {
      this.#end(response, refusal, 'text/plain');
    } else if (path === '/') {
      this.#end(response, { status: 200, text: this.#parts.html }, 'text/html');
    } else if (path === '/events' || path === '/film') {
      this.#stream(response);
    } else {
      await this.#post(request, response, this.#parts[path === '/store' ? 'answer' : 'carryOut']);
    }
  }

  #end(response: ServerResponse, { status, text }: Denial, type: string): void {
    // What is left of a body that was refused is not read.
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
      const text = `Refused: an order has at most ${bodyBytesMax} bytes.\n`;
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
  // What earlier releases call /events.
  ['/film', 'GET'],
  ['/order', 'POST'],
  ['/store', 'POST'],
]);

function refuseRoute({ method }: IncomingMessage, path: string): Denial | undefined {
  const expected = methods.get(path);
  if (expected === undefined) return { status: 404, text: 'There is nothing here.\n' };
  if (method === expected) return undefined;
  return { status: 405, text: `Refused: only ${expected} works here.\n` };
}

/** `undefined`: it is too long. Rejects if the connection ends before the body. */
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
 * The browser runs only the script of this page, and lets it talk to this server only. So nothing
 * that a key or a value contains can become code, or leave the machine.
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
    // The address has the token.
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  };
}

function unusable(port: number, cause: NodeJS.ErrnoException): RaftError {
  const why = cause.code === 'EADDRINUSE' ? 'is in use' : `cannot be used (${cause.code})`;
  const message = `port ${port} ${why}; expected a free port, or 0 for any`;
  return new RaftError('RAFT_INVALID_OPTION', message, { cause, details: { option: 'port' } });
}

/** Rejects as `PageServer.open` would, if the port cannot be used now. */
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
