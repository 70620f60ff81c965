/**
 * A peer: one process's client of a store that several processes share through a data directory.
 * This is the entry point of `src/sharing/`.
 *
 * One process, the host, runs the Raft nodes. The others reach the nodes through a socket
 * (`socket/`). The thread that serves this socket in the host is called the gateway (`gateway/`).
 * When a peer loses its host, it searches for the next one, and may become the host itself. The
 * application keeps the same store object throughout. `Peer` ties these parts together:
 *
 * - `HostSearch` connects to the host, or opens the cluster in this process.
 * - `RoamingActor` routes the store client's frames over the socket, or directly
 *   to the nodes if they are local.
 * - `LivenessSocket` shows a new host that this process is still alive, so that its leases survive
 *   a failover.
 * - `GatewayCalls` makes calls to the gateway itself.
 * - `LocalCluster` connects the client to the nodes while this peer is the host.
 */

import type { CodecName } from '../../api/codec.ts';
import { stopped } from '../../api/store-errors.ts';
import { isRaftError, packError } from '../../base/errors.ts';
import { EventHub } from '../../base/runtime/events.ts';
import { inMicrotask } from '../../base/runtime/promises.ts';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { type Clock, sleep, wallClockMs } from '../../base/time/clock.ts';
import type { EmbeddedClient } from '../../client/embedded-client.ts';
import { lostHostPrefix } from '../../client/failure.ts';
import {
  allocateFailures,
  FailureBoard,
  type NodeFailure,
} from '../../client/routing/failure-board.ts';
import { slotsMax } from '../../state-machine/memory/published.ts';
import { StoreReader } from '../../state-machine/reader.ts';
import { type SharedEvent, sharedEventKinds } from '../../status/shared-event.ts';
import { formatOfHost, type GatewayNotice, type Hello, type Welcome } from '../socket/notices.ts';
import { amendHosts, type HostRun } from '../socket/presence.ts';
import { GatewayCalls } from './gateway-calls.ts';
import type { HostConnection } from './host-connection.ts';
import { type Found, HostSearch } from './host-search.ts';
import { reclaimFolder } from './leftovers.ts';
import { type LivenessSocket, openLivenessSocket } from './liveness-socket.ts';
import { LocalCluster } from './local-cluster.ts';
import {
  helloOf,
  limitsOf,
  type PeerOptions,
  type PeerPlan,
  type PeerView,
} from './peer-options.ts';
import { RoamingActor } from './roaming-actor.ts';

/**
 * The minimum time that a host gets to complete the handshake, however short the call timeout is.
 */
const silenceMsMin = 2_000;
/** The backoff after a failed search for a host. */
const retryMs = { min: 50, max: 1_000 } as const;
/**
 * How long a peer that cannot become the host waits for a new gateway to contact it, before it
 * searches again.
 */
const withoutHostMs = 30_000;
/**
 * After stepping down, a host waits this long before reopening the directory, so that another
 * process can take over.
 */
const steppedDownMs = 500;

export class Peer<Store extends EmbeddedClient> implements PeerView {
  readonly store: Store;
  /** The codec of the stored values. */
  readonly codec: CodecName;
  readonly calls: GatewayCalls;
  readonly events: EventHub<SharedEvent> = new EventHub(sharedEventKinds);
  /** The process id of the latest host. */
  hostPid: number;
  readonly #plan: PeerPlan<Store>;
  readonly #clock: Clock;
  /**
   * A clock that keeps running while the process is frozen, so its times are comparable with the
   * host's.
   */
  readonly #steady: Clock;
  readonly #livenessSocket: LivenessSocket;
  readonly #search: HostSearch;
  #hello: Hello;
  readonly #actor: RoamingActor;
  readonly #failures: FailureBoard;
  readonly #closing = new AbortController();
  readonly #exit: Disposable;
  readonly #local: LocalCluster;
  #connection: HostConnection | undefined;
  /**
   * The data format version of the latest host. It never decreases, because an earlier release
   * cannot open the data of a later one.
   */
  #hostFormat: number;
  #haveNodesChanged = false;
  #following: Promise<void> = Promise.resolve();
  #yielding: Promise<void> | undefined;

  private constructor(
    plan: PeerPlan<Store>,
    livenessSocket: LivenessSocket,
    search: HostSearch,
    welcome: Welcome,
  ) {
    const { system } = plan.directory.folder;
    this.#clock = system.clock;
    this.#steady = system.clock.steady ?? system.clock;
    this.calls = new GatewayCalls(system.clock);
    const reader = new StoreReader([], this.#steady, undefined, plan.bounds);
    const { clusterId, settings, state } = welcome;
    const { nodes, codec, machines } = settings;
    const { owner } = livenessSocket;
    this.#plan = plan;
    this.hostPid = welcome.pid;
    this.#hostFormat = formatOfHost(welcome);
    this.#livenessSocket = livenessSocket;
    this.#search = search;
    search.onYieldRequest = () => this.#yield();
    this.#hello = {
      ...helloOf(plan, livenessSocket),
      clusterId,
      settings: { ...plan.settings, nodes, codec },
    };
    this.codec = codec;
    const actor = new RoamingActor(
      Number.parseInt(owner.slice(1, 5), 16),
      state.nodes,
      plan.bounds,
    );
    actor.onNotice = (notice) => this.#handleNotice(notice);
    this.#actor = actor;
    this.#local = new LocalCluster({
      actor,
      reader,
      clock: this.#clock,
      keepAlive: livenessSocket.keepAlive,
      turn: this.#turn,
      peerDown: () => this.store.peerDown(),
      stepDown: plan.isOperator ? undefined : (reason) => this.#stepDown(reason),
    });
    const { members } = actor;
    const failures = new FailureBoard(allocateFailures(slotsMax), members);
    this.#failures = failures;
    const options = { ...limitsOf(settings), ...plan.options };
    const hasHost = (): boolean => this.#connection !== undefined || actor.isLocal;
    const hostFormat = (): number => this.#hostFormat;
    const { findRevision } = this.calls;
    const storeId = system.files.idOf(plan.directory.folder.path);
    const peer = { owner, reader, findRevision, hasHost, hostFormat };
    const leave = (): Promise<void> => this.#leave();
    const setup = { actor, members, failures, options, machines, peer, storeId, leave };
    this.store = plan.createStore(
      { ...setup, budget: plan.budget, bounds: plan.bounds, keepAlive: livenessSocket.keepAlive },
      this,
    );
    // On exit, mark the liveness socket as dead. This gateway or the next one then revokes the
    // peer's leases and removes the file.
    this.#exit = system.atExit('last', () => plan.directory.folder.markEnded(owner));
  }

  /**
   * Creates a peer and connects it to the host, which may be this process. Rejects as
   * `HostSearch.find` and `checkFit` do, and then leaves nothing behind in the directory.
   */
  static async open<Store extends EmbeddedClient>(
    options: PeerOptions<Store>,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Peer<Store>> {
    const plan = { ...options, silenceMsMax: Math.max(silenceMsMin, options.requestTimeoutMs) };
    const isVisitor = !plan.host && !plan.delegate;
    if (!isVisitor) await reclaimFolder(plan.directory.folder, () => plan.directory.isInUse());
    const livenessSocket = await openLivenessSocket(plan.directory.folder, { isVisitor });
    const search = new HostSearch(plan);
    let found: Found | undefined;
    let peer: Peer<Store>;
    try {
      const timeoutMs = plan.startTimeoutMs;
      found = await search.find({
        hello: helloOf(plan, livenessSocket),
        signal,
        timeoutMs,
        graceMs: 0,
      });
      // The host may have only just created the socket directory.
      if (isVisitor) await livenessSocket.renew();
      if (search.hosted === undefined) await plan.checkFit?.(found.welcome);
      peer = new Peer(plan, livenessSocket, search, found.welcome);
    } catch (error) {
      found?.connection.close();
      await search.release();
      livenessSocket.withdraw();
      throw error;
    }
    const attached = peer.#attach(found);
    peer.#following = peer.#reconnectLoop(attached, found.connection);
    await attached.catch(() => undefined);
    return peer;
  }

  get isHost(): boolean {
    return this.#actor.isLocal;
  }

  /** The hosts that this peer knows of; see `Presence.hosts`. The last one may have exited. */
  get hosts(): readonly HostRun[] {
    return this.#hello.hosts ?? [];
  }

  get hasLivenessSocket(): boolean {
    return this.#livenessSocket.isShown();
  }

  /**
   * Closes the cluster if it runs in this process. The peer continues as a client of the next host.
   */
  #yield(): void {
    if (!this.#local.isAttached) return;
    this.#yielding ??= this.#closeLocalCluster().catch(() => undefined);
  }

  /**
   * The reconnect loop: whenever the connection is lost, finds the next host. Runs until the peer
   * is closed, and never rejects.
   */
  async #reconnectLoop(attached: Promise<void>, first: HostConnection): Promise<void> {
    const { signal } = this.#closing;
    await attached.catch(() => first.close());
    for (let connection: HostConnection | undefined = first; connection !== undefined;) {
      const rejection = await connection.closed;
      this.#recordHostFacts({ lostAt: wallClockMs() });
      this.#detach();
      if (!signal.aborted) this.events.emit({ kind: 'host-lost', at: this.#steady.nowMs() });
      // Pause, to avoid a busy loop with a gateway that rejects every connection.
      if (rejection !== undefined) await sleep(this.#clock, retryMs.min, { signal });
      connection = await this.#findNext();
    }
  }

  /**
   * Searches until it has attached to a host. Resolves to `undefined` if the peer is closed first.
   */
  async #findNext(): Promise<HostConnection | undefined> {
    const { signal } = this.#closing;
    const { startTimeoutMs: timeoutMs, silenceMsMax, host, delegate } = this.#plan;
    const beganMs = this.#clock.nowMs();
    for (const backoff = new ExponentialBackoff(retryMs); !signal.aborted;) {
      const graceMs = Math.max(this.#plan.graceMs, this.#yielding ? steppedDownMs : 0);
      await this.#yielding;
      this.#yielding = undefined;
      // A new gateway connects to every liveness socket, so an incoming connection signals that
      // there is a host.
      const visit = this.#livenessSocket.nextVisit();
      let found: Found | undefined;
      try {
        await this.#livenessSocket.renew();
        found = await this.#search.find({ hello: this.#hello, signal, timeoutMs, graceMs });
        await this.#attach(found);
        if (signal.aborted) found.connection.close();
        return found.connection;
      } catch (error) {
        found?.connection.close();
        this.#detach();
        if (signal.aborted) break;
        // If this host cannot reach its own gateway, no other process can reach its nodes, so step
        // down.
        if (this.#search.hosted)
          this.#yielding ??= this.#closeLocalCluster().catch(() => undefined);
        this.#emitFailure('takeover-failed', packError(error));
        // Another process may still succeed. If none does in time, make calls fail with this error.
        if (this.#clock.nowMs() - beganMs >= silenceMsMax) this.#failCalls(error);
        const isAway = !host && !delegate && isRaftError(error, 'RAFT_NODE_DOWN');
        const canOnlyWait = isAway && this.hasLivenessSocket;
        const alarms = { signal, until: canOnlyWait ? visit : undefined };
        await sleep(this.#clock, canOnlyWait ? withoutHostMs : backoff.next(), alarms);
      }
    }
    return undefined;
  }

  async #attach({ connection, welcome }: Found): Promise<void> {
    const { hosted } = this.#search;
    if (hosted !== undefined && !this.#local.isAttached) await this.#local.attach(hosted);
    this.#connection = connection;
    const kept = this.#livenessSocket.keepAlive.add(connection);
    void connection.closed.then(() => kept[Symbol.dispose]());
    this.hostPid = welcome.pid;
    this.#hello = { ...this.#hello, hosts: welcome.hosts };
    this.#hostFormat = formatOfHost(welcome);
    this.#actor.connect(connection, welcome.state);
    this.#setFailures(welcome.state.failures);
    this.calls.connect(connection);
    const { isHost, hostPid } = this;
    this.events.emit({ kind: 'host-found', isHost, hostPid, at: this.#steady.nowMs() });
    connection.onActivity = this.#turn;
    this.#haveNodesChanged = true;
    this.#turn();
    connection.sendNotice({ kind: 'ready' });
    if (welcome.wasGivenUp) void this.store.releaseHoldings();
  }

  #detach(): void {
    this.#connection = undefined;
    this.#actor.connect(undefined);
    this.calls.connect(undefined);
    if (!this.#actor.isLocal) this.#setFailures([]);
    this.store.peerDown();
  }

  /** Gives up the store, because the nodes in this process have failed. */
  #stepDown(reason: { readonly code?: string; readonly message: string }): void {
    this.#emitFailure('host-stepped-down', reason);
    this.#recordHostFacts({ hasSteppedDown: true });
    this.#yield();
  }

  /** Detaches the client from the cluster in this process, if any, and closes that cluster. */
  async #closeLocalCluster(): Promise<void> {
    this.#connection?.close();
    try {
      await this.#local.detach();
    } finally {
      await this.#search.release();
    }
  }

  /** Records facts about the latest host, to be passed to the next host in the hello. */
  #recordHostFacts(facts: Partial<HostRun>): void {
    if (this.#hello.hosts) this.#hello = { ...this.#hello, hosts: amendHosts(this.hosts, facts) };
  }

  #emitFailure(
    kind: 'takeover-failed' | 'host-stepped-down',
    { code = 'RAFT_WORKER_FAILED', message }: { readonly code?: string; readonly message: string },
  ): void {
    this.events.emit({ kind, code, message, at: this.#steady.nowMs() });
  }

  readonly #turn = (): void => {
    this.#actor.syncMemberTable();
    this.store.turn();
    // The client checks the member table before it drains its mailbox, but changes to the nodes
    // arrive through the mailbox. Run it again so that it sees them.
    while (this.#haveNodesChanged) {
      this.#haveNodesChanged = false;
      this.store.turn();
      this.store.peerDown();
    }
  };

  #handleNotice(notice: GatewayNotice): void {
    if (notice.kind === 'result') this.calls.settle(notice);
    if (notice.kind === 'hosts') this.#hello = { ...this.#hello, hosts: notice.hosts };
    if (notice.kind === 'event') this.#emitLater(notice.event);
    if (notice.kind !== 'nodes') return;
    this.#actor.updateNodes(notice);
    this.#setFailures(notice.failures);
    this.#haveNodesChanged = true;
  }

  /**
   * Emits an event in a microtask, because a listener may call the store, which is currently
   * draining its mailbox.
   */
  #emitLater(event: SharedEvent): void {
    void inMicrotask(() => this.events.emit(event));
  }

  #setFailures(failures: readonly NodeFailure[]): void {
    for (const nodeId of this.#actor.members.ids) this.#failures.clear(nodeId);
    for (const failure of failures) this.#failures.set(failure);
  }

  /**
   * Makes calls fail immediately with the error from a failed search, by marking all nodes as
   * failed. A frozen or absent host may come back, so those errors are ignored.
   */
  #failCalls(error: unknown): void {
    if (this.#actor.isLocal || !isRaftError(error)) return;
    const { code } = error;
    const message = lostHostPrefix + error.message;
    if (code === 'RAFT_TIMEOUT' || code === 'RAFT_NODE_DOWN') return;
    this.#setFailures(this.#actor.members.ids.map((nodeId) => ({ nodeId, code, message })));
    this.store.peerDown();
  }

  async #leave(): Promise<void> {
    this.#closing.abort(stopped('rejected'));
    this.calls.close();
    this.#connection?.sendNotice({ kind: 'bye' });
    this.#connection?.close();
    await this.#following;
    await this.#yielding;
    try {
      await this.#closeLocalCluster();
    } finally {
      this.#exit[Symbol.dispose]();
      this.#livenessSocket.remove();
      this.events.emit({ kind: 'closed', at: this.#steady.nowMs() });
      this.events.close(stopped('rejected'));
    }
  }
}
