/**
 * The external dependencies of the etcd-backed store: clocks, gRPC connections, internal limits and
 * per-thread state. Production code gets the real ones from `loadEnvironment`. A simulation passes
 * its own, so that the same store code runs in virtual time against a simulated etcd.
 */
import type { Metadata } from '@grpc/grpc-js';
import { Prng } from '../base/prng.ts';
import { randomHex } from '../base/runtime/builtins.ts';
import { type Clock, systemClock, timeoutClock } from '../base/time/clock.ts';
import { wallOffsetMs } from '../base/time/thread-time.ts';
import { Dialer } from './connection/dialer.ts';
import { loadGrpc } from './connection/grpc.ts';
import { type EtcdLimits, etcdLimits } from './limits.ts';
import type { NewestRevision } from './newest-revision.ts';
import type { ChannelSource } from './transport/channel.ts';
import type { Target } from './transport/protocol.ts';

export interface EtcdEnvironment {
  readonly clock: Clock;
  /** The clock for timeouts, which stops while the process is frozen. */
  readonly limitClock: Clock;
  /** Returns the wall clock time minus the time of `clock`. */
  readonly wallOffsetMs: () => number;
  /** Chooses lease ids. No two processes may have the same seed. */
  readonly prng: Pick<Prng, 'int'>;
  readonly limits: EtcdLimits;
  /** Distinguishes simulated etcd clusters that have the same addresses. */
  readonly network?: number;
  /** The newest revision that this thread's stores have seen of each etcd, by its addresses. */
  readonly seen: Map<string, NewestRevision>;
  /**
   * Returns a factory for connections to `address`. Throws `RAFT_INVALID_OPTION` if the credentials
   * are unusable.
   */
  dialerOf(address: string, options: Omit<Target, 'address'>): ChannelSource;
  newMetadata(): Metadata;
}

const seen = new Map<string, NewestRevision>();

/**
 * Creates the production environment, with real time and real sockets. Rejects with
 * `RAFT_GRPC_MISSING` if `@grpc/grpc-js` cannot be loaded.
 */
export async function loadEnvironment(): Promise<EtcdEnvironment> {
  const grpc = await loadGrpc();
  return {
    clock: systemClock,
    limitClock: timeoutClock,
    wallOffsetMs,
    prng: new Prng(randomHex(16)),
    limits: etcdLimits,
    seen,
    dialerOf: (address, options) => new Dialer(grpc, address, options),
    newMetadata: () => new grpc.Metadata(),
  };
}
