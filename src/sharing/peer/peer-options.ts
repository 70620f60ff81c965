/**
 * The options of a `Peer` (one process's client of a shared store), and functions that build the
 * peer's handshake message (`Hello`) and its client limits.
 */

import type { CodecName } from '../../api/codec.ts';
import type { EventHub } from '../../base/runtime/events.ts';
import type { ClientOptions } from '../../client/options.ts';
import type { ClientSetup } from '../../client/setup.ts';
import type { SharedEvent } from '../../status/shared-event.ts';
import {
  type Hello,
  oldestProtocol,
  protocolVersion,
  type Settings,
  type Welcome,
} from '../socket/notices.ts';
import type { ProcessRun } from '../socket/presence.ts';
import type { GatewayCalls } from './gateway-calls.ts';
import type { SearchPlan } from './host-search.ts';
import type { LivenessSocket } from './liveness-socket.ts';

/** The parts of a peer that its store may expose. */
export interface PeerView {
  readonly calls: GatewayCalls;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  readonly events: EventHub<SharedEvent>;
  readonly hostPid: number;
  readonly isHost: boolean;
}

export interface PeerOptions<Store> extends Omit<SearchPlan, 'silenceMsMax'> {
  /**
   * Whether this is an operator, such as a CLI command. An operator may also join a cluster that is
   * not shared, and does not restart failed nodes.
   */
  readonly isOperator: boolean;
  /** Describes this process to operators. */
  readonly process?: ProcessRun;
  /**
   * The settings that the first host must have. Later hosts must also have the first host's initial
   * members and codec.
   */
  readonly settings: Partial<Settings>;
  /**
   * Called if the first host is another process. Rejects if this process would not be able to take
   * over from that host.
   */
  readonly checkFit?: (welcome: Welcome) => Promise<void>;
  /**
   * The client's own limits. `codec` is the codec used to read values. Default: the store's codec.
   */
  readonly options: ClientOptions;
  readonly budget?: ClientSetup['budget'];
  readonly bounds?: ClientSetup['bounds'];
  /** Creates the client from `setup`, adding the clocks. */
  readonly createStore: (setup: ClientSetup, peer: PeerView) => Store;
  readonly requestTimeoutMs: number;
  readonly startTimeoutMs: number;
  /**
   * After losing its host, how long this peer waits before opening the directory itself, so that
   * other processes get the first chance.
   */
  readonly graceMs: number;
}

export type PeerPlan<Store> = PeerOptions<Store> & SearchPlan;

export function helloOf(
  { isOperator, settings, process }: PeerPlan<unknown>,
  { owner }: LivenessSocket,
): Hello {
  const versions = { protocol: oldestProtocol, newestProtocol: protocolVersion };
  return { kind: 'hello', ...versions, owner, isOperator, settings, process };
}

export function limitsOf({
  codec,
  entryBytesMax,
  valueBytesMax,
  outstandingMax,
}: Settings): ClientOptions {
  const window = { outstandingMax, serialWindowMax: outstandingMax };
  return { codec, batchBytesMax: entryBytesMax, valueBytesMax, ...window };
}
