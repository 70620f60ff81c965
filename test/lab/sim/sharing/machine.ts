/**
 * Provides a simulated machine with one data directory, whose processes open it as a shared store
 * using the real code.
 */

import { sleep } from '../../../../src/base/time/clock.ts';
import { EmbeddedClient } from '../../../../src/client/embedded-client.ts';
import { boundsOf } from '../../../../src/lab/sim/bounds.ts';
import type { World } from '../../../../src/lab/sim/world.ts';
import type { Hosted, SharedDirectory } from '../../../../src/sharing/peer/hosted.ts';
import { Peer } from '../../../../src/sharing/peer/peer.ts';
import type { Settings } from '../../../../src/sharing/socket/notices.ts';
import {
  hostName,
  SocketFolder,
  type SocketPlaces,
} from '../../../../src/sharing/socket/socket-folder.ts';
import { lockDirectory, whyLocked } from '../../../../src/storage/owner/lock.ts';
import { SimulatedKernel } from '../system/kernel.ts';
import type { SimulatedProcess } from '../system/process.ts';
import { cannotOpenFiles, hostActors, SimulatedHost } from './host.ts';

const socketFolder = '/data/.sockets';
/** The directory of the first node, if that node has a separate path. */
export const firstDisk = '/first';
/** One directory that represents those of all nodes. */
const nodeDirectory = '/data/n1';
/** How often a process may try the gateway's socket while another is opening the directory. */
const attemptsMax = 8;

/**
 * A `program` opens the store as shared, and a `misfit` does so with one different option. A
 * `command` hands the directory over when a program wants it, and a `reader` never becomes the
 * host.
 */
export type Role = 'program' | 'misfit' | 'command' | 'reader';

/** A process, and the faults that have been injected into it. */
export interface Member {
  readonly process: SimulatedProcess;
  readonly role: Role;
  /** Whether the process is unable to open the nodes' files. */
  isSick: boolean;
}

export class SharingMachine {
  readonly world: World;
  readonly kernel: SimulatedKernel;
  readonly places: SocketPlaces;
  /** The most recent host, which may have exited. */
  host: SimulatedHost | undefined;
  /** Called before each call of a process to the kernel. */
  beforeCall: (process: SimulatedProcess) => void = () => {};
  /**
   * Each process's attempts to reach the gateway while the directory is being opened, or
   * `undefined` once a socket has been removed.
   */
  #attempts: Map<SimulatedProcess, number> | undefined;
  readonly #processes = new Set<SimulatedProcess>();
  #incarnation = 1;
  #removals = 0;

  constructor(world: World) {
    const hasOwnPaths = world.prng.fork('places').chance(0.25);
    this.world = world;
    this.places = hasOwnPaths ? [`${firstDisk}/.sockets`, socketFolder] : [socketFolder];
    this.kernel = new SimulatedKernel({ time: world.time, prng: world.prng.fork('kernel') });
    this.kernel.spawn().files.makeDirectory(nodeDirectory);
    this.kernel.beforeCall = (process, call, path) => {
      const isAttempt = call === 'connect' && path === `${this.places[0]}/${hostName}`;
      if (isAttempt) this.#attempts?.set(process, (this.#attempts.get(process) ?? 0) + 1);
      this.beforeCall(process);
    };
    world.host.end();
    for (const actor of hostActors) {
      const end = { id: `actor ${actor}`, actor };
      world.wiring.addClient(end);
      world.ends.clients.push(end);
      world.wiring.space.setIncarnation(actor, 0);
    }
  }

  /** The cluster that runs in this process, if one does. */
  hostIn(process: SimulatedProcess): SimulatedHost | undefined {
    const { host } = this;
    return host?.parts.process === process && !host.isEnded ? host : undefined;
  }

  /** Kills a process as SIGKILL does. An unknown process is a gateway's thread. */
  kill(process: SimulatedProcess): void {
    const victim = this.#processes.has(process) ? process : this.host?.parts.process;
    victim?.kill();
    if (victim) this.hostIn(victim)?.end();
  }

  /** Deletes a file, as a cleanup tool for temporary files would. */
  remove(path: string): void {
    this.#removals += 1;
    this.kernel.unlink(path);
  }

  open(member: Member): Promise<Peer<EmbeddedClient>> {
    const { process, role } = member;
    const { world } = this;
    const { requestTimeoutMs } = world.setup.options;
    const bounds = boundsOf(world.setup.options);
    this.#processes.add(process);
    const folder = new SocketFolder(this.places, process);
    const isOperator = role === 'command' || role === 'reader';
    const directory: SharedDirectory = {
      folder,
      isInUse: async () => (await whyLocked(nodeDirectory, process)) !== undefined,
      mayHold: () => true,
    };
    return Peer.open({
      directory,
      host: role === 'reader' ? undefined : () => this.#host(member, folder),
      isOperator,
      settings: isOperator ? {} : this.#settingsOf(role),
      options: { requestTimeoutMs, seed: process.pid, batchMax: bounds.batchMax },
      bounds,
      createStore: (setup) =>
        new EmbeddedClient({
          ...setup,
          clock: process.clock,
          wallClock: () => world.host.wallClockMs,
          whenTickEnds: (callback) => process.later(callback),
        }),
      requestTimeoutMs,
      startTimeoutMs: 10_000,
      graceMs: isOperator ? 1_000 : 0,
    });
  }

  async #host(member: Member, folder: SocketFolder): Promise<Hosted> {
    const { world, kernel } = this;
    const { process, role } = member;
    const removals = this.#removals;
    const lock = await lockDirectory(nodeDirectory, process);
    const unlock = (): void => lock[Symbol.dispose]();
    await this.#replay(process, removals);
    if (member.isSick) {
      unlock();
      throw cannotOpenFiles();
    }
    if (world.host.isRunning) {
      const text = `process ${process.pid} opens beside ${this.host?.parts.process.pid}`;
      world.report('one host at a time', text);
    }
    world.traceEvent(`process ${process.pid} is the host`);
    world.countCoverage(this.host === undefined ? 'first host' : 'takeover');
    const host = new SimulatedHost({
      ...{ world, kernel, process, folder, unlock },
      access: role === 'command' ? 'command' : 'shared',
      settings: this.#settingsOf(role),
      isSick: () => member.isSick,
      nextIncarnation: () => ++this.#incarnation,
    });
    this.host = host;
    if (!process.isAlive) host.end();
    // The thread of the gateway may die before it listens.
    await sleep(process.clock, 100, { until: host.startGateway().catch(() => undefined) });
    return host;
  }

  /** Simulates a slow log replay, during which the other processes must wait without polling. */
  async #replay(process: SimulatedProcess, removals: number): Promise<void> {
    const { world } = this;
    const attempts = new Map<SimulatedProcess, number>();
    const beganMs = world.time.nowMs();
    this.#attempts = attempts;
    await sleep(process.clock, world.prng.pick([5, 5, 50, 200, 900]));
    const count = Math.max(0, ...attempts.values());
    const isUndisturbed = this.#removals === removals && world.time.nowMs() - beganMs < 1_000;
    if (count <= attemptsMax || !isUndisturbed) return;
    world.report('waiting processes do not poll', `one has tried the gateway ${count} times`);
  }

  #settingsOf(role: Role): Settings {
    const { nodes, options } = this.world.setup;
    const { entryBytesMax, serialWindowMax: outstandingMax, tickMs } = options;
    const limits = { entryBytesMax, valueBytesMax: entryBytesMax / 4, outstandingMax, tickMs };
    const syncPolicy = role === 'misfit' ? 'interval' : 'always';
    return { nodes, codec: 'balsa', machines: [], syncPolicy, ...limits };
  }
}
