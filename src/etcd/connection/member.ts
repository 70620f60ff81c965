/**
 * The etcd-backed store's client for one address in its URL. The address may be an etcd member, or
 * a proxy or load balancer in front of several.
 *
 * `EtcdMember` encodes a request, sends it once and decodes the response. Choosing a member and
 * retrying are left to `Connection`. It keeps separate gRPC connections for ordinary calls, for
 * large range pages (whose response size is limited), and for watches.
 */

import type { Metadata } from '@grpc/grpc-js';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import type { Clock } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { EtcdEnvironment } from '../environment.ts';
import { type ClassifiedFailure, classifyFailure, etcdErrorIn } from '../failure.ts';
import type { ResolvedEtcdOptions } from '../options.ts';
import {
  keyMethods,
  type MethodName,
  methods,
  type Outgoing,
  type Received,
  type RequestOf,
  type ResponseOf,
} from '../protobuf/messages.ts';
import { decode, encode } from '../protobuf/wire.ts';
import { isLongPage } from '../reads/page-size-limit.ts';
import type { CallCallback, ChannelSource, GrpcChannel, GrpcStream } from '../transport/channel.ts';
import { WatchPool } from '../watches/watch-pool.ts';
import { Login } from './login.ts';

export interface MemberCall {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Whether `cancel` lets the request continue until `close`. Default false. */
  readonly isSpared?: boolean;
}

/** etcd's password check is deliberately slow. */
const loginTimeoutMs = 10_000;
/**
 * The minimum age at which a connection may be replaced. It doubles as long as no response arrives.
 */
const redialMs = { min: 250, max: 8_000 } as const;
/**
 * The age at which a connection that is still not established may always be replaced. It may never
 * recover from the outage in which it was opened. A handshake takes at most three round trips, and a
 * member whose round trip exceeds a second is unusable anyway.
 */
const handshakeMsMax = 3_000;
/**
 * The connection for large pages is replaced after being idle this long. A NAT may drop an idle
 * connection, and etcd does not allow pings on a connection without active requests.
 */
const pagesIdleMs = 10_000;

export class EtcdMember {
  /** `HOST:PORT` */
  readonly address: string;
  /** The member's id in etcd, known once it has responded to a status request. */
  id: string | undefined;
  /** Whether the member has reported a version whose keys-only reads include the leases. */
  listsLeases = false;
  readonly login: Login;
  readonly watches: WatchPool;
  readonly #clock: Clock;
  readonly #dialer: ChannelSource;
  /** The calls in flight, and whether each is spared. */
  readonly #calls = new Map<{ cancel(): void }, boolean>();
  readonly #dialPageChannel: () => GrpcChannel;
  #client: GrpcChannel;
  /** The connection for large pages, opened on first use. */
  #pageChannel: GrpcChannel | undefined;
  #lastPageAtMs = 0;
  #dialedAtMs: number;
  readonly #redials = new ExponentialBackoff(redialMs);
  #isClosed = false;

  constructor(environment: EtcdEnvironment, address: string, options: ResolvedEtcdOptions) {
    const { clock } = environment;
    this.address = address;
    this.#clock = clock;
    this.#dialer = environment.dialerOf(address, options);
    const { responseBytesMax } = environment.limits;
    this.#dialPageChannel = () =>
      environment.dialerOf(address, { ...options, responseBytesMax }).dial();
    this.#client = this.#dialer.dial();
    this.#dialedAtMs = clock.nowMs();
    this.watches = new WatchPool(environment, this.#dialer);
    this.login = new Login(environment.newMetadata(), options, (user, metadata) => {
      return this.#send('authenticate', user, { timeoutMs: loginTimeoutMs }, metadata);
    });
  }

  /** Whether the connection is established, so that a request would be sent immediately. */
  get isConnected(): boolean {
    return this.#client.isConnected;
  }

  /** Whether a request can be sent without calling `prepare` first. */
  get isReady(): boolean {
    return !this.login.isNeeded && this.isConnected;
  }

  /**
   * Logs in and connects. Rejects in the same way as `call`.
   *
   * If this step fails, the waiting request was certainly not sent. A failure of the request itself
   * could not prove that.
   */
  async prepare({ timeoutMs, signal }: MemberCall): Promise<void> {
    // `classifyFailure` recognizes this text as a timeout.
    const late = (): Error => new Error('no response to the login');
    using deadline = new CallDeadline({ clock: this.#clock, signals: [signal], timeoutMs, late });
    if (this.login.isNeeded) await deadline.race(this.login.ready());
    if (this.isConnected) return;
    await this.call('status', {}, { timeoutMs, signal }).catch((failure) => {
      if (!this.isConnected) throw failure;
    });
  }

  /** Sends a request once. Rejects with the raw grpc-js error, which `explain` classifies. */
  call<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    options: MemberCall,
  ): Promise<ResponseOf<Method>> {
    return this.#send(method, request, options, this.login.metadata);
  }

  /** Reads the member's wall clock, in whole seconds (`DateReader`). */
  readDate(signal: AbortSignal): Promise<number> {
    return this.#dialer.readDate(signal);
  }

  /** Classifies a failed request: its possible effect, whether a retry can help, and its error. */
  explain(failure: unknown): ClassifiedFailure {
    const proxyNote = this.isConnected ? undefined : this.#dialer.proxyNote;
    const meaning = classifyFailure({ address: this.address, proxyNote }, failure);
    // Authentication was enabled after the login. The next attempt will log in again and have a
    // token.
    const willLogIn = etcdErrorIn(failure) === 'noUser' && this.login.hasUser;
    return willLogIn ? { ...meaning, isFinal: false } : meaning;
  }

  /**
   * Replaces the connection, so that a load balancer may route it to another member. Requests in
   * flight continue on the old one. Does nothing if the connection is too recent.
   */
  redial(): void {
    const nowMs = this.#clock.nowMs();
    const ageMs = Math.min(this.#redials.pauseMs, this.isConnected ? Infinity : handshakeMsMax);
    if (this.#isClosed || nowMs < this.#dialedAtMs + ageMs) return;
    this.#client.close();
    this.#closePageChannel();
    this.#client = this.#dialer.dial();
    this.#dialedAtMs = nowMs;
    this.#redials.next();
    this.login.abandon();
  }

  /** Cancels the calls and watches in flight. */
  cancel(): void {
    for (const [call, isSpared] of this.#calls) {
      if (!isSpared || this.#isClosed) call.cancel();
    }
    this.watches.close();
  }

  close(): void {
    this.#isClosed = true;
    this.cancel();
    this.#client.close();
    this.#closePageChannel();
  }

  async #send<Method extends MethodName>(
    method: Method,
    request: RequestOf<Method>,
    { timeoutMs, signal, isSpared = false }: MemberCall,
    metadata: Metadata,
  ): Promise<ResponseOf<Method>> {
    const [path, requestName, responseName] = methods[method];
    const bytes = encode(requestName, request as object);
    const { leases } = request as Outgoing<'Renewals'>;
    const options = { path, metadata, timeoutMs };
    const client = method === 'range' ? this.#clientFor(request as object) : this.#client;
    const received = await new Promise<Buffer>((resolve, reject) => {
      const ended: CallCallback = (failure, response) => {
        this.#calls.delete(call);
        listener?.[Symbol.dispose]();
        // Drop the page connection after a transient failure: a load balancer may have routed it to
        // a different member than the main connection.
        if (
          !response &&
          client === this.#pageChannel &&
          !signal?.aborted &&
          !this.explain(failure).isFinal
        ) {
          this.#closePageChannel();
        }
        if (response) resolve(response);
        else reject(this.#failed(failure, metadata, bytes));
      };
      const call = leases
        ? renew(client.stream(options), leases, ended)
        : client.call(options, bytes, ended);
      this.#calls.set(call, isSpared);
      const listener = signal && onAbort(signal, () => call.cancel());
    });
    const response = decode(responseName, received) as ResponseOf<Method>;
    // An empty message would otherwise decode as a transaction whose comparisons failed.
    if (keyMethods.has(method) && response.header === undefined) {
      throw new Error('the response has no header, so it did not come from etcd');
    }
    this.#redials.reset();
    return response;
  }

  #clientFor(request: Outgoing<'RangeRequest'>): GrpcChannel {
    if (this.#isClosed || !isLongPage(request)) return this.#client;
    const nowMs = this.#clock.nowMs();
    if (nowMs > this.#lastPageAtMs + pagesIdleMs) this.#closePageChannel();
    this.#lastPageAtMs = nowMs;
    this.#pageChannel ??= this.#dialPageChannel();
    return this.#pageChannel;
  }

  #closePageChannel(): void {
    this.#pageChannel?.close();
    this.#pageChannel = undefined;
  }

  /**
   * Returns the failure with the request's length added, which `etcdErrorIn` needs. Also expires
   * the login if etcd rejected its token.
   */
  #failed(failure: unknown, metadata: Metadata, request: Buffer): unknown {
    const response = etcdErrorIn(failure);
    if (response === 'badToken' || response === 'noUser') this.login.expire(metadata);
    if (response !== undefined) this.#redials.reset();
    return Object.assign(failure ?? new Error('no response'), { requestBytes: request.length });
  }
}

/**
 * Renews several leases on one stream, and passes all responses to `ended` as one `Renewed`
 * message. The stream stays open until they have all arrived, because `etcd grpc-proxy` drops
 * pending requests as soon as the client closes its side.
 */
function renew(
  stream: GrpcStream,
  requests: readonly Outgoing<'LeaseRequest'>[],
  ended: CallCallback,
): { cancel(): void } {
  const leases: Received<'LeaseResponse'>[] = [];
  let isOver = false;
  const end: CallCallback = (failure, response) => {
    if (isOver) return;
    isOver = true;
    stream.end();
    ended(failure, response);
  };
  stream.on('data', (response: Buffer) => {
    try {
      if (leases.push(decode('LeaseResponse', response)) < requests.length) return;
      end(undefined, encode('Renewed', { header: leases[0]?.header, leases }));
    } catch (failure) {
      end(failure);
    }
  });
  stream.on('error', end);
  stream.on('end', () => end(new Error('the lease renewal stream ended without a response')));
  for (const request of requests) stream.write(encode('LeaseRequest', request));
  return stream;
}
