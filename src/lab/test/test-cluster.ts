/**
 * `createTestCluster`: starts a live cluster, with real threads and real time, for a single test.
 * The cluster gets a unique name so that concurrent tests cannot connect to it by accident, and it
 * can register its own cleanup with the test runner.
 */

import { checkOption, type Option, optionError, text } from '../../base/options/options.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/open-clusters.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { copyClusterOptions } from '../../cluster/create-cluster.ts';
import { openWith } from '../../cluster/opening.ts';
import { openAfterCommands, rejectSharedOption } from '../../cluster/other-processes.ts';
import type { ClusterOptions } from '../../cluster/public-options.ts';

/**
 * A test runner's function for registering cleanup, such as ava's `t.teardown`. `createTestCluster`
 * passes it a callback that closes the cluster. The runner calls that callback when the test ends.
 */
export type Teardown = (close: () => Promise<void>) => unknown;

/** The options of `createTestCluster`: those of `createCluster`, plus `teardown`. */
export interface TestClusterOptions extends ClusterOptions {
  /** The start of the cluster's name. A random suffix makes the name unique. Default: `test`. */
  readonly name?: string | undefined;
  /**
   * Closes the cluster at the end of the test. Pass the `t` of ava or node:test, a Vitest test
   * context, or a function such as `t.teardown` or `onTestFinished`. Default: you close the
   * cluster yourself.
   */
  readonly teardown?:
    | Teardown
    | { readonly teardown: Teardown }
    | { readonly after: Teardown }
    | { readonly onTestFinished: Teardown }
    | undefined;
}

/**
 * A running cluster for a single test, created by `createTestCluster`. The cluster has a unique
 * name, so other tests cannot connect to it by accident. To reach it with balsa's `connect()`
 * function, pass that name (`cluster.options.name`) or the result of `cluster.port()`.
 */
export interface TestCluster extends Cluster {
  /**
   * Opens a client of this cluster. The client closes when the cluster does. Pass an `id` to get a
   * separate client that network faults can target by that id. Rejects with `RAFT_INVALID_OPTION`
   * for an invalid `id`, and with `RAFT_STOPPED` if the cluster is closed.
   */
  connect(id?: string): Promise<Client>;
}

const hooks = ['teardown', 'after', 'onTestFinished'] as const;

const teardownOption: Option<Teardown> = {
  expected: `a function, or a test context with one of the methods ${hooks.join(', ')}`,
  default: () => undefined,
  accept: (given) => {
    const context = Object(given) as Partial<Record<(typeof hooks)[number], Teardown>>;
    const hook = hooks.find((name) => typeof context[name] === 'function');
    if (hook !== undefined) return (close) => context[hook]?.(close);
    // Check for a function last, because Vitest's context is a function too.
    return typeof given === 'function' ? (given as Teardown) : undefined;
  },
};

/**
 * Starts a live cluster for a single test, with a unique name so that other tests cannot connect to
 * it by accident. Pass `teardown` to close it automatically when the test finishes.
 *
 * Rejects with `RAFT_INVALID_OPTION` for an invalid option, `RAFT_MACHINE_FAILED` if a state
 * machine cannot be loaded, and otherwise with the same errors as `createCluster`.
 *
 * @example
 * const cluster = await createTestCluster({ teardown: t });
 * const worker = await cluster.connect('worker');
 * cluster.isolate(worker);
 */
export async function createTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { teardown, name = 'test', ...others } = copyClusterOptions(options, 'teardown');
  const register = checkOption(teardownOption, 'teardown', teardown);
  checkOption(text('a non-empty string'), 'name', name);
  rejectSharedOption(others);
  let opening: Promise<Cluster> | undefined;
  // Register the cleanup first, because the test may end while the cluster is still starting.
  const close = async (): Promise<void> => (await opening?.catch(() => undefined))?.close();
  try {
    register(close);
  } catch (error) {
    const message =
      "The 'teardown' function threw an error, possibly because it is a method that was detached " +
      'from its object. With node:test, pass { teardown: t } instead of { teardown: t.after }.';
    throw optionError('teardown', message, error);
  }
  opening = openWith(others, (own) => {
    const named = { ...own, name: `${name}-${own.newClusterId}` };
    return openAfterCommands(named, () => Cluster.open(named, 'private', { isListed: false }));
  });
  const cluster = await opening;
  return Object.assign(cluster, {
    connect: async (id?: string) => connect(await cluster.port(), id === undefined ? {} : { id }),
  });
}
