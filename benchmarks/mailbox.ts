/**
 * `balsa bench mailbox` measures the round-trip latency and the throughput of messages between two
 * threads.
 *
 * balsa's nodes and clients are actors that communicate through mailboxes, which are ring buffers
 * in shared memory. These figures are therefore the best that messaging in balsa can achieve on
 * this machine, and other benchmarks use the round trip as a reference.
 *
 * The receiver is a worker thread (`harness/mailbox-peer.ts`) that echoes pings and counts flood
 * messages. The sender is a `Guest`, an actor that runs on the calling thread. An actor's `turn` is
 * one iteration of its loop.
 */
import {
  type ActorContext,
  type Behavior,
  type Child,
  openGuest,
  Supervisor,
} from '../src/actor/index.ts';
import { systemClock } from '../src/base/time/clock.ts';
import { moduleFile } from '../src/built-file.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../src/lab/load/latency.ts';
import { pause } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.ts';
import { floodKind, pingKind } from './harness/mailbox-peer.ts';
import * as settings from './harness/settings.ts';

export const mailbox: Benchmark = benchmark({
  name: 'mailbox',
  summary: 'measure messaging between two threads',
  question: 'What are the latency and throughput of messages between two threads?',
  method:
    'This benchmark sends 16-byte messages to another thread and back, one at a time, and ' +
    'shows the round-trip latency. It then sends messages as fast as possible to that ' +
    "thread's mailbox (a ring buffer in shared memory), and counts how many arrive per second.",
  options: { seconds: { ...settings.seconds, default: 2 } },
  examples: { '16-byte messages': '' },
  tiny: '--seconds 0.1',
  run: async ({ seconds }, { signal, reportProgress }) => {
    reportProgress(0, 'measuring round trips');
    const latencyMicros = await measureRoundTrip(seconds / 2, signal);
    reportProgress(0.5, 'measuring throughput');
    return { latencyMicros, messagesPerSecond: await measureRing(seconds / 2, signal) };
  },
  columns: [
    ...latencyColumns,
    { head: 'messages/s', hasRange: true, of: ({ messagesPerSecond }) => messagesPerSecond },
  ],
});

const bodyBytes = 16;
/**
 * The maximum number of flood messages per loop iteration, so that the thread's timers can still
 * fire.
 */
const floodFramesMax = 16_384;

/** The length of the JIT warm-up, as a fraction of the measured time. */
const warmUpShare = 0.25;

const worker = moduleFile('workers/mailbox-peer');

/**
 * Floods the other thread's mailbox, and returns the number of messages that it receives per
 * second.
 */
export async function measureRing(seconds: number, signal: AbortSignal): Promise<number> {
  await using supervisor = new Supervisor();
  const peer = await supervisor.start({ id: 'peer', worker });
  await using _guest = await openGuest(supervisor.openPort([peer.actor]), (context) =>
    flood(context, peer.actor),
  );
  await pause(seconds * warmUpShare * 1_000, signal);
  const first = await arrivals(peer);
  let last = first;
  // On a busy machine, a whole period may pass without any message arriving.
  while (last.count === first.count) {
    await pause(seconds * 1_000, signal);
    last = await arrivals(peer);
  }
  return Math.round((1_000 * (last.count - first.count)) / (last.atMs - first.atMs));
}

/**
 * Sends messages to another thread and back, one at a time, and returns the round-trip latencies.
 */
export async function measureRoundTrip(
  seconds: number,
  signal: AbortSignal,
): Promise<LatencyMicros> {
  await using supervisor = new Supervisor();
  const peer = await supervisor.start({ id: 'peer', worker });
  let counts = emptyLatencies();
  await using _guest = await openGuest(supervisor.openPort([peer.actor]), (context) =>
    pingPong(context, peer.actor, (ms) => countLatency(counts, ms)),
  );
  await pause(seconds * warmUpShare * 1_000, signal);
  counts = emptyLatencies();
  for (;;) {
    await pause(seconds * 1_000, signal);
    const latencies = summarizeLatencies([counts]);
    // On a busy machine, a whole period may pass without any message coming back.
    if (latencies.max > 0) return latencies;
  }
}

/**
 * An actor that sends until the ring buffer is full. Its next loop iteration runs when the peer has
 * freed some space.
 */
function flood(context: ActorContext, peer: number): Behavior {
  return {
    turn() {
      const link = context.link(peer);
      for (let sent = 0; sent < floodFramesMax; sent += 1) {
        if (!link?.begin('bulk', floodKind, bodyBytes)) return false;
        link.bytes[link.offset] = sent;
        link.end(bodyBytes);
      }
      return true;
    },
  };
}

/**
 * An actor that sends the next ping as soon as the previous one returns, and reports each
 * round-trip time.
 */
function pingPong(context: ActorContext, peer: number, onPong: (ms: number) => void): Behavior {
  const body = new Uint8Array(bodyBytes);
  let sentMs = systemClock.nowMs();
  const ping = (): void => {
    sentMs = systemClock.nowMs();
    context.link(peer)?.send('bulk', pingKind, body);
  };
  ping();
  return {
    turn() {
      const pongs = context.mailbox.drain(() => onPong(systemClock.nowMs() - sentMs));
      context.mailbox.release();
      if (pongs > 0) ping();
      return pongs > 0;
    },
  };
}

async function arrivals(peer: Child): Promise<{ count: number; atMs: number }> {
  const count = (await peer.call('flooded')) as number;
  return { count, atMs: systemClock.nowMs() };
}
