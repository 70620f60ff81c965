/** One member of etcd: its connection, its calls and its streams. */
import type {
  ChannelCredentials,
  ClientDuplexStream,
  Client as GrpcClient,
  Metadata,
} from '@grpc/grpc-js';
import { onAbort } from '../client/ending.js';
import { calendarMs } from '../clock.js';
import { invalidOption } from '../options.js';
import type { GrpcPackage } from './grpc.js';
import {
  type MethodName,
  methods,
  type Received,
  type RequestOf,
  type ResponseOf,
} from './messages.js';
import type { Certificates, ResolvedEtcdOptions } from './options.js';
import { decode, encode } from './wire.js';

export interface CallTerms {
  readonly metadata: Metadata;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** Messages are encoded and decoded here, not in grpc-js. */
const asIs = (bytes: Buffer): Buffer => bytes;

const channelOptions = {
  // An answer may hold many large values.
  'grpc.max_receive_message_length': -1,
  // The waits between two attempts to connect. The defaults reach two minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  // Finds connections that are dead but were never closed. etcd allows a ping every 5 s.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // Stores are closed one by one, so they share no connection.
  'grpc.use_local_subchannel_pool': 1,
};

export class EtcdMember {
  /** `HOST:PORT` */
  readonly address: string;
  /** What etcd calls it; known once it has answered. */
  id: string | undefined;
  readonly #client: GrpcClient;
  readonly #readyState: number;
  readonly #calls = new Set<{ cancel(): void }>();

  constructor(grpc: GrpcPackage, address: string, options: ResolvedEtcdOptions) {
    const { credentials: given } = options;
    // grpc-js sends the host as the name of the server, and newer versions of Node.js refuse an IP
    // address there. So another name is sent, and the certificate is checked against the host.
    const host = address.replace(/^\[|\]?:\d+$/g, '');
    const isIp = process.getBuiltinModule('node:net').isIP(host) > 0;
    const name = given && isIp ? { 'grpc.ssl_target_name_override': 'etcd.invalid' } : {};
    const credentials = given ? tlsOf(grpc, host, given) : grpc.credentials.createInsecure();
    this.address = address;
    this.#client = new grpc.Client(address, credentials, { ...channelOptions, ...name });
    this.#readyState = grpc.connectivityState.READY;
  }

  /** Whether a request would be sent at once. */
  get isConnected(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === this.#readyState;
  }

  /** Rejects with what grpc-js says (`GrpcFailure`), or with the reason of the signal. */
  async call<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    { metadata, timeoutMs, signal }: CallTerms,
  ): Promise<ResponseOf<Method>> {
    const [path, requestName, responseName] = methods[method];
    const bytes = encode(requestName, request as object);
    // etcd learns the deadline, too, and does not begin what nobody waits for any more.
    const options = { deadline: calendarMs() + timeoutMs };
    const answer = await new Promise<Buffer>((resolve, reject) => {
      const ended = (failure: unknown, received?: Buffer): void => {
        this.#calls.delete(call);
        listener?.[Symbol.dispose]();
        if (received) resolve(received);
        else reject(failure);
      };
      const client = this.#client;
      const call = client.makeUnaryRequest(path, asIs, asIs, bytes, metadata, options, ended);
      this.#calls.add(call);
      const listener = signal && onAbort(signal, () => call.cancel());
    });
    return decode(responseName, answer) as ResponseOf<Method>;
  }

  /** Opens a watch, which ends with the signal. */
  watch(request: RequestOf<'watch'>, metadata: Metadata, signal: AbortSignal): WatchStream {
    const [path, requestName] = methods.watch;
    const stream = this.#client.makeBidiStreamRequest(path, asIs, asIs, metadata, {});
    this.#calls.add(stream);
    stream.on('status', () => this.#calls.delete(stream));
    return new WatchStream(stream, encode(requestName, request), signal);
  }

  /** Ends all calls that are under way. */
  cancel(): void {
    for (const call of this.#calls) call.cancel();
  }

  close(): void {
    this.cancel();
    this.#client.close();
  }
}

function tlsOf(grpc: GrpcPackage, host: string, given: Certificates): ChannelCredentials {
  const { checkServerIdentity } = process.getBuiltinModule('node:tls');
  try {
    return grpc.credentials.createSsl(given.rootCertificate, given.privateKey, given.certChain, {
      checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    });
  } catch (cause) {
    const expected = 'a certChain and the privateKey that belongs to it';
    throw invalidOption('credentials', `cannot be used (${cause})`, expected, cause);
  }
}

/** The responses to one watch. They wait at etcd until they are read. */
class WatchStream implements Disposable {
  readonly #stream: ClientDuplexStream<Buffer, Buffer>;
  readonly #listener: Disposable;

  constructor(stream: ClientDuplexStream<Buffer, Buffer>, request: Buffer, signal: AbortSignal) {
    this.#stream = stream;
    this.#listener = onAbort(signal, () => stream.cancel());
    // While nobody reads, an error has no other listener, and would end the process.
    stream.on('error', () => {});
    stream.write(request);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Received<'WatchResponse'>> {
    for await (const bytes of this.#stream) yield decode('WatchResponse', bytes as Buffer);
  }

  [Symbol.dispose](): void {
    this.#listener[Symbol.dispose]();
    this.#stream.cancel();
  }
}
