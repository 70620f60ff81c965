/** The methods of `SimCluster` that change the members. They call the coordinator of `Cluster`. */

import { checkOptions, flag } from '../../base/options/options.js';
import { sleep } from '../../base/time/clock.js';
import type { FaultResolver } from '../../cluster/faults/fault-resolver.js';
import { MemberChanges } from '../../cluster/membership/member-changes.js';
import { MemberList } from '../../cluster/membership/member-list.js';
import { newNodeName } from '../../cluster/membership/options.js';
import type { Selector } from '../../network/selector.js';
import { ProgramThread } from '../sim/coordinator/program-thread.js';
import { SimulatedHost } from '../sim/coordinator/simulated-host.js';
import type { TestBed } from './test-bed.js';

/** `SimCluster` describes them. */
interface MemberMethods {
  addNode(name?: string, options?: object): Promise<string>;
  promoteNode(name: string): Promise<void>;
  removeNode(who: Selector): Promise<string[]>;
  replaceNode(who: Selector, options?: object): Promise<string>;
}

/** No seed lasts so long. */
const limit = { timeoutMs: Number.MAX_SAFE_INTEGER };

export function memberMethodsOf(bed: TestBed, resolver: FaultResolver): MemberMethods {
  const { world, held } = bed;
  const list = new MemberList({
    nodes: world.setup.nodes,
    isClient: (name) => bed.isReserved(name) || bed.named.has(name),
  });
  const thread = new ProgramThread(world, world.prng.fork('coordinator'));
  const resolve = resolver.nodes.bind(resolver);
  const changes = new MemberChanges(new SimulatedHost({ world, thread, list, resolve, held }));
  void changes.coordinator.resume();
  /** Nodes with names of their own count, too. */
  const nextName = (): string => list.nextName([`n${world.slots.ever.length}`]);
  const change = async <Result>(call: () => Promise<Result>): Promise<Result> => {
    bed.assertRunning();
    world.stir();
    const result = await call();
    // The test hears of it only while its thread runs.
    await sleep(bed.test.clock, 0);
    return result;
  };
  return {
    addNode: (name, options = {}) =>
      change(() => {
        const given = checkOptions({ learner: flag(false) }, options);
        return changes.addNode(name === undefined ? nextName() : name, { ...given, ...limit });
      }),
    promoteNode: (name) => change(() => changes.promoteNode(name, limit)),
    removeNode: (who) => change(() => changes.removeNode(who, limit)),
    replaceNode: (who, options = {}) =>
      change(() => {
        const { name = nextName() } = checkOptions({ name: newNodeName }, options);
        return changes.replaceNode(who, { name, ...limit });
      }),
  };
}
