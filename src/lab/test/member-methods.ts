/**
 * Implements `addNode`, `promoteNode`, `removeNode` and `replaceNode` for `sim.cluster`, the
 * simulated cluster that `simulate` passes to a test.
 *
 * The methods run the same membership coordinator as a live `Cluster`, but under virtual time and
 * without a timeout.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import { isRecord } from '../../base/options/fields.ts';
import { checkOptions, flag, optionError } from '../../base/options/options.ts';
import { sleep } from '../../base/time/clock.ts';
import type { FaultResolver } from '../../cluster/faults/fault-resolver.ts';
import { MemberChanges } from '../../cluster/membership/member-changes.ts';
import { MemberList } from '../../cluster/membership/member-list.ts';
import { newNodeName } from '../../cluster/membership/options.ts';
import type { Selector } from '../../network/selector.ts';
import { CoordinatorThread } from '../sim/coordinator/coordinator-thread.ts';
import { SimulatedHost } from '../sim/coordinator/simulated-host.ts';
import type { StoreCluster } from './stores/store-cluster.ts';
import type { TestBed } from './test-bed.ts';

/** The membership methods, which are documented on `SimCluster`. */
interface MemberMethods {
  addNode(nameOrOptions?: string | object, options?: object): Promise<string>;
  promoteNode(name: string): Promise<void>;
  removeNode(who: Selector): Promise<string[]>;
  replaceNode(who: Selector, options?: object): Promise<string>;
}

/** Effectively no timeout: no simulation runs this long. */
const limit = { timeoutMs: Number.MAX_SAFE_INTEGER };

/** Builds the methods for a cluster of one run, whose shared state is `bed`. */
export function memberMethodsOf(
  bed: TestBed,
  { world, manuallyStoppedNodes }: StoreCluster,
  resolver: FaultResolver,
): MemberMethods {
  const list = new MemberList({
    nodes: world.setup.nodes,
    isClient: (name) => bed.isReserved(name) || bed.named.has(name),
  });
  const thread = new CoordinatorThread(world, world.prng.fork('coordinator'));
  const resolve = resolver.nodes.bind(resolver);
  const changes = new MemberChanges(
    new SimulatedHost({ world, thread, list, resolve, held: manuallyStoppedNodes }),
  );
  void changes.coordinator.resume();
  /** Returns the next default node name. Nodes with custom names also count towards the number. */
  const nextName = (): string => list.nextName([`n${world.slots.ever.length}`]);
  const change = async <Result>(call: () => Promise<Result>): Promise<Result> => {
    bed.assertRunning();
    world.requestFlush();
    const result = await call();
    // Resume through the test's clock, so that the test gets the result only while its thread is
    // running.
    await sleep(bed.test.clock, 0);
    return result;
  };
  return {
    addNode: (first, second) =>
      change(() => {
        const hasOptionsFirst = tryOrUndefined(() => isRecord(first, ['learner']));
        if (hasOptionsFirst && second !== undefined) {
          const text =
            'addNode() was given two options objects. Call it as addNode(options) or ' +
            'addNode(name, options).';
          throw optionError('name', text);
        }
        const [name, options = {}] = hasOptionsFirst ? [undefined, first] : [first, second];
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
