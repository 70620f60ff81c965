/**
 * What a client in another process and the gateway say to each other, beside the frames for nodes.
 * Each notice is one frame with JSON.
 *
 *     client ── hello ──> gateway          call ──>  <── result        <── nodes, hosts, event
 *            <── welcome, or refused
 *            ── ready ──>                  bye ──>
 */

import type { CodecName } from '../../api/codec.js';
import { type ErrorRecord, RaftError } from '../../base/errors.js';
import type { MemberRow } from '../../base/memory/member-table.js';
import { invalidOption } from '../../base/options/options.js';
import type { NodeFailure } from '../../client/routing/failure-board.js';
import type { ByteRange } from '../../protocol/bytes.js';
import type { Configuration } from '../../raft/index.js';
import type { ClusterEvent } from '../../status/event.js';
import type { FrameHead, FrameWriter } from './frames.js';
import type { HostRun, ProcessRun } from './presence.js';

/**
 * Raise it with every change of a notice, a frame, a command or an answer that the last release
 * would misread. A client ignores notices and fields of the gateway that it does not know.
 */
export const protocolVersion = 4;
/** That of releases 0.2.0 and 0.3.0. Their nodes decide no `once`, and know one commit in a batch. */
export const oldestProtocol = 1;

export const noticeKind = 256;
/** The longest notice of a client. */
export const noticeBytesMax: number = 2 ** 14;

/** The options in which all processes of a store must agree. */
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
  /** The oldest version that it speaks. A gateway of version 1 refuses any other. */
  readonly protocol: number;
  /** Default: it speaks only that one. */
  readonly newestProtocol?: number;
  /** Its leases and locks have this name, and so has its sign of life. */
  readonly owner: string;
  /** An operator may also reach a cluster that is not shared. */
  readonly isOperator: boolean;
  /**
   * The cluster that it has used so far. Its sessions and revisions mean nothing in another one.
   */
  readonly clusterId?: string;
  /** What it expects of the cluster. */
  readonly settings: Partial<Settings>;
  /** For operators: who it is, and the hosts that it has heard of. */
  readonly process?: ProcessRun | undefined;
  readonly hosts?: readonly HostRun[] | undefined;
  /** Only on a named pipe (`pipe-key.ts`). */
  readonly secret?: string | undefined;
}

export type ClientNotice =
  | Hello
  /** It has said again which history it needs. */
  | { readonly kind: 'ready' }
  | {
      readonly kind: 'call';
      readonly id: number;
      readonly method: string;
      readonly args: unknown[];
    }
  /** Nobody waits for the result of this call. */
  | { readonly kind: 'cancel'; readonly id: number }
  /** It closes for good. */
  | { readonly kind: 'bye' };

/** Which nodes exist, which of them vote or live, and which have failed for good. */
export interface NodesNotice {
  readonly kind: 'nodes';
  readonly nodes: readonly (MemberRow & { readonly incarnation: number })[];
  readonly configuration: Configuration;
  /** Empty unless they leave no majority. */
  readonly failures: readonly NodeFailure[];
}

export interface Welcome {
  readonly kind: 'welcome';
  /** The newest version that both speak. */
  readonly protocol: number;
  readonly clusterId: string;
  readonly settings: Settings;
  readonly state: NodesNotice;
  /** Its sign of life was missing, so its leases were given a deadline. */
  readonly wasGivenUp: boolean;
  /** Of the host. Release 0.2.0 does not say it. */
  readonly pid?: number;
  /** See `Presence.hosts`. Releases up to 0.3.0 do not say it. */
  readonly hosts?: readonly HostRun[] | undefined;
  /** The version of each custom machine of a shared store that has one. */
  readonly machineVersions?: Readonly<Record<string, string>> | undefined;
  /** Only on a named pipe (`pipe-key.ts`). */
  readonly secret?: string | undefined;
}

export type GatewayNotice =
  | Welcome
  | NodesNotice
  /** The `hosts` of the welcome have changed. */
  | { readonly kind: 'hosts'; readonly hosts: readonly HostRun[] }
  /** Only a shared store sends it. */
  | { readonly kind: 'event'; readonly event: ClusterEvent }
  /** The gateway closes the connection. */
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

/** Throws `RAFT_WRONG_SERVER` unless the bytes are an object with a `kind`. */
export function readNotice<Notice>({ bytes, start, end }: ByteRange): Notice {
  try {
    const notice = JSON.parse(bytes.toString('utf8', start, end));
    if (typeof notice.kind === 'string') return notice;
  } catch {
    // The error below says more than that of the parser.
  }
  throw notUnderstood('a notice that cannot be read');
}

export function notUnderstood(found: string): RaftError {
  return new RaftError('RAFT_WRONG_SERVER', `${found}; expected the protocol of balsa`);
}

export function storeReplaced(): RaftError {
  const message = 'the data was removed or replaced while this store was open; open it again';
  return new RaftError('RAFT_STORAGE_LOST', message);
}

/** The version in which a gateway answers. */
export function protocolFor({ protocol, newestProtocol = protocol }: Hello): number {
  return Math.max(oldestProtocol, Math.min(newestProtocol, protocolVersion));
}

/** The data format of the release that a host runs. It says which commands the host knows. */
export function formatOfHost({ protocol, pid }: Welcome): number {
  if (protocol === oldestProtocol) return pid === undefined ? 3 : 4;
  if (protocol === 2) return 5;
  return protocol === 3 ? 6 : 7;
}

/**
 * Throws `RAFT_WRONG_SERVER` for another version, `RAFT_STORAGE_LOST` for another cluster, and
 * `RAFT_INVALID_OPTION` for other settings.
 */
export function checkAgreement(
  host: Pick<Welcome, 'protocol' | 'clusterId' | 'settings'>,
  guest: Pick<Hello, 'protocol' | 'newestProtocol' | 'clusterId' | 'settings'>,
): void {
  const { protocol: oldest, newestProtocol: newest = oldest } = guest;
  if (!(host.protocol >= oldest && host.protocol <= newest)) {
    throw new RaftError(
      'RAFT_WRONG_SERVER',
      `the process that runs the store speaks version ${host.protocol} of the protocol, and this ` +
        `one version ${newest}; run the same release of balsa in all processes`,
    );
  }
  if ((guest.clusterId ?? host.clusterId) !== host.clusterId) throw storeReplaced();
  for (const [name, value] of Object.entries(host.settings)) {
    const own: unknown = Object(guest.settings)[name];
    if (own === undefined || textOf(own) === textOf(value)) continue;
    const expected = `${textOf(value)}, as in the process that runs the store`;
    throw invalidOption(name, `is ${textOf(own)}`, expected);
  }
}

function textOf(setting: unknown): string {
  return JSON.stringify(Array.isArray(setting) ? [...setting].sort() : setting);
}
