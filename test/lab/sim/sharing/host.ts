/**
 * Provides the host of a simulated shared store: the simulated nodes, the real gateway that serves
 * other processes, and the host's own client. It is the virtual-time counterpart of
 * `cluster/shared/hosting.ts`.
 */
import type { ActorContext, Behavior } from '../../../../src/actor/behavior.ts';
import type { ActorId } from '../../../../src/actor/space.ts';
import { RaftError } from '../../../../src/base/errors.ts';
import type { MemberTable } from '../../../../src/base/memory/member-table.ts';
import { EventHub } from '../../../../src/base/runtime/events.ts';
import { sleep, type Timer } from '../../../../src/base/time/clock.ts';
import type { ClientActor } from '../../../../src/client/client-actor.ts';
import { allocateFailures, FailureBoard } from '../../../../src/client/routing/failure-board.ts';
import { boundsOf } from '../../../../src/lab/sim/bounds.ts';
import { Inbox } from '../../../../src/lab/sim/inbox.ts';
import type { SimNode } from '../../../../src/lab/sim/node.ts';
import { firstClientActor, type World } from '../../../../src/lab/sim/world.ts';
import { allocateGauges } from '../../../../src/replica/gauges.ts';
import {
  allocateTimeline,
  RevisionTimeline,
} from '../../../../src/replica/node/revision-timeline.ts';
import { startGateway } from '../../../../src/sharing/gateway/gateway.ts';
import type { Access, GatewayRecord } from '../../../../src/sharing/gateway/startup-record.ts';
import type { Hosted, LocalClient } from '../../../../src/sharing/peer/hosted.ts';
import type { Settings } from '../../../../src/sharing/socket/notices.ts';
import { hostName, type SocketFolder } from '../../../../src/sharing/socket/socket-folder.ts';
import { slotsMax } from '../../../../src/state-machine/memory/published.ts';
import { type ClusterEvent, eventKinds } from '../../../../src/status/event.ts';
import type { SimulatedKernel } from '../system/kernel.ts';
import type { SimulatedProcess } from '../system/process.ts';

const gatewayActor = firstClientActor;
const localActor = firstClientActor + 1;
/** The actor ids of the gateway and of the host's own client. */
export const hostActors: readonly ActorId[] = [gatewayActor, localActor];
export const clusterId = 'simulated';

export interface HostParts {
  readonly world: World;
  readonly kernel: SimulatedKernel;
  readonly process: SimulatedProcess;
  readonly folder: SocketFolder;
  readonly access: Access;
  readonly settings: Settings;
  /** Whether the process cannot open files now. */
  readonly isSick: () => boolean;
  /** Returns an incarnation number that no actor of any host has used. */
  readonly nextIncarnation: () => number;
  /** Called when the host has closed. */
  readonly unlock: () => void;
}

export class SimulatedHost implements Hosted {
  readonly members: MemberTable;
  readonly failures: FailureBoard;
  readonly parts: HostParts;
  endedAtMs: number = Number.POSITIVE_INFINITY;
  isEnded = false;
  readonly #events = new EventHub<ClusterEvent>(eventKinds);
  readonly #record: GatewayRecord;
  /** The gateway's thread. Like a process, it closes its sockets when it exits. */
  #gateway: SimulatedProcess | undefined;

  /** Starts the nodes. */
  constructor(parts: HostParts) {
    const { world, process, folder, access, settings } = parts;
    const failures = allocateFailures(slotsMax);
    const all = world.members.all.map((row) => {
      return { ...row, gauges: allocateGauges(), timeline: allocateTimeline() };
    });
    const nodes = { all, stores: world.slots.createSource().memories, lastRun: undefined };
    this.parts = parts;
    this.members = world.members;
    this.failures = new FailureBoard(failures, world.members);
    this.#record = {
      ...{ places: folder.places, access, clusterId, settings, pid: process.pid },
      ...{ machineVersions: undefined, members: world.members.memory, failures, nodes },
      bounds: boundsOf(world.setup.options),
    };
    const timelines = all.map(({ timeline }) => new RevisionTimeline(timeline));
    world.host.begin();
    world.gateway = {
      actor: gatewayActor,
      hasPeers: folder.livenessSockets.length > 0,
      drained: ({ row, booted }) => {
        if (booted)
          timelines[row.slot]?.recordTurn(world.time.nowMs(), booted.machine, world.host.run);
      },
    };
    world.wiring.space.setIncarnation(gatewayActor, parts.nextIncarnation());
    for (const node of world.nodes) node.start();
  }

  /** Starts the gateway, and resolves when it is listening. */
  async startGateway(): Promise<void> {
    const { world, kernel, folder, process } = this.parts;
    const thread = kernel.spawn();
    this.#gateway = thread;
    if (process.isFrozen) thread.freeze();
    folder.removeWithDrafts(hostName);
    if (this.isEnded) return thread.kill();
    let behavior: Behavior | undefined;
    let timer: Timer | undefined;
    const { actor, wake } = this.#link(gatewayActor, thread, () => {
      if (behavior === undefined) return;
      behavior.turn();
      timer?.[Symbol.dispose]();
      const delayMs = (behavior.dueMs?.() ?? Number.POSITIVE_INFINITY) - world.time.nowMs();
      if (Number.isFinite(delayMs)) timer = thread.clock.setTimer(Math.max(0, delayMs), wake);
    });
    const incarnation = world.wiring.space.incarnation(gatewayActor);
    // Only operator calls need the rest of the context, and the simulation makes none.
    const messenger = { accept: () => false };
    const { space: shared } = world.wiring;
    const space = {
      clock: world.time,
      incarnation: shared.incarnation.bind(shared),
      quietMs: shared.quietMs.bind(shared),
      setWaiting: shared.setWaiting.bind(shared),
    };
    const context = { ...actor, space, incarnation, wake, messenger, data: this.#record };
    const starting = startGateway(context as unknown as ActorContext<GatewayRecord>, thread);
    behavior = await starting;
    wake();
  }

  /** Crashes the gateway. The supervisor restarts it after `restartsAfterMs`, if that is set. */
  crashGateway(restartsAfterMs: number | undefined): void {
    const { world, process } = this.parts;
    if (!this.#gateway?.isAlive) return;
    this.#gateway.kill();
    world.wiring.space.setIncarnation(gatewayActor, 0);
    if (restartsAfterMs === undefined) return;
    process.clock.setTimer(restartsAfterMs, () => {
      if (this.isEnded) return;
      world.wiring.space.setIncarnation(gatewayActor, this.parts.nextIncarnation());
      this.startGateway().catch(() => undefined);
    });
  }

  async enter(client: LocalClient): Promise<{ close(): Promise<void> }> {
    const { world, process } = this.parts;
    await sleep(process.clock, 1);
    const incarnation = this.parts.nextIncarnation();
    let isLinked = true;
    world.wiring.space.setIncarnation(localActor, incarnation);
    const turn = (): unknown => isLinked && client.turn();
    const { actor } = this.#link(localActor, process, turn, () => isLinked && client.peerDown());
    for (const node of world.nodes) {
      node.notify(({ replica }) => replica.attachClient(localActor, incarnation));
    }
    client.begin(actor, world.slots.createSource());
    return {
      close: async () => {
        isLinked = false;
        if (this.isEnded) return;
        world.wiring.space.setIncarnation(localActor, 0);
        for (const node of world.nodes)
          node.notify(({ replica }) => replica.detachClient(localActor));
      },
    };
  }

  /** Makes the disks of these nodes fail. */
  fail(nodes: readonly SimNode[]): void {
    for (const node of nodes) {
      const failure = { nodeId: node.id, code: 'RAFT_STORAGE_FAILED', message: 'EMFILE' };
      this.failures.set(failure);
      node.crash();
      const at = this.parts.world.time.nowMs();
      this.parts.process.later(() => this.#events.emit({ kind: 'storage-failed', ...failure, at }));
    }
  }

  async restart(id: string): Promise<void> {
    const { world, process, isSick } = this.parts;
    await sleep(process.clock, 20);
    if (this.isEnded || isSick()) throw cannotOpenFiles();
    this.failures.clear(id);
    world.slots.withId(id)?.start();
    world.countCoverage('node healed');
  }

  onAny(listener: (event: ClusterEvent) => void): Disposable {
    return this.#events.onAny(listener);
  }

  freeze(): void {
    this.#gateway?.freeze();
    for (const node of this.parts.world.nodes) if (node.isUp) node.pause();
  }

  thaw(): void {
    this.#gateway?.thaw();
    for (const node of this.parts.world.nodes) node.resume();
  }

  async close(): Promise<void> {
    const { process, world, folder, unlock } = this.parts;
    await sleep(process.clock, world.prng.int(0, 20));
    this.#gateway?.kill();
    await sleep(process.clock, world.prng.pick([1, 20, 300]));
    this.end();
    folder.removeWithDrafts(hostName);
    unlock();
  }

  /** Terminates all threads of the host. */
  end(): void {
    const { world } = this.parts;
    if (this.isEnded) return;
    this.isEnded = true;
    this.#gateway?.kill();
    for (const node of world.nodes) node.crash();
    for (const actor of hostActors) world.wiring.space.setIncarnation(actor, 0);
    world.host.end();
    this.endedAtMs = world.time.nowMs();
  }

  /** Creates an actor's mailbox. `turn` runs on the actor's thread whenever it is woken. */
  #link(
    id: ActorId,
    thread: SimulatedProcess,
    turn: () => unknown,
    peerDown: () => unknown = turn,
  ): { readonly actor: ClientActor; readonly wake: () => void } {
    const { wiring, extraActors } = this.parts.world;
    const mailbox = new Inbox();
    let isWoken = false;
    const wake = (): void => {
      if (isWoken) return;
      isWoken = true;
      thread.later(() => {
        isWoken = false;
        turn();
      });
    };
    extraActors.get(id)?.discard();
    extraActors.set(id, {
      receive: (frame) => {
        mailbox.put(frame);
        wake();
      },
      peerDown: () => thread.later(peerDown),
      discard: () => mailbox.clear(),
    });
    const link = (peer: ActorId): ReturnType<ClientActor['link']> => wiring.wire(id, peer);
    return { actor: { id, space: wiring.space, mailbox, link }, wake };
  }
}

export function cannotOpenFiles(): RaftError {
  return new RaftError('RAFT_STORAGE_FAILED', 'EMFILE: too many open files');
}
