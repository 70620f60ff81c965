/**
 * Defines a stage, the environment in which a generated program runs: an engine with its clients
 * and faults.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from '../../src/api/store.ts';
import { Prng } from '../../src/base/prng.ts';
import type { Sim } from '../../src/lab/test/index.ts';

/** An engine whose clients live in this thread. */
export interface Stage {
  /** A store for the test itself. No fault targets it, and its calls retry. */
  readonly store: Store;
  /** Like `sim.run`, with one client per name. */
  run<T>(name: string, work: (store: Store) => T | Promise<T>): Promise<T>;
  /** Injects a random fault into the engine or this client, and resolves when it has healed. */
  hurt?(name: string): Promise<void>;
  /** Like `sim.crash`. */
  crash?(name: string): void;
  /** The values for the `node` option. By default, that option is not generated. */
  readonly nodes?: readonly string[];
  readonly isEtcd?: boolean;
  /** Whether time is real, in which case only a hang counts as a lack of progress. */
  readonly isRealTime?: boolean;
  /** Whether some of the store's internal limits are tiny, which can make its calls slow. */
  readonly hasSmallLimits?: boolean;
  /** Set if the store is small enough for a program to fill it. */
  readonly storeBytesMax?: number;
  /** As in `Clients`. */
  mayRefuse?(name: string, error: { code?: string }): boolean;
  /** Overrides the `openQueue` of `balsa/queue`. */
  readonly openQueue?: (store: Store, name: string, options: object) => unknown;
}

const faultsMs = [20, 700, 3_000, 8_000];

/**
 * The embedded engine under `simulate`, whose own faults must be off: those never end.
 *
 * In one seed of four, one node never recovers. The other two are a majority, and must make
 * progress beside it, as in the liveness mode of TigerBeetle.
 */
export function embeddedStage(sim: Sim): Stage {
  const { cluster, run, crash } = sim;
  const prng = new Prng(sim.seed).fork('faults');
  const lasting = (fault: Disposable) =>
    sleep(prng.pick(faultsMs)).then(() => fault[Symbol.dispose]());
  const hasLostNode = prng.chance(0.25);
  let lostNode: string | undefined;
  async function hurt(name: string): Promise<void> {
    const { leaderId } = cluster.status();
    const others = cluster.nodes.filter((one) => one !== lostNode);
    const node = others.includes(leaderId) ? leaderId : prng.pick(others);
    if (hasLostNode && lostNode === undefined) {
      lostNode = prng.pick([node, prng.pick(others)]);
      return await hurtForGood(sim, prng, lostNode);
    }
    await prng.pick([
      () => lasting(sim.cutOff(name)),
      () => lasting(sim.pause(name)),
      () => lasting(sim.cutOff(name)).then(() => sim.compact()),
      () => lasting(cluster.isolate(node)),
      () => lasting(cluster.link({ lossRate: 0.3 })),
      () => lasting(cluster.link({ between: { from: node, to: name }, lossRate: 0.7 })),
      () => cluster.crash(node),
      () => sim.endLeases(name),
    ])();
  }
  return { store: cluster, run, hurt, crash, nodes: hasLostNode ? [] : cluster.nodes };
}

/**
 * Like `embeddedStage`, but faults may also change members or restart all nodes, if none is lost.
 */
export function changingStage(sim: Sim): Stage {
  const stage = embeddedStage(sim);
  if (stage.nodes.length === 0) return stage;
  const { cluster } = sim;
  const prng = new Prng(sim.seed).fork('members');
  const nodes = [...cluster.nodes];
  let last = Promise.resolve();
  async function change(): Promise<void> {
    await prng.pick([
      () => cluster.replaceNode(prng.pick(nodes)),
      () => (nodes.length > 3 ? cluster.removeNode(prng.pick(nodes)) : cluster.addNode()),
      () => cluster.restart('all'),
    ])();
    nodes.splice(0, nodes.length, ...cluster.nodes);
  }
  // A membership change needs a majority, so wait until the previous fault has healed.
  function hurt(name: string): Promise<void> {
    last = last.then(() => (prng.chance(0.5) ? change() : stage.hurt(name)));
    return last;
  }
  return { ...stage, nodes, hurt };
}

async function hurtForGood({ cluster }: Sim, prng: Prng, node: string): Promise<void> {
  const other = prng.pick(cluster.nodes.filter((one) => one !== node));
  const cut = (from: string, to: string) => cluster.link({ between: { from, to }, lossRate: 1 });
  await prng.pick([
    () => cluster.isolate(node),
    () => cluster.crash(node, { restart: false }),
    () => cluster.pause(node),
    () => cut(node, 'everyone'),
    () => cut('everyone', node),
    () => cut(node, 'nodes'),
    () => cut('nodes', node),
    () => cut(node, other),
    () => [cut(node, other), cut(other, node)],
  ])();
}
