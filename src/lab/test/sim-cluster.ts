/** `sim.cluster`: the store of the test itself, with the faults of nodes and of the network. */
import type { Client } from '../../client/client.js';
import { sleep } from '../../clock.js';
import { crashOptions } from '../../cluster/faults/node-faults.js';
import { RaftError } from '../../errors.js';
import { needsLeader, resolve, type Selector } from '../../network/selector.js';
import { checkOptions } from '../../options.js';
import type { NodeReport } from '../faults/nemesis.js';
import { faultSentence } from '../faults/sentence.js';
import { notedStore } from './calls.js';
import type { FaultLog, Heal } from './faults/fault-log.js';
import type { TestBed } from './test-bed.js';

/** The store of the test itself. Its other methods do what those of a `Cluster` do. */
export interface SimCluster extends Client {
  /** The names of the nodes. */
  readonly nodes: readonly string[];
  /** Who leads, and what each node is now. */
  status(): { readonly leaderId: string | undefined; readonly nodes: readonly NodeReport[] };
  /** Resolves to the leader, as soon as there is one. */
  waitForLeader(): Promise<string>;
  /** Ends nodes. They start again after a moment, unless `restart` is false. */
  crash(who: Selector, options?: { readonly restart?: boolean }): Promise<string[]>;
  /** Ends those of these nodes that run, and starts them all. */
  restart(who: Selector): Promise<string[]>;
  /** These nodes stand still until `resume`. */
  pause(who: Selector): Promise<string[]>;
  /** Lets paused nodes go on. */
  resume(who: Selector): string[];
}

/** The supervisor of a live cluster waits as long. */
const restartMs = 10;
const lookMs = 10;

export function simClusterOf(bed: TestBed, log: FaultLog): SimCluster {
  const { world } = bed;
  const nodes = new NodesByHand(bed, log);
  const methods: Omit<SimCluster, keyof Client> = {
    nodes: world.members.ids,
    status: () => world.status(),
    waitForLeader: () => nodes.waitForLeader(),
    crash: (who, options) => nodes.crash(who, options),
    restart: (who) => nodes.restart(who),
    pause: (who) => nodes.pause(who),
    resume: (who) => nodes.resume(who),
  };
  return Object.assign(notedStore(bed, bed.test), methods);
}

class NodesByHand {
  readonly #bed: TestBed;
  readonly #log: FaultLog;
  /** What ends the crash or the pause of each node. */
  readonly #heals = { crash: new Map<string, Heal>(), pause: new Map<string, Heal>() };
  #selections = 0;

  constructor(bed: TestBed, log: FaultLog) {
    this.#bed = bed;
    this.#log = log;
  }

  async waitForLeader(): Promise<string> {
    const { world, test, setup } = this.#bed;
    const untilMs = world.time.nowMs() + setup.requestTimeoutMs;
    for (;;) {
      this.#bed.assertRunning();
      const { leaderId } = world.status();
      if (leaderId !== undefined) return leaderId;
      if (this.#bed.isSettled && world.time.nowMs() > untilMs) {
        throw new RaftError('RAFT_NO_LEADER', 'no node leads, and no fault will heal by itself');
      }
      await sleep(test.clock, lookMs);
    }
  }

  async crash(who: Selector, options = {}): Promise<string[]> {
    const { restart } = checkOptions(crashOptions, options);
    return await this.#hurt('crash', who, restart ? restartMs : Number.POSITIVE_INFINITY);
  }

  pause(who: Selector): Promise<string[]> {
    return this.#hurt('pause', who, Number.POSITIVE_INFINITY);
  }

  async restart(who: Selector): Promise<string[]> {
    const ids = await this.#hurt('crash', who, Number.POSITIVE_INFINITY);
    for (const id of ids) this.#heals.crash.get(id)?.();
    return ids;
  }

  resume(who: Selector): string[] {
    const ids = this.#resolve(who);
    for (const id of ids) this.#heals.pause.get(id)?.();
    return ids;
  }

  async #hurt(kind: 'crash' | 'pause', who: Selector, forMs: number): Promise<string[]> {
    const { world } = this.#bed;
    const isLeaderless = world.status().leaderId === undefined;
    if (isLeaderless && needsLeader(who, world.members.ids)) await this.waitForLeader();
    const ids = this.#resolve(who);
    for (const node of world.nodes.filter(({ id }) => ids.includes(id))) {
      const { id } = node;
      this.#heals.pause.get(id)?.();
      if (kind === 'crash') this.#heals.crash.get(id)?.();
      node[kind]();
      const text = faultSentence({ kind, nodes: id }, { nodes: [id], links: [] });
      const undo = (): void => (kind === 'crash' ? node.start() : node.resume());
      this.#heals[kind].set(id, this.#log.begin(text, forMs, undo, { nodes: [id] }));
    }
    return ids;
  }

  #resolve(who: Selector): string[] {
    this.#bed.assertRunning();
    const { world } = this.#bed;
    this.#selections += 1;
    const prng = world.prng.fork('by hand').fork(this.#selections);
    return resolve(who, { nodes: world.members.ids, leaderId: world.status().leaderId, prng });
  }
}
