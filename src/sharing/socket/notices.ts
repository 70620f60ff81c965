/**
 * The control protocol between a client process and the gateway, the actor that serves a cluster's
 * socket in the host process. Its messages are called notices. Each is one frame with a JSON body,
 * and they share the socket with the binary frames for the nodes. This file defines the notices,
 * and the version and settings checks of the handshake.
 *
 *     client                       gateway
 *       ── hello ──────────────────>        handshake
 *       <────── welcome or refused ──
 *       ── ready ──────────────────>
 *       ── call, cancel ───────────>        calls to the gateway itself
 *       <────────────────── result ──
 *       <───── nodes, hosts, event ──       updates, at any time
 *       ── bye ────────────────────>
 */

import type { CodecName } from '../../api/codec.ts';
import { type ErrorRecord, isRaftError, RaftError } from '../../base/errors.ts';
import type { MemberRow } from '../../base/memory/member-table.ts';
import { optionError } from '../../base/options/options.ts';
import type { NodeFailure } from '../../client/routing/failure-board.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import type { Configuration } from '../../raft/index.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { FrameHead, FrameWriter } from './frames.ts';
import type { HostRun, ProcessRun } from './presence.ts';

/**
 * The newest protocol version. Increase it for any change to a notice, frame, command or response
 * that the previous release would misread. Clients ignore unknown notices and fields from the
 * gateway.
 */
export const protocolVersion = 6;
/** The oldest protocol version that this release supports, which is that of 0.8.0. */
export const oldestProtocol = 5;

/** The frame kind that marks a notice. */
export const noticeKind = 256;
/** The maximum size of a notice from a client, in bytes. */
export const noticeBytesMax: number = 2 ** 14;

/** The options on which all processes that share a store must agree. */
export interface Settings {
  readonly nodes: readonly string[];
  readonly codec: CodecName;
  /** The names of the custom state machines. */
  readonly machines: readonly string[];
  readonly entryBytesMax: number;
  readonly valueBytesMax: number;
  readonly outstandingMax: number;
  readonly syncPolicy: string;
  readonly tickMs: number;
}

export interface Hello {
  readonly kind: 'hello';
  /** The oldest protocol version that the client supports. */
  readonly protocol: number;
  /** The newest version that the client supports. Default: the same as `protocol`. */
  readonly newestProtocol?: number;
  /**
   * The name under which the client owns leases and locks. Its liveness socket has the same name.
   */
  readonly owner: string;
  /**
   * Whether the client is an operator, such as a CLI command, which may also connect to a cluster
   * that is not shared.
   */
  readonly isOperator: boolean;
  /**
   * The cluster that the client has used so far. Its sessions and revisions would be meaningless in
   * a different cluster.
   */
  readonly clusterId?: string;
  /** The settings that the client expects the cluster to have. */
  readonly settings: Partial<Settings>;
  /**
   * The client's process and, in `hosts`, the hosts that it knows of. Both are shown to operators.
   */
  readonly process?: ProcessRun | undefined;
  readonly hosts?: readonly HostRun[] | undefined;
  /** Authenticates the client on a named pipe (`pipe-key.ts`). Absent on other sockets. */
  readonly secret?: string | undefined;
}

export type ClientNotice =
  | Hello
  /** The client has resent its history holds: the old revisions that it still needs. */
  | { readonly kind: 'ready' }
  | {
      readonly kind: 'call';
      readonly id: number;
      readonly method: string;
      readonly args: unknown[];
    }
  /** The client no longer waits for the result of this call. */
  | { readonly kind: 'cancel'; readonly id: number }
  /** The client is closing permanently. */
  | { readonly kind: 'bye' };

/**
 * The cluster's nodes: which exist, which vote, which are running, and which have failed
 * permanently.
 */
export interface NodesNotice {
  readonly kind: 'nodes';
  readonly nodes: readonly (MemberRow & { readonly incarnation: number })[];
  readonly configuration: Configuration;
  /** The permanent failures. Empty unless they leave the cluster without a majority. */
  readonly failures: readonly NodeFailure[];
}

export interface Welcome {
  readonly kind: 'welcome';
  /** The newest protocol version that both sides support. */
  readonly protocol: number;
  readonly clusterId: string;
  readonly settings: Settings;
  readonly state: NodesNotice;
  /**
   * Whether the client's liveness socket was found missing, so that its leases were set to expire.
   */
  readonly wasGivenUp: boolean;
  /** The host's process id. */
  readonly pid: number;
  /** See `Presence.hosts`. */
  readonly hosts?: readonly HostRun[] | undefined;
  /** The version of each versioned custom state machine in a shared store. */
  readonly machineVersions?: Readonly<Record<string, string>> | undefined;
  /** Authenticates the gateway on a named pipe (`pipe-key.ts`). Absent on other sockets. */
  readonly secret?: string | undefined;
}

export type GatewayNotice =
  | Welcome
  | NodesNotice
  /** An update to the `hosts` list from the welcome. */
  | { readonly kind: 'hosts'; readonly hosts: readonly HostRun[] }
  /** A cluster event. Only a shared store sends these. */
  | { readonly kind: 'event'; readonly event: ClusterEvent }
  /** The reason why the gateway is closing the connection. */
  | { readonly kind: 'refused'; readonly error: ErrorRecord }
  | {
      readonly kind: 'result';
      readonly id: number;
      readonly value?: unknown;
      readonly error?: ErrorRecord;
    };

const noticeHead: FrameHead = { kind: noticeKind, actor: 0, correlationId: 0, incarnation: 0 };

export function addNotice(writer: FrameWriter, notice: ClientNotice | GatewayNotice): void {
  writer.add(noticeHead, Buffer.from(JSON.stringify(notice)));
}

/** Parses a notice. Throws `RAFT_WRONG_SERVER` unless the bytes are a JSON object with a `kind`. */
export function readNotice<Notice>({ bytes, start, end }: ByteRange): Notice {
  try {
    const notice = JSON.parse(bytes.toString('utf8', start, end));
    if (typeof notice.kind === 'string') return notice;
  } catch {
    // The error below is more helpful than the parser's.
  }
  throw protocolError('a malformed control message');
}

export function protocolError(found: string): RaftError {
  return new RaftError(
    'RAFT_WRONG_SERVER',
    `Received ${found} on the store's socket. The process at the other end does not follow ` +
      "balsa's protocol. Check that only balsa uses the socket, with the same release in all " +
      'processes.',
  );
}

export function storeReplaced(): RaftError {
  const message =
    'The data directory was removed or replaced while this store was open. Open the store again.';
  return new RaftError('RAFT_STORAGE_LOST', message);
}

/** Returns the protocol version that a gateway uses with the client that sent this hello. */
export function protocolFor({ protocol, newestProtocol = protocol }: Hello): number {
  return Math.max(oldestProtocol, Math.min(newestProtocol, protocolVersion));
}

/**
 * Returns the data format version of the host's release, which determines the values that the
 * host supports.
 */
export function formatOfHost({ protocol }: Welcome): number {
  // Protocol version 5 goes with data format 8, and the two numbers have increased together.
  return protocol + 3;
}

/**
 * Checks that a host and a client are compatible. Throws `RAFT_WRONG_SERVER` if the protocol
 * versions do not match, `RAFT_STORAGE_LOST` if the cluster ids differ, and `RAFT_INVALID_OPTION`
 * if the settings differ.
 */
export function checkAgreement(
  host: Pick<Welcome, 'protocol' | 'clusterId' | 'settings'>,
  guest: Pick<Hello, 'protocol' | 'newestProtocol' | 'clusterId' | 'settings'>,
): void {
  const { protocol: oldest, newestProtocol: newest = oldest } = guest;
  if (!(host.protocol >= oldest && host.protocol <= newest)) {
    const message =
      newest < oldestProtocol
        ? 'This process runs balsa 0.7.0 or earlier, which is too old for the process that hosts ' +
          'the store. Upgrade balsa in this process.'
        : `The process that hosts the store uses protocol version ${host.protocol}, but this ` +
          `process uses version ${newest}. Run the same balsa release in all processes.`;
    throw new RaftError('RAFT_WRONG_SERVER', message, { details: { protocol: host.protocol } });
  }
  if ((guest.clusterId ?? host.clusterId) !== host.clusterId) throw storeReplaced();
  for (const [name, value] of Object.entries(host.settings)) {
    const own: unknown = Object(guest.settings)[name];
    if (own === undefined || textOf(own) === textOf(value)) continue;
    throw optionError(
      name,
      `The option '${name}' is ${textOf(own)} in this process, but ${textOf(value)} in the process ` +
        'that hosts the store. Use the same value in all processes.',
    );
  }
}

/**
 * Returns the error to report when a gateway has rejected this process's hello. A host that is too
 * old rejects it without `details.protocol`, and its message does not say how to upgrade.
 */
export function explainRefusal(refusal: Error, { isOperator }: Hello): Error {
  if (!isRaftError(refusal, 'RAFT_WRONG_SERVER') || 'protocol' in refusal.details) return refusal;
  const advice = isOperator
    ? "Use the balsa command of that process's release."
    : 'Stop all processes that use the store before you start this release, or upgrade them to ' +
      '0.8.0 first.';
  const message =
    'The process that hosts the store runs balsa 0.7.0 or earlier, which is too old for this ' +
    `release. ${advice}`;
  return new RaftError('RAFT_WRONG_SERVER', message, { cause: refusal });
}

function textOf(setting: unknown): string {
  return JSON.stringify(Array.isArray(setting) ? [...setting].sort() : setting);
}
