/**
 * Simulates one client thread of the simulated etcd: its stores, their connections, and the
 * network.
 */
import { EventEmitter } from 'node:events';
import type { Prng } from '../../../src/base/prng.ts';
import { type Clock, sleep, type Timer } from '../../../src/base/time/clock.ts';
import type { EtcdEnvironment } from '../../../src/etcd/environment.ts';
import { type EtcdLimits, etcdLimits } from '../../../src/etcd/limits.ts';
import { type EtcdOptions, resolveEtcdOptions } from '../../../src/etcd/options.ts';
import { type MethodName, methods } from '../../../src/etcd/protobuf/messages.ts';
import { decode, encode } from '../../../src/etcd/protobuf/wire.ts';
import { EtcdStore } from '../../../src/etcd/store.ts';
import type {
  CallCallback,
  GrpcChannel,
  GrpcRequest,
} from '../../../src/etcd/transport/channel.ts';
import type { Exchange, Member, SimulatedEtcd } from './etcd.ts';

/** A network fault. Returns a message's delay in milliseconds, or `Infinity` to drop it. */
export type Hazard = (direction: 'request' | 'response', method?: MethodName) => number;

export interface ClientSetup {
  /** The clock of the client's thread, which can be paused while etcd's clock runs. */
  readonly clock: Clock;
  readonly prng: Prng;
  readonly limits?: EtcdLimits;
  /** Default: all three. */
  readonly members?: readonly Member[];
  /** The fixed part of the latency of a message. Default 0. */
  readonly latencyMs?: number;
  /** The maximum of the random part of the latency, without a fault. Default 0. */
  readonly latencyMsMax?: number;
  /** Limits the lease ids of an expiry window, so that stores draw the same ones. Default: all. */
  readonly leaseIds?: number;
}

const methodsByPath = new Map(Object.entries(methods).map(([name, [path]]) => [path, name]));
const wallOriginMs = Date.UTC(2026, 0);
const dropped = { code: 14, details: 'Connection dropped' };

class Metadata extends Map {
  clone = (): Metadata => new Metadata(this);
}

export class SimulatedClient {
  readonly etcd: SimulatedEtcd;
  readonly clock: Clock;
  /** How far the wall clock of this client's machine is ahead. */
  skewMs = 0;
  readonly hazards = new Set<Hazard>();
  readonly channels = new Set<SimulatedChannel>();
  readonly environment: EtcdEnvironment;
  readonly #setup: ClientSetup;
  readonly #members: Map<string, Member>;

  constructor(etcd: SimulatedEtcd, setup: ClientSetup) {
    const { clock, members = etcd.members, limits = etcdLimits, leaseIds = Infinity } = setup;
    const ids = setup.prng.fork(`lease ids ${etcd.clients++}`);
    this.etcd = etcd;
    this.clock = clock;
    this.#setup = setup;
    this.#members = new Map(members.map((member) => [member.address, member]));
    this.environment = {
      clock,
      limitClock: clock,
      wallOffsetMs: () => wallOriginMs + this.skewMs,
      prng: { int: (min, max) => ids.int(min, Math.min(max, leaseIds - 1)) },
      limits,
      network: etcd.network,
      seen: new Map(),
      dialerOf: (address, { responseBytesMax }) => ({
        dial: () => new SimulatedChannel(this, this.#members.get(address), responseBytesMax),
        readDate: (signal) => this.#readDate(this.#members.get(address), signal),
      }),
      newMetadata: () => new Metadata(),
    };
  }

  /** Creates a store that connects on its first call. */
  store(options?: EtcdOptions): EtcdStore {
    return new EtcdStore(this.environment, [...this.#members.keys()], resolveEtcdOptions(options));
  }

  /** Creates a store and waits for its first response, as `openStore` does. */
  async open(options?: EtcdOptions): Promise<EtcdStore> {
    const store = this.store(options);
    await store.atomic().commit();
    return store;
  }

  breakConnections(): void {
    for (const channel of [...this.channels]) channel.break();
  }

  /** Picks the latency of the next message. Most are short. */
  delayMs(direction: 'request' | 'response', method?: MethodName): number {
    const { prng, latencyMs = 0, latencyMsMax = 0 } = this.#setup;
    let delayMs = latencyMs + latencyMsMax * (0.05 + 0.95 * prng.next() ** 4);
    for (const hazard of this.hazards) delayMs += hazard(direction, method);
    return delayMs;
  }

  /** Imitates an HTTP request for the `Date` header, on a connection of its own. */
  async #readDate(member: Member, signal: AbortSignal): Promise<number> {
    const travel = async (delayMs: number): Promise<void> => {
      await sleep(this.clock, Math.min(delayMs, 60_000), { signal });
      signal.throwIfAborted();
    };
    await travel(member.outage === 'hung' ? Infinity : this.delayMs('request'));
    const { clock, skewMs, servesHttp } = this.etcd;
    if (member.outage === 'down' || !servesHttp) throw new Error('socket hang up');
    const dateMs = Math.floor((wallOriginMs + skewMs + clock.nowMs()) / 1_000) * 1_000;
    await travel(this.delayMs('response'));
    return dateMs;
  }
}

/** One direction of a call or stream. Messages stay in order, so none arrives after a lost one. */
class Pipe {
  readonly #clock: Clock;
  readonly #delayMs: () => number;
  readonly #queue: (() => void)[] = [];
  #lastMs = 0;

  constructor(clock: Clock, delayMs: () => number) {
    this.#clock = clock;
    this.#delayMs = delayMs;
  }

  send(arrive: () => void): void {
    const nowMs = this.#clock.nowMs();
    this.#lastMs = Math.max(this.#lastMs, nowMs + this.#delayMs());
    if (this.#lastMs === Infinity) return;
    this.#queue.push(arrive);
    this.#clock.setTimer(this.#lastMs - nowMs, () => this.#queue.shift()());
  }
}

/** Imitates a grpc-js call or stream. Messages already sent still arrive after it is closed. */
class SimulatedStream extends EventEmitter {
  readonly #client: SimulatedClient;
  readonly #member: Member;
  readonly #exchange: Exchange;
  readonly #requests: Pipe;
  readonly #deadline: Timer | undefined;
  /** What was written before there was a connection. */
  #unsent: Buffer[] | undefined = [];
  #isOver = false;

  constructor(client: SimulatedClient, member: Member, { path, timeoutMs }: GrpcRequest) {
    super();
    const method = methodsByPath.get(path) as MethodName;
    const responses = new Pipe(client.clock, () => client.delayMs('response', method));
    const name = method === 'leaseKeepAlive' ? 'LeaseResponse' : methods[method][2];
    this.#client = client;
    this.#member = member;
    this.#requests = new Pipe(client.etcd.clock, () => client.delayMs('request', method));
    this.#exchange = {
      method,
      watches: [],
      respond: (message) => {
        const bytes = encode(name, message);
        responses.send(() => this.#isOver || this.emit('data', bytes));
      },
      fail: (failure) => {
        this.#leave();
        responses.send(() => this.finish(failure));
      },
    };
    if (method === 'watch') member.exchanges.add(this.#exchange);
    const late = (): void => this.finish({ code: 4, details: 'Deadline exceeded' });
    this.#deadline = timeoutMs === undefined ? undefined : client.clock.setTimer(timeoutMs, late);
  }

  connected(): void {
    const unsent = this.#unsent ?? [];
    this.#unsent = undefined;
    for (const bytes of unsent) this.write(bytes);
  }

  write(bytes: Buffer): void {
    if (this.#isOver) return;
    if (this.#unsent) return void this.#unsent.push(bytes);
    const { method } = this.#exchange;
    const request = decode(
      method === 'leaseKeepAlive' ? 'LeaseRequest' : methods[method][1],
      bytes,
    );
    const { etcd } = this.#client;
    this.#requests.send(() => etcd.receive(this.#member, this.#exchange, request, bytes.length));
  }

  end(): void {
    this.finish();
  }

  cancel(): void {
    this.abandon({ code: 1, details: 'Cancelled on client' });
  }

  /** Stops sending, and notifies the caller asynchronously. */
  abandon(failure: object): void {
    this.#unsent &&= [];
    this.#leave();
    this.#client.clock.setTimer(0, () => this.finish(failure));
  }

  finish(failure?: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#deadline?.[Symbol.dispose]();
    this.#leave();
    if (failure) this.emit('error', { ...(failure as object) });
    this.emit('status');
    this.emit('end');
  }

  #leave(): void {
    this.#member.exchanges.delete(this.#exchange);
    for (const watch of this.#exchange.watches) watch[Symbol.dispose]();
  }
}

class SimulatedChannel implements GrpcChannel {
  isConnected = false;
  readonly #client: SimulatedClient;
  readonly #member: Member;
  readonly #responseBytesMax: number;
  readonly #streams = new Set<SimulatedStream>();
  #connecting: Timer | undefined;
  #isClosed = false;

  constructor(client: SimulatedClient, member: Member, responseBytesMax = Infinity) {
    this.#responseBytesMax = responseBytesMax;
    this.#client = client;
    this.#member = member;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: CallCallback): { cancel(): void } {
    const stream = this.stream(request);
    stream.on('error', ended).on('data', (response) => {
      stream.finish();
      if (response.length <= this.#responseBytesMax) return ended(undefined, response);
      const sizes = `${response.length} vs ${this.#responseBytesMax}`;
      ended({ code: 8, details: `Received message larger than max (${sizes})` });
    });
    stream.write(bytes);
    return stream;
  }

  stream(request: GrpcRequest): SimulatedStream {
    if (this.#isClosed) throw new Error('Channel has been shut down');
    const stream = new SimulatedStream(this.#client, this.#member, request);
    this.#streams.add(stream);
    stream.on('status', () => {
      this.#streams.delete(stream);
      this.#forgetIfDone();
    });
    if (this.isConnected) stream.connected();
    else this.#connect();
    return stream;
  }

  /** Calls in flight are not affected. */
  close(): void {
    this.#isClosed = true;
    this.#forgetIfDone();
  }

  readonly break = (failure = dropped): void => {
    this.isConnected = false;
    this.#forget();
    for (const stream of this.#streams) stream.abandon(failure);
    this.#streams.clear();
  };

  #forgetIfDone(): void {
    if (this.#isClosed && this.#streams.size === 0) this.#forget();
  }

  #forget(): void {
    this.#client.channels.delete(this);
    this.#member.connections.delete(this.break);
  }

  /** Retries every second, like TCP. A hung member never completes the handshake. */
  #connect(): void {
    if (this.#connecting) return;
    const client = this.#client;
    const tookMs = client.delayMs('request') + client.delayMs('response');
    const isReceived = tookMs < 1_000 && this.#member.outage !== 'hung';
    this.#connecting = client.clock.setTimer(isReceived ? tookMs : 1_000, () => {
      this.#connecting = undefined;
      if (this.#streams.size === 0) return;
      if (!isReceived) return this.#connect();
      if (this.#member.outage === 'down') {
        const details = 'No connection established. Last error: connect ECONNREFUSED';
        return this.break({ code: 14, details });
      }
      this.isConnected = true;
      client.channels.add(this);
      this.#member.connections.add(this.break);
      for (const stream of this.#streams) stream.connected();
    });
  }
}
