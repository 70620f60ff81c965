/** The thread that holds the connections of a store while the store's own has fake timers. */
import { parentPort } from 'node:worker_threads';
import { Dialer } from '../connection/dialer.js';
import { type GrpcPackage, loadGrpc } from '../connection/grpc.js';
import type { GrpcStream, LocalLine } from './line.js';
import { bufferOf, type LineFailure, type LineNews, type LineOrder } from './protocol.js';

/** Serves the parent thread, until that ends this one. */
export async function serveLines(): Promise<void> {
  const server = new LineServer(await loadGrpc(), (news) => parentPort?.postMessage(news));
  parentPort?.on('message', (order: LineOrder) => server.obey(order));
}

class LineServer {
  readonly #grpc: GrpcPackage;
  readonly #tell: (news: LineNews) => void;
  readonly #lines = new Map<number, LocalLine>();
  readonly #requests = new Map<number, Partial<GrpcStream>>();

  constructor(grpc: GrpcPackage, tell: (news: LineNews) => void) {
    this.#grpc = grpc;
    this.#tell = tell;
  }

  obey(order: LineOrder): void {
    const { id } = order;
    if (order.kind === 'dial') this.#dial(order);
    else if (order.kind === 'request') this.#request(order);
    else if (order.kind === 'write') this.#requests.get(id)?.write?.(bufferOf(order.bytes));
    else if (order.kind !== 'close') this.#requests.get(id)?.[order.kind]?.();
    else {
      this.#lines.get(id)?.close();
      this.#lines.delete(id);
    }
  }

  #dial({ id, target }: Extract<LineOrder, { kind: 'dial' }>): void {
    const { address, credentials: given, httpProxy } = target;
    const entries = Object.entries(given ?? {}).map(([name, pem]) => [name, pem && bufferOf(pem)]);
    const credentials = given && Object.fromEntries(entries);
    this.#lines.set(id, new Dialer(this.#grpc, address, { credentials, httpProxy }).dialHere());
    this.#watchState(id);
  }

  #watchState(id: number): void {
    const channel = this.#tellState(id)?.client.getChannel();
    const state = channel?.getConnectivityState(false) ?? 0;
    channel?.watchConnectivityState(state, Number.POSITIVE_INFINITY, () => this.#watchState(id));
  }

  #tellState(id: number): LocalLine | undefined {
    const line = this.#lines.get(id);
    if (line !== undefined) this.#tell({ kind: 'state', id, isConnected: line.isConnected });
    return line;
  }

  #request(order: Extract<LineOrder, { kind: 'request' }>): void {
    const { id, path, timeoutMs, bytes } = order;
    const line = this.#lines.get(order.line) as LocalLine;
    const metadata = new this.#grpc.Metadata();
    for (const [name, value] of Object.entries(order.headers)) metadata.set(name, value);
    const request = { path, metadata, ...(timeoutMs !== undefined && { timeoutMs }) };
    // A copy, because all of the memory behind a view would be sent.
    const data = (view: Buffer): void =>
      this.#tell({ kind: 'data', id, bytes: new Uint8Array(view) });
    const over = (error?: unknown): void => {
      if (!this.#requests.delete(id)) return;
      this.#tellState(order.line);
      this.#tell({ kind: 'over', id, failure: error ? failureOf(error) : undefined });
    };
    if (bytes === undefined) {
      const stream = line.stream(request);
      stream.on('data', data);
      stream.on('error', over);
      stream.on('end', () => over());
      this.#requests.set(id, stream);
      return;
    }
    const call = line.call(request, bufferOf(bytes), (error, answer) => {
      if (answer) data(answer);
      over(error);
    });
    this.#requests.set(id, call);
  }
}

function failureOf(error: unknown): LineFailure {
  const { message, code, details } = error as LineFailure;
  return { message, code, details };
}
