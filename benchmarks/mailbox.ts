/**
 * What a mailbox costs on this machine. No other figure of balsa can be better than these.
 */
import {
  type ActorContext,
  type Behavior,
  type Child,
  openGuest,
  Supervisor,
} from '../src/actor/index.js';
import { systemClock } from '../src/base/time/clock.js';
import { builtFile } from '../src/built-file.js';
import {
  countLatency,
  emptyLatencies,
  type LatencyMicros,
  summarizeLatencies,
} from '../src/lab/load/latency.js';
import { pause } from '../src/lab/measure/stopwatch.js';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.js';
import { floodKind, pingKind } from './harness/mailbox-peer.js';
import * as settings from './harness/settings.js';

export const mailbox: Benchmark = benchmark({
  name: 'mailbox',
  question: 'How long does a message take to another thread and back, and how many fit through?',
  method:
    'Sends 16 bytes to another thread and back, one at a time; then floods its mailbox and ' +
    'counts what arrives.',
  options: { seconds: { ...settings.seconds, default: 2 } },
  examples: { 'messages of 16 bytes': '' },
  tiny: '--seconds 0.1',
  run: async ({ seconds }, { signal, tell }) => {
    tell(0, 'messages there and back');
    const latencyMicros = await measureRoundTrip(seconds / 2, signal);
    tell(0.5, 'a flood of messages');
    return { latencyMicros, messagesPerSecond: await measureRing(seconds / 2, signal) };
  },
  columns: [
    ...latencyColumns,
    { head: 'messages/s', hasRange: true, of: ({ messagesPerSecond }) => messagesPerSecond },
  ],
});

const bodyBytes = 16;
/**
 * A turn of the flood ends after this many messages, so that the thread's timers have their say.
 */
const floodFramesMax = 16_384;

/** The share of the measured time that goes before it, for the compiler to have done its work. */
const warmUpShare = 0.25;

const worker = builtFile('workers/mailbox-peer.js');

/** Floods a ring with messages and gives how many arrive in a second. */
export async function measureRing(seconds: number, signal: AbortSignal): Promise<number> {
  await using supervisor = new Supervisor();
  const peer = await supervisor.start({ id: 'peer', worker });
  await using _guest = await openGuest(supervisor.openPort([peer.actor]), (context) =>
    flood(context, peer.actor),
  );
  await pause(seconds * warmUpShare * 1_000, signal);
  const first = await arrivals(peer);
  let last = first;
  // On a busy machine nothing may arrive in that time.
  while (last.count === first.count) {
    await pause(seconds * 1_000, signal);
    last = await arrivals(peer);
  }
  return Math.round((1_000 * (last.count - first.count)) / (last.atMs - first.atMs));
}

/** Sends a message there and back, one at a time. */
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
    // On a busy machine no message may come back in that time.
    if (latencies.max > 0) return latencies;
  }
}

/** Sends until the ring is full; the next turn comes when the peer has given room back. */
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

/** Sends a message whenever the one before has come back. */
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
