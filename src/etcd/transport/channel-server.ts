/**
 * The worker thread that holds the etcd-backed store's gRPC connections while the application's
 * thread uses fake timers, which would stall grpc-js. It executes the commands that
 * `thread-channel.ts` posts, and posts back responses and connection states. `protocol.ts` defines
 * the messages.
 */
import { parentPort } from 'node:worker_threads';
import { Dialer } from '../connection/dialer.ts';
import { type GrpcPackage, loadGrpc } from '../connection/grpc.ts';
import type { GrpcStream, LocalChannel } from './channel.ts';
import {
  bufferOf,
  type ChannelCommand,
  type ChannelEvent,
  type ChannelFailure,
} from './protocol.ts';

/** Serves the parent thread until the parent terminates this one. */
export async function serveChannels(): Promise<void> {
  const server = new ChannelServer(await loadGrpc(), (event) => parentPort?.postMessage(event));
  parentPort?.on('message', (command: ChannelCommand) => server.execute(command));
}

class ChannelServer {
  readonly #grpc: GrpcPackage;
  readonly #post: (event: ChannelEvent) => void;
  readonly #channels = new Map<number, LocalChannel>();
  readonly #requests = new Map<number, Partial<GrpcStream>>();

  constructor(grpc: GrpcPackage, post: (event: ChannelEvent) => void) {
    this.#grpc = grpc;
    this.#post = post;
  }

  execute(command: ChannelCommand): void {
    const { id } = command;
    if (command.kind === 'dial') this.#dial(command);
    else if (command.kind === 'request') this.#request(command);
    else if (command.kind === 'write') this.#requests.get(id)?.write?.(bufferOf(command.bytes));
    else if (command.kind !== 'close') this.#requests.get(id)?.[command.kind]?.();
    else {
      const channel = this.#channels.get(id);
      // Remove the channel first: `close` calls `#watchState` synchronously, and a closed channel
      // cannot be watched.
      this.#channels.delete(id);
      channel?.close();
    }
  }

  #dial({ id, target }: Extract<ChannelCommand, { kind: 'dial' }>): void {
    const { address, credentials: given } = target;
    const entries = Object.entries(given ?? {}).map(([name, pem]) => [name, pem && bufferOf(pem)]);
    const credentials = given && Object.fromEntries(entries);
    this.#channels.set(
      id,
      new Dialer(this.#grpc, address, { ...target, credentials }).dialInThisThread(),
    );
    this.#watchState(id);
  }

  #watchState(id: number): void {
    const channel = this.#reportState(id)?.client.getChannel();
    const state = channel?.getConnectivityState(false) ?? 0;
    channel?.watchConnectivityState(state, Number.POSITIVE_INFINITY, () => this.#watchState(id));
  }

  #reportState(id: number): LocalChannel | undefined {
    const channel = this.#channels.get(id);
    if (channel !== undefined) this.#post({ kind: 'state', id, isConnected: channel.isConnected });
    return channel;
  }

  #request(command: Extract<ChannelCommand, { kind: 'request' }>): void {
    const { id, path, timeoutMs, bytes } = command;
    const channel = this.#channels.get(command.channel) as LocalChannel;
    const metadata = new this.#grpc.Metadata();
    for (const [name, value] of Object.entries(command.headers)) metadata.set(name, value);
    const request = { path, metadata, ...(timeoutMs !== undefined && { timeoutMs }) };
    // Copy the bytes, because posting a view would clone its entire underlying buffer.
    const data = (view: Buffer): void =>
      this.#post({ kind: 'data', id, bytes: new Uint8Array(view) });
    const over = (error?: unknown): void => {
      if (!this.#requests.delete(id)) return;
      this.#reportState(command.channel);
      this.#post({ kind: 'over', id, failure: error ? failureOf(error) : undefined });
    };
    if (bytes === undefined) {
      const stream = channel.stream(request);
      stream.on('data', data);
      stream.on('error', over);
      stream.on('end', () => over());
      this.#requests.set(id, stream);
      return;
    }
    const call = channel.call(request, bufferOf(bytes), (error, response) => {
      if (response) data(response);
      over(error);
    });
    this.#requests.set(id, call);
  }
}

function failureOf(error: unknown): ChannelFailure {
  const { message, code, details } = error as ChannelFailure;
  return { message, code, details };
}
