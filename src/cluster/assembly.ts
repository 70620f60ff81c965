/**
 * Wires together the internal parts of a running cluster, and starts and stops them.
 *
 * An `Assembly` is the state behind the public `Cluster` class. It lives on the application's
 * thread and owns the supervisor (which starts and restarts the nodes' threads), the member table
 * (the list of nodes in shared memory), network fault injection and the cluster's events. With a
 * `dataDir` it also owns the nodes' directories and the gateway, the thread through which other
 * processes reach the nodes.
 *
 * Nodes report leadership changes, configurations, state digests and storage failures to the
 * supervisor. The assembly dispatches these reports to `Elections`, `ClusterMembers`,
 * `CorruptionMonitor` and `NodeFailures`, and emits the resulting `ClusterEvent`s.
 */

import type { Host } from '../actor/host.ts';
import type { Delivered } from '../actor/messages/messenger.ts';
import type { ChildSpec } from '../actor/supervisor/child-spec.ts';
import type { Inheritance } from '../actor/supervisor/preloads.ts';
import { Supervisor } from '../actor/supervisor/supervisor.ts';
import type { SupervisorEvent } from '../actor/supervisor/supervisor-event.ts';
import type { CodecName } from '../api/codec.ts';
import { packError, RaftError } from '../base/errors.ts';
import { startsOf } from '../base/memory/member-table.ts';
import { checkOptions } from '../base/options/options.ts';
import { EventHub } from '../base/runtime/events.ts';
import { atExit } from '../base/runtime/exit.ts';
import { allSettled } from '../base/runtime/promises.ts';
import { type Clock, systemClock, wallClockMs } from '../base/time/clock.ts';
import { shareBudget } from '../client/batches/call-board.ts';
import { type ClientPort, type PortOptions, portOptions } from '../client/port.ts';
import { wallClockOffset } from '../client/wall-clock.ts';
import type { NodeId } from '../raft/index.ts';
import type { Gauges } from '../replica/gauges.ts';
import { prepareInputLogs } from '../replica/input-log/input-log-file.ts';
import type { NodeNotice } from '../replica/node/node-notices.ts';
import { createRunningCode } from '../replica/node/running-code.ts';
import type { Access } from '../sharing/gateway/startup-record.ts';
import { type ClusterEvent, eventKinds } from '../status/event.ts';
import { assertSyncAllowed } from '../storage/directory/directory-lock.ts';
import { restoreCluster } from './backups/restore.ts';
import { saveBeforeClose } from './closing-snapshots.ts';
import { CorruptionMonitor } from './corruption-monitor.ts';
import { directoryOptionsOf } from './directories/directory-options.ts';
import { type LogCapacity, logCapacityOf } from './directories/log-capacity.ts';
import { NodeDirectories } from './directories/node-directories.ts';
import { withStoredCodec } from './directories/stored-codec.ts';
import { storedMembershipRecord } from './directories/stored-membership.ts';
import { Elections } from './elections.ts';
import { NetworkFaults } from './faults/network-faults.ts';
import { GatewayThread } from './gateway-thread.ts';
import { bulkBytesOf } from './inflight-window.ts';
import { handleLostClaim } from './lost-claim.ts';
import { probeMachines } from './machine-inputs.ts';
import { ClusterMembers, type MemberNode } from './members.ts';
import type { ReportedMembership } from './membership/member-list.ts';
import { NodeFailures } from './node-failures.ts';
import { inheritanceOf } from './node-preloads.ts';
import {
  runsMachines,
  type SharedParts,
  serialWindowOf,
  specOf,
  startsEmpty,
} from './node-spec.ts';
import { createHostThreads, nodeScriptUrlOf, startNodes } from './node-threads.ts';
import { OnceWarning } from './once-warning.ts';
import type { ResolvedOptions } from './options.ts';
import { waitForReplay } from './replay-wait.ts';
import { stopThreadsForExit } from './stop-on-exit.ts';

/**
 * The number of actor ids. An actor is a participant with a mailbox in shared memory: each node,
 * the supervisor and each open client.
 */
const actorsMax = 1024;

/**
 * The internals of one cluster. Construct it, call `start`, and call `close` even if that fails.
 */
export class Assembly implements AsyncDisposable {
  readonly options: ResolvedOptions;
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly networkFaults: NetworkFaults;
  readonly corruption: CorruptionMonitor;
  readonly failures: NodeFailures;
  readonly events: EventHub<ClusterEvent> = new EventHub(eventKinds);
  readonly startedMs: number = systemClock.nowMs();
  /** The number of elections won and of node restarts since the cluster started. */
  readonly counts: { elections: number; restarts: number } = { elections: 0, restarts: 0 };
  readonly #closing = new AbortController();
  readonly elections: Elections = new Elections(this);
  /** Handles the requests that the gateway forwards from operators, such as CLI commands. */
  onOperator: ((delivered: Delivered) => void) | undefined;
  /** Awaited on close. Resolves once no membership change is using threads or directories. */
  onClosing: (() => Promise<void>) | undefined;
  #data: NodeDirectories | undefined;
  readonly #access: Access | undefined;
  #gateway: GatewayThread | undefined;
  #hasStartFailed = false;
  readonly #capacity: LogCapacity;
  readonly #budget: ClientPort['budget'];
  /** The custom state machines that `#warnUnversioned` has already warned about. */
  readonly #unversioned = new Set<string>();
  readonly #onceWarning: OnceWarning;
  #hosts: readonly Host[] = [];
  #shared: SharedParts | undefined;
  #exit: Disposable | undefined;
  #disposal: Promise<void> | undefined;

  /**
   * `leaderId` looks up the current leader when a fault targets "the leader". `access` determines
   * which processes may connect to the gateway. Without it, the cluster has no gateway.
   */
  constructor(options: ResolvedOptions, leaderId: () => NodeId | undefined, access?: Access) {
    this.#access = access;
    this.options = withStoredCodec(options);
    this.#capacity = logCapacityOf(options);
    this.#budget = options.callBudget && shareBudget(options.callBudget, actorsMax);
    this.supervisor = new Supervisor({
      strategy: 'one-for-one',
      intensity: options.restart.intensity,
      periodMs: options.restart.periodMs,
      backoff: { initialMs: 10, factor: 2, maxMs: 1000 },
      // The extra id is for the router, which carries the messages of links that have a fault.
      actorsMax: actorsMax + 1,
      linkOptions: { bulkBytes: bulkBytesOf(this.#capacity) },
    });
    if (options.threads === 0) this.supervisor.space.clock.followFakeTime();
    const router = this.supervisor.allocateRouter();
    const allocateActor = (): number => this.supervisor.allocateActor();
    this.members = new ClusterMembers(options, allocateActor, storedMembershipRecord(options));
    this.failures = new NodeFailures(this);
    this.corruption = new CorruptionMonitor(this, options.corruptionCheckMs);
    this.networkFaults = new NetworkFaults({
      supervisor: this.supervisor,
      members: this.members,
      router,
      options,
      leaderId,
      onInstalled: (name) => this.emit({ kind: 'fault-installed', name, at: systemClock.nowMs() }),
      onHealed: (name) => this.emit({ kind: 'fault-healed', name, at: systemClock.nowMs() }),
    });
    this.#acceptClients();
    this.supervisor.subscribe((event) => this.#onSupervisor(event));
    this.#onceWarning = new OnceWarning(options);
    this.supervisor.messenger.onReceive((delivered) => this.#onNotice(delivered));
  }

  /** Sets up how the supervisor admits clients, which join it as guests. */
  #acceptClients(): void {
    // A client receives the nodes' store memories when it connects, not as part of its port,
    // because the application may keep a port after the cluster has closed.
    this.supervisor.guestDataOf = (actor) => this.members.stores.subscribe(actor);
    this.supervisor.peersOfGuests = () => this.members.table.actors;
    this.supervisor.checkGuestName = (name) => this.members.checkClientName(name);
    this.supervisor.onGuest = (actor, name) => {
      this.networkFaults.addClient(actor, name);
      const watch = this.supervisor.monitor(actor, () => {
        watch[Symbol.dispose]();
        this.networkFaults.removeClient(actor);
        this.members.stores.unsubscribe(actor);
      });
    };
  }

  /** The clock that timeouts are measured on. It runs slower in slow motion. */
  get clock(): Clock {
    return this.supervisor.space.clock.forLimits;
  }

  /** The codec to record in an export, or `undefined` if the existing data did not name one. */
  get codec(): CodecName | undefined {
    if (this.#data !== undefined) return this.#data.codec;
    const { statedCodec, codec, restoreFrom } = this.options;
    return restoreFrom === undefined ? codec : statedCodec;
  }

  /** The nodes' data directories, or `undefined` without a `dataDir`. */
  get data(): NodeDirectories | undefined {
    return this.#data;
  }

  get gateway(): GatewayThread | undefined {
    return this.#gateway;
  }

  /** Aborted when the cluster starts to close, which cancels every pending wait. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get isClosing(): boolean {
    return this.#disposal !== undefined;
  }

  /** Throws `RAFT_STOPPED` once closing has begun. */
  assertOpen(): void {
    if (this.isClosing) throw stopped();
  }

  emit(event: ClusterEvent): void {
    this.networkFaults.handleEvent(event);
    this.#gateway?.publish(event);
    this.events.emit(event);
  }

  /** Records the configuration that a leader reported, and emits an event if it has changed. */
  recordConfiguration(reported: ReportedMembership): void {
    if (!this.members.recordConfiguration(reported)) return;
    const { configuration } = reported;
    this.emit({ kind: 'configuration-changed', configuration, at: systemClock.nowMs() });
  }

  /**
   * Returns the specification from which the supervisor starts a node. Requires the shared parts
   * that `start` creates.
   */
  specOf(node: MemberNode): ChildSpec {
    return specOf(node, this.#shared as SharedParts, this.options);
  }

  /**
   * Connects all nodes, starts them unless `autostart` is false, and resolves when they are ready.
   * If no majority can serve, rejects with the error of a node's storage or state machine.
   */
  async start(): Promise<void> {
    const { nodes } = this.members;
    const { dataDir, recordTo, restoreFrom } = this.options;
    if (dataDir !== undefined) this.#prepareDisk(dataDir);
    const memories = nodes.flatMap(({ memory }) => memory ?? []);
    const lastIndex = restoreFrom === undefined ? 0 : await restoreCluster(this.options, memories);
    if (recordTo !== undefined) await prepareInputLogs(recordTo, 'recordTo');
    await this.#data?.open(lastIndex);
    await this.#gateway?.removeLeftovers();
    const inheritance = await inheritanceOf(this.options);
    const worker = nodeScriptUrlOf(this.options);
    const machineInputs = await probeMachines(this.options, inheritance);
    const shared = this.#createSharedParts(worker, inheritance);
    const probed = { ...shared, machineInputs };
    // A thread that starts later may find other files, so it needs a probe of its own.
    this.#shared = this.options.threads === 0 ? probed : shared;
    const connecting = nodes.flatMap((node, at) =>
      nodes.slice(at + 1).map((peer) => this.supervisor.connect(node.actor, peer.actor)),
    );
    for (const { id } of nodes) this.networkFaults.addNode(id);
    const { autostart } = this.options;
    const listen = (): Promise<void> | undefined =>
      this.#gateway?.start(this.#data?.clusterId ?? '', inheritance);
    const isNeeded = this.#gateway?.isNeededAtStartup;
    const starting = startNodes(this.options, worker, () => [
      // Start the nodes before the gateway, because they take longer.
      ...nodes.map((node) =>
        autostart
          ? this.supervisor.start(specOf(node, probed, this.options))
          : this.supervisor.prepare(this.specOf(node)),
      ),
      isNeeded && listen(),
    ]);
    await Promise.all([...connecting, ...starting]);
    if (autostart) await this.#waitUntilServing();
    this.#gateway?.markStepDone('replay');
    await this.#data?.recordPaths();
    if (!isNeeded) listen()?.catch(() => undefined);
  }

  /** Creates the threads that nodes share, and gathers what the specs of all nodes need. */
  #createSharedParts(worker: URL, inheritance: Inheritance): SharedParts {
    const { dataDir } = this.options;
    this.#hosts = createHostThreads(this.options, worker, this.supervisor);
    const wallClockOffsetMs = wallClockOffset(wallClockMs, this.supervisor.space.clock);
    return {
      members: this.members,
      data: this.#data,
      hosts: this.#hosts,
      worker,
      calendarOffsetMs: wallClockOffsetMs,
      gateway: this.#gateway,
      inheritance,
      runningCode: createRunningCode(Object.keys(this.options.machines)),
      capacity: this.#capacity,
      corruption: this.corruption,
      isOpening: () =>
        dataDir !== undefined && this.options.autostart && !this.elections.wasTriggered,
    };
  }

  /**
   * Checks that a majority can serve. Unless the cluster is new and in memory, also triggers the
   * first election and waits while the nodes replay a long log from the previous run.
   */
  async #waitUntilServing(): Promise<void> {
    const { nodes } = this.members;
    const { dataDir, machines } = this.options;
    if (dataDir !== undefined || Object.keys(machines).length > 0)
      await this.failures.assertMajorityCanServe();
    if (startsEmpty(this.options)) return;
    const terms = nodes.map((node) => node.gauges().currentTerm);
    this.elections.triggerElection(Math.max(...terms));
    const readProgress = (): Gauges[] => nodes.map((node) => node.gauges());
    if (dataDir === undefined || !runsMachines(this.options)) {
      return await waitForReplay(readProgress, systemClock);
    }
    // Only the replay shows whether the state machines' code reproduces the acknowledged state.
    await waitForReplay(readProgress, systemClock, () => this.failures.hasMajority);
    await this.failures.assertMajorityCanServe();
  }

  /** Marks the start as failed, so that `close` rolls back what the start wrote to disk. */
  markStartFailed(error: unknown): void {
    this.#hasStartFailed = true;
    this.#data?.markStartFailed(error, { hadPeers: this.#gateway?.isNeededAtStartup === true });
  }

  #prepareDisk(dataDir: Readonly<Record<string, string>>): void {
    assertSyncAllowed(Object.values(dataDir).join(', '));
    this.#data = new NodeDirectories(directoryOptionsOf(this.options, dataDir));
    this.#data.recordFootprint();
    this.#data.onLost = (nodeId, error) => handleLostClaim(this, nodeId, error);
    const { supervisor, members, options } = this;
    const access = this.#access;
    this.#gateway = access && new GatewayThread({ supervisor, members, options, access });
    this.#exit = atExit('stop', (code) => {
      stopThreadsForExit(this, this.#hosts);
      this.#gateway?.removeSocket(code);
    });
  }

  /**
   * Restarts the given nodes, or starts them if they are down. If a node cannot serve, rejects with
   * its error once all the other starts have finished.
   */
  async restart(ids: readonly NodeId[]): Promise<void> {
    for (const id of ids) {
      this.assertOpen();
      if (this.failures.has(id) || this.#data?.hasVoidClaim(id)) await this.#data?.retry(id);
    }
    const starts = await allSettled(ids.map((id) => this.supervisor.restart(id)));
    // A membership change may have removed some of these nodes in the meantime.
    const { table, leaving } = this.members;
    const staying = ids.filter((id) => table.withId(id) !== undefined && !leaving.has(id));
    for (const [at, start] of starts.entries()) {
      if (start.status === 'rejected' && staying.includes(ids[at] ?? '')) throw start.reason;
    }
    const [startError] = (await this.failures.startErrorsOf(staying)).values();
    if (startError !== undefined) throw startError;
  }

  /** Treats a node as if its storage had failed with this error. */
  fail(nodeId: NodeId, error: unknown): void {
    const { incarnation } = this.supervisor.child(nodeId);
    this.failures.handleStorageFailure({ nodeId, incarnation, error: packError(error) });
  }

  /** Creates a port: the plain data with which any thread can open a client of this cluster. */
  openPort(given?: PortOptions): ClientPort {
    // As the callback of `names.map`, the method receives a name.
    const isName = typeof given === 'string' || typeof given === 'number';
    const { memoryReads, resendMs } = checkOptions(portOptions, isName ? {} : (given ?? {}));
    this.assertOpen();
    const { table, failures, storeSize } = this.members;
    return {
      guest: this.supervisor.openPort(table.actors),
      members: table.memory,
      failures,
      storeSize,
      machines: Object.keys(this.options.machines),
      run: this.options.newClusterId,
      budget: this.#budget,
      memoryReads,
      options: {
        resendMs,
        requestTimeoutMs: this.options.requestTimeoutMs,
        retry: this.options.retry,
        outstandingMax: this.options.outstandingMax,
        outstandingBytesMax: this.options.outstandingBytesMax,
        watchesMax: this.options.watchesMax,
        batchBytesMax: this.options.entryBytesMax,
        valueBytesMax: this.options.valueBytesMax,
        serialWindowMax: serialWindowOf(this.options),
        seed: this.options.seed,
        codec: this.options.codec,
      },
    };
  }

  /** Stops all threads. Idempotent. `before` is closed first, while the nodes still run. */
  close(before?: AsyncDisposable): Promise<void> {
    this.#disposal ??= this.#close(before);
    return this.#disposal;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(before: AsyncDisposable | undefined): Promise<void> {
    this.#closing.abort(stopped());
    await before?.[Symbol.asyncDispose]();
    await this.onClosing?.();
    await this.corruption.settled;
    if (!this.#hasStartFailed) await saveBeforeClose(this);
    await this.networkFaults.close();
    await this.supervisor[Symbol.asyncDispose]();
    for (const host of this.#hosts) await host.close();
    this.#exit?.[Symbol.dispose]();
    this.#gateway?.removeSocket();
    await this.#data?.close();
    this.members.release();
    this.emit({ kind: 'closed', at: systemClock.nowMs() });
    this.events.close(stopped());
  }

  /** Dispatches a message that a node or the gateway has sent to the supervisor. */
  #onNotice(delivered: Delivered): void {
    const notice = delivered.message as NodeNotice;
    // Ignore a notice that a removed node sent just before it stopped.
    if ('nodeId' in notice && !this.members.table.withId(notice.nodeId)) return;
    if (notice.kind.startsWith('operator-')) this.onOperator?.(delivered);
    else if (notice.kind === 'leadership') this.elections.handleRoleChange(notice);
    else if (notice.kind === 'membership') this.recordConfiguration(notice);
    else if (notice.kind === 'digest') this.corruption.handleDigest(notice);
    else if (notice.kind === 'unversioned') this.#warnUnversioned(notice.slot);
    else if (notice.kind === 'storage') this.failures.handleStorageFailure(notice);
    else if (notice.kind === 'once-records') this.#onceWarning.report(notice);
    else if (notice.kind === 'store-nearly-full') this.emit({ ...notice, at: systemClock.nowMs() });
  }

  /** `slot` is the state machine's key in the `machines` option, or `''` for `stateMachine`. */
  #warnUnversioned(slot: string): void {
    if (this.#unversioned.has(slot)) return;
    this.#unversioned.add(slot);
    const which = slot === '' ? "The 'stateMachine'" : `The state machine '${slot}'`;
    const message =
      `${which} is replaying commands that were logged before it had a 'version'. Make sure ` +
      'that the current code applies them in the same way as the code that logged them.';
    process.emitWarning(message, { code: 'RAFT_WRONG_MACHINE' });
  }

  #onSupervisor(event: SupervisorEvent): void {
    if (event.kind === 'connected' || event.kind === 'disconnected') return;
    const { id: nodeId, at } = event;
    const row = this.members.table.withId(nodeId);
    if (row === undefined) return;
    if (event.kind === 'started') {
      this.failures.handleStarted(nodeId);
    } else if (event.kind === 'ready') {
      this.failures.handleReady(nodeId, event.incarnation);
      // Events report how often this node has started, whereas the supervisor counts per actor id.
      const incarnation = startsOf(row, event.incarnation);
      if (incarnation > 1) this.counts.restarts += 1;
      this.emit({ kind: 'node-started', nodeId, incarnation, at });
    } else if (event.kind === 'down') {
      this.members.clearShortage(row);
      this.elections.handleNodeExit(nodeId);
      const isLeaving = this.members.leaving.has(nodeId);
      if (!isLeaving) this.emit({ kind: 'node-down', nodeId, reason: event.reason, at });
    } else if (event.kind === 'gave-up') {
      this.failures.handleGivenUp(nodeId);
      this.emit({ kind: 'node-given-up', nodeId, at });
    }
  }
}

export function stopped(): RaftError {
  return new RaftError('RAFT_STOPPED', 'The cluster is closed. Create a new one.', {
    details: { outcome: 'rejected' },
  });
}
