/**
 * Manages the gRPC connections for the watches at one etcd address, and detects connections that
 * hang. On every tick of a timer, it pings the streams that have been silent longest, and drops any
 * connection on which a request has gone without a response for too long.
 *
 * Watches do not share the connection for ordinary calls, because proxies allow only about 100
 * streams per connection and calls would queue behind the watches. Timeouts are counted in ticks
 * rather than elapsed time, so that a blocked event loop is not mistaken for a hung member.
 */

import type { Metadata } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../base/time/clock.ts';
import type { EtcdEnvironment } from '../environment.ts';
import type { EtcdLimits } from '../limits.ts';
import { methods, type Outgoing } from '../protobuf/messages.ts';
import type { ChannelSource, GrpcChannel } from '../transport/channel.ts';
import { type Stalls, WatchStream } from './watch-stream.ts';

const tickMs = 400;
/** How many ticks a request may go without a response, unless the watch has stalled before. */
const timeoutTicks = 3;
/** Each consecutive stall extends that timeout, up to this many stalls. */
const stallsMax = 8;

export class WatchPool {
  readonly #clock: Clock;
  readonly #limits: EtcdLimits;
  readonly #dialer: ChannelSource;
  readonly #connections = new Map<GrpcChannel, Set<WatchStream>>();
  /** Connections that accept no new streams. */
  readonly #retired = new WeakSet<GrpcChannel>();
  #timer: Timer | undefined;
  /** How many ticks of extra time the current burst of new watches has received. */
  #burstTicks = 0;

  constructor({ clock, limits }: EtcdEnvironment, dialer: ChannelSource) {
    this.#clock = clock;
    this.#limits = limits;
    this.#dialer = dialer;
  }

  /** Opens a watch stream. `stalls` are those of the earlier streams of this watch. */
  open(create: Outgoing<'WatchCreateRequest'>, metadata: Metadata, stalls: Stalls): WatchStream {
    const [client, streams] = this.#withCapacity();
    const duplex = client.stream({ path: methods.watch[0], metadata });
    const stream = new WatchStream(duplex, create, stalls, this.#limits);
    streams.add(stream);
    duplex.on('status', () => streams.delete(stream));
    this.#timer ??= this.#nextTick();
    return stream;
  }

  /** Makes later watches use new connections, which a load balancer may route to another member. */
  redial(): void {
    for (const [client, streams] of this.#connections) {
      if ([...streams].every(({ isOver }) => isOver)) this.#drop(client);
      else this.#retired.add(client);
    }
  }

  /** Closes all streams and connections. */
  close(): void {
    for (const client of this.#connections.keys()) this.#drop(client);
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
  }

  #withCapacity(): readonly [GrpcChannel, Set<WatchStream>] {
    for (const [client, streams] of this.#connections) {
      if (streams.size < this.#limits.streamsMax && !this.#retired.has(client))
        return [client, streams];
    }
    const made = [this.#dialer.dial(), new Set<WatchStream>()] as const;
    this.#connections.set(...made);
    return made;
  }

  #nextTick(): Timer {
    return this.#clock.setTimer(tickMs, () => this.#tick(), { keepsAlive: false });
  }

  #tick(): void {
    const all = [...this.#connections.values()].flatMap((streams) => [...streams]);
    const { openingsPerTick } = this.#limits;
    const owedTicks = Math.floor(all.filter(({ isOpening }) => isOpening).length / openingsPerTick);
    this.#burstTicks = owedTicks > 0 ? this.#burstTicks + 1 : 0;
    const isBurst = owedTicks > 0 && this.#burstTicks <= owedTicks;
    for (const [client, streams] of this.#connections) {
      const open = [...streams].filter(({ isOver }) => !isOver);
      // Close idle connections, but keep the last one for the next watch.
      if (open.length === 0 && this.#connections.size > 1) this.#drop(client);
      else if (!isBurst) this.#check(client, open);
    }
    this.#timer = all.length > 0 ? this.#nextTick() : undefined;
  }

  #check(client: GrpcChannel, streams: readonly WatchStream[]): void {
    for (const stream of streams) stream.tick();
    const awaiting = streams.filter(({ isAwaitingResponse }) => isAwaitingResponse);
    if (awaiting.some((stream) => stream.silentTicks >= timeoutTicksOf(stream))) {
      // The other waiting streams are most likely stuck too, so they need not time out one by one.
      for (const stream of awaiting) stream.markStalled();
      this.#drop(client);
      return;
    }
    const silent = streams.filter(({ isAwaitingResponse }) => !isAwaitingResponse);
    silent.sort((a, b) => b.silentTicks - a.silentTicks);
    for (const stream of silent.slice(0, this.#limits.pingsMax)) stream.ping();
  }

  #drop(client: GrpcChannel): void {
    // `classifyFailure` recognizes this text as a timeout.
    const failure = new Error('no response on the watch connection');
    for (const stream of this.#connections.get(client) ?? []) stream.end(failure);
    this.#connections.delete(client);
    client.close();
  }
}

/**
 * Returns a stream's timeout in ticks. For a ping it doubles with each stalled ping, because the
 * response may be queued behind a large response. While the stream is opening it grows slowly, because
 * nothing precedes the first response.
 */
function timeoutTicksOf({ stalls, isOpening }: WatchStream): number {
  const counted = Math.min(isOpening ? stalls.all : stalls.pings, stallsMax);
  return isOpening ? timeoutTicks + Math.floor(counted / 2) : timeoutTicks * 2 ** counted;
}
