/** What a store on etcd needs of the thread in which it runs. A simulation gives its own. */
import type { Metadata } from '@grpc/grpc-js';
import { type Clock, limitClock, systemClock } from '../base/time/clock.js';
import { Dialer } from './connection/dialer.js';
import { loadGrpc } from './connection/grpc.js';
import { type EtcdLimits, etcdLimits } from './limits.js';
import type { Newest } from './newest.js';
import type { ChannelSource } from './transport/channel.js';
import type { Target } from './transport/protocol.js';

export interface EtcdEnvironment {
  readonly clock: Clock;
  /** Stands still while the process is frozen. */
  readonly limitClock: Clock;
  readonly limits: EtcdLimits;
  /** What the stores of the thread have seen of each etcd. */
  readonly seen: Map<string, Newest>;
  /** Throws `RAFT_INVALID_OPTION` for credentials that cannot be used. */
  dialerOf(address: string, options: Omit<Target, 'address'>): ChannelSource;
  newMetadata(): Metadata;
}

const seen = new Map<string, Newest>();

/** Real time and real sockets. Rejects with `RAFT_GRPC_MISSING`. */
export async function loadEnvironment(): Promise<EtcdEnvironment> {
  const grpc = await loadGrpc();
  return {
    clock: systemClock,
    limitClock,
    limits: etcdLimits,
    seen,
    dialerOf: (address, options) => new Dialer(grpc, address, options),
    newMetadata: () => new grpc.Metadata(),
  };
}
