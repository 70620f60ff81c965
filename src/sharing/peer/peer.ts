/**
 * A peer: one client of a directory, from its opening to its close, whichever process runs the
 * cluster in that time. When it loses its host, it looks for the next one, and may become that.
 */

import { type Guest, openGuest } from '../../actor/guest.js';
import type { CodecName } from '../../api/codec.js';
import { stopped } from '../../api/refusal.js';
import { lostHost } from '../../client/failure.js';
import type { ClientOptions } from '../../client/options.js';
import { type FeedRecord, MemoryFeed } from '../../client/reads/memory-feed.js';
import {
  allocateFailures,
  FailureBoard,
  type NodeFailure,
} from '../../client/routing/failure-board.js';
import type { Directories } from '../../cluster/directories/layout.js';
import { isRaftError } from '../../errors.js';
import { MemberTable } from '../../memory/member-table.js';
import { atExit } from '../../runtime/exit.js';
import { slotsMax } from '../../store/memory/published.js';
import { StoreReader } from '../../store/reader.js';
import { ExponentialBackoff } from '../../time/backoff.js';
import { calendarMs, limitClock, sleep, systemClock } from '../../time/clock.js';
import {
  type GatewayNotice,
  type Hello,
  protocolVersion,
  type Settings,
  type Welcome,
} from '../socket/notices.js';
import { SocketFolder, socketFolderOf } from '../socket/socket-folder.js';
import { GatewayCalls } from './gateway-calls.js';
import type { HostConnection } from './host-connection.js';
import { type Found, type Hosted, HostSearch, type SearchPlan } from './host-search.js';
import { RoamingActor } from './roaming-actor.js';
import { SharedClient } from './shared-client.js';
import { type Sign, showSign } from './sign.js';

export interface PeerOptions extends Pick<SearchPlan, 'directories' | 'host'> {
  /** The directories of the founders, also of those that are gone. They place the sockets. */
  readonly founders: Directories;
  readonly isOperator: boolean;
  /**
   * What it expects of the first host. All later ones must have the founders and the codec of that.
   */
  readonly settings: Partial<Settings>;
  /** Its own limits. `codec` is the one by which it reads values. Default: that of the store. */
  readonly options: ClientOptions;
  readonly requestTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** How long it leaves the directory to others when its host has ended. */
  readonly graceMs: number;
}

type PeerPlan = PeerOptions & SearchPlan;

/** A host gets at least so long for its welcome, however short the time limit of calls is. */
const silenceMsMin = 2_000;
/** After an attempt has failed, the next one waits for so long, and then longer. */
const retryMs = { min: 50, max: 1_000 } as const;

export class Peer {
  readonly store: SharedClient;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  readonly calls: GatewayCalls = new GatewayCalls();
  readonly #plan: PeerPlan;
  readonly #sign: Sign;
  readonly #search: HostSearch;
  readonly #hello: Hello;
  readonly #actor: RoamingActor;
  readonly #failures: FailureBoard;
  readonly #reader = new StoreReader([], systemClock);
  readonly #closing = new AbortController();
  readonly #exit: Disposable;
  #connection: HostConnection | undefined;
  #guest: Guest | undefined;
  #haveNodesChanged = false;
  #following: Promise<void> = Promise.resolve();
  #yielding: Promise<void> | undefined;

  private constructor(plan: PeerPlan, sign: Sign, search: HostSearch, welcome: Welcome) {
    const { clusterId, settings, state } = welcome;
    const { nodes, codec, machines, tickMs } = settings;
    const { owner } = sign;
    this.#plan = plan;
    this.#sign = sign;
    this.#search = search;
    this.#hello = {
      ...helloOf(plan, sign),
      clusterId,
      settings: { ...plan.settings, nodes, codec },
    };
    this.codec = codec;
    const actor = new RoamingActor(Number.parseInt(owner.slice(1, 5), 16), state.nodes);
    actor.onNotice = (notice) => this.#hear(notice);
    this.#actor = actor;
    const { members } = actor;
    const failures = new FailureBoard(allocateFailures(slotsMax), members);
    this.#failures = failures;
    const options = { ...limitsOf(settings), ...plan.options };
    const peer = { owner, reader: this.#reader, findRevision: this.calls.findRevision };
    const leave = (): Promise<void> => this.#leave();
    this.store = new SharedClient(
      { actor, members, failures, options, machines, tickMs, peer, calendar: calendarMs, leave },
      () => actor.isLocal,
    );
    this.#exit = atExit('last', () => this.#leaveAtExit());
  }

  /** Rejects as `HostSearch.find` does. Then nothing of it is left in the directory. */
  static async open(
    options: PeerOptions,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Peer> {
    const folder = new SocketFolder(socketFolderOf(options.founders));
    const silenceMsMax = Math.max(silenceMsMin, options.requestTimeoutMs);
    const plan = { ...options, folder, silenceMsMax };
    const sign = await showSign(plan.folder);
    const search = new HostSearch(plan);
    let found: Found | undefined;
    let peer: Peer;
    try {
      const timeoutMs = plan.startTimeoutMs;
      found = await search.find({ hello: helloOf(plan, sign), signal, timeoutMs, graceMs: 0 });
      peer = new Peer(plan, sign, search, found.welcome);
    } catch (error) {
      found?.connection.close();
      await search.release();
      sign.withdraw();
      throw error;
    }
    const attached = peer.#attach(found);
    peer.#following = peer.#follow(attached, found.connection);
    await attached.catch(() => undefined);
    return peer;
  }

  /** Closes the cluster if it runs here, and goes on as a client of the next host. */
  yield(): void {
    if (this.#guest === undefined) return;
    this.#yielding ??= this.#moveOut().catch(() => undefined);
  }

  /** Never rejects. It ends with the close. */
  async #follow(attached: Promise<void>, first: HostConnection): Promise<void> {
    const { signal } = this.#closing;
    await attached.catch(() => first.close());
    for (let connection: HostConnection | undefined = first; connection !== undefined; ) {
      const refusal = await connection.closed;
      this.#detach();
      await this.#yielding;
      this.#yielding = undefined;
      // A gateway that ends each connection must not be asked without a pause.
      if (refusal !== undefined) await sleep(limitClock, retryMs.min, { signal });
      connection = await this.#findNext();
    }
  }

  /** `undefined` once it closes. */
  async #findNext(): Promise<HostConnection | undefined> {
    const { signal } = this.#closing;
    const { graceMs, startTimeoutMs: timeoutMs, silenceMsMax } = this.#plan;
    const beganMs = limitClock.nowMs();
    for (const backoff = new ExponentialBackoff(retryMs); !signal.aborted; ) {
      let found: Found | undefined;
      try {
        await this.#sign.renew();
        found = await this.#search.find({ hello: this.#hello, signal, timeoutMs, graceMs });
        await this.#attach(found);
        if (signal.aborted) found.connection.close();
        return found.connection;
      } catch (error) {
        found?.connection.close();
        this.#detach();
        // Another process may still succeed. If none does, calls say why.
        if (limitClock.nowMs() - beganMs >= silenceMsMax) this.#report(error);
        await sleep(limitClock, backoff.next(), { signal });
      }
    }
    return undefined;
  }

  async #attach({ connection, welcome }: Found): Promise<void> {
    const { hosted } = this.#search;
    if (hosted !== undefined && this.#guest === undefined) await this.#moveIn(hosted);
    this.#connection = connection;
    this.#actor.connect(connection, welcome.state);
    this.#noteFailures(welcome.state.failures);
    this.calls.connect(connection);
    connection.onActivity = this.#turn;
    this.#haveNodesChanged = true;
    this.#turn();
    connection.tell({ kind: 'ready' });
    if (welcome.wasGivenUp) void this.store.endHoldings();
  }

  #detach(): void {
    this.#connection = undefined;
    this.#actor.connect(undefined);
    this.calls.connect(undefined);
    if (!this.#actor.isLocal) this.#noteFailures([]);
    this.store.peerDown();
  }

  /** The cluster runs here, so the client takes its rings and reads its memory. */
  async #moveIn(hosted: Hosted): Promise<void> {
    const port = await hosted.port();
    this.#guest = await openGuest(port.guest, (context) => {
      this.#actor.moveIn({ context, members: new MemberTable(port.members) });
      const feed = new MemoryFeed(context.data as FeedRecord);
      this.#reader.open(feed);
      return {
        turn: () => {
          this.#turn();
          return false;
        },
        peerDown: () => this.store.peerDown(),
        close: () => feed.close(),
      };
    });
  }

  async #moveOut(): Promise<void> {
    const guest = this.#guest;
    this.#guest = undefined;
    this.#reader.close();
    this.#connection?.close();
    this.#actor.moveIn();
    try {
      await guest?.close();
    } finally {
      await this.#search.release();
    }
  }

  readonly #turn = (): void => {
    this.#actor.followTable();
    this.store.turn();
    // The client looks at the table before it reads its mail, and a notice is part of the mail.
    while (this.#haveNodesChanged) {
      this.#haveNodesChanged = false;
      this.store.turn();
      this.store.peerDown();
    }
  };

  #hear(notice: GatewayNotice): void {
    if (notice.kind === 'result') this.calls.settle(notice);
    if (notice.kind !== 'nodes') return;
    this.#actor.noteNodes(notice);
    this.#noteFailures(notice.failures);
    this.#haveNodesChanged = true;
  }

  #noteFailures(failures: readonly NodeFailure[]): void {
    for (const nodeId of this.#actor.members.ids) this.#failures.clear(nodeId);
    for (const failure of failures) this.#failures.set(failure);
  }

  /** A host that is frozen or absent may come back. Any other error makes calls fail at once. */
  #report(error: unknown): void {
    if (this.#actor.isLocal || !isRaftError(error)) return;
    const { code } = error;
    const message = lostHost + error.message;
    if (code === 'RAFT_TIMEOUT' || code === 'RAFT_NODE_DOWN') return;
    this.#noteFailures(this.#actor.members.ids.map((nodeId) => ({ nodeId, code, message })));
    this.store.peerDown();
  }

  async #leave(): Promise<void> {
    this.#closing.abort(stopped('rejected'));
    this.calls.close();
    this.#connection?.tell({ kind: 'bye' });
    this.#connection?.close();
    await this.#following;
    try {
      await this.#moveOut();
    } finally {
      this.#exit[Symbol.dispose]();
      this.#sign.remove();
    }
  }

  /** The gateway, or the next one, ends its leases and removes the file. */
  #leaveAtExit(): void {
    this.#plan.folder.markEnded(this.#sign.owner);
  }
}

function helloOf({ isOperator, settings }: PeerPlan, { owner }: Sign): Hello {
  return { kind: 'hello', protocol: protocolVersion, owner, isOperator, settings };
}

function limitsOf({
  codec,
  entryBytesMax,
  valueBytesMax,
  outstandingMax,
}: Settings): ClientOptions {
  const window = { outstandingMax, serialWindowMax: outstandingMax };
  return { codec, batchBytesMax: entryBytesMax, valueBytesMax, ...window };
}
