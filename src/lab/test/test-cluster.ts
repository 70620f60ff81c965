/**
 * `createTestCluster`: starts a live cluster, with real threads and real time, for a single test.
 * The cluster gets a unique name so that concurrent tests cannot connect to it by accident, and it
 * can register its own cleanup with the test runner.
 */

import { checkOption, invalidOption, type Option, text } from '../../base/options/options.js';
import type { Client } from '../../client/client.js';
import { connect } from '../../client/open-clusters.js';
import { Cluster } from '../../cluster/cluster.js';
import { copyClusterOptions } from '../../cluster/create-cluster.js';
import { openWith } from '../../cluster/opening.js';
import { openAfterCommands, rejectSharedOption } from '../../cluster/other-processes.js';
import type { ClusterOptions } from '../../cluster/public-options.js';

/** Registers a function that a test runner calls at the end of the test. */
export type Teardown = (close: () => Promise<void>) => unknown;

/** The options of `createCluster`, plus a way to close the cluster after the test. */
export interface TestClusterOptions extends ClusterOptions {
  /** The prefix of `cluster.options.name`. A random suffix is appended. Default: `test`. */
  readonly name?: string;
  /**
   * Closes the cluster at the end of the test. Pass the `t` of ava or node:test, a Vitest test
   * context, or a function such as `t.teardown` or `onTestFinished`. Default: you close it.
   */
  readonly teardown?:
    | Teardown
    | { readonly teardown: Teardown }
    | { readonly after: Teardown }
    | { readonly onTestFinished: Teardown };
}

/** A cluster that `connect` can find only by its port or by its full `options.name`. */
export interface TestCluster extends Cluster {
  /**
   * Opens a client with this id, so that faults can target it. The client closes with the cluster.
   * Rejects with the same errors as `connect(port, { id })`.
   */
  connect(id?: string): Promise<Client>;
}

const hooks = ['teardown', 'after', 'onTestFinished'] as const;

const teardownOption: Option<Teardown> = {
  expected: `a function, or the context of a test with one of ${hooks.join(', ')}`,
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
 * Starts a cluster that no other test can find by accident. Rejects with the same errors as
 * `createCluster`.
 *
 * @example
 * const cluster = await createTestCluster({ teardown: t });
 * const worker = await cluster.connect('worker');
 * cluster.isolate(worker);
 */
export async function createTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { teardown, name = 'test', ...others } = copyClusterOptions(options, 'teardown');
  const register = checkOption(teardownOption, 'teardown', teardown);
  checkOption(text('a name'), 'name', name);
  rejectSharedOption(others);
  let opening: Promise<Cluster> | undefined;
  // Register the cleanup first, because the test may end while the cluster is still starting.
  const close = async (): Promise<void> => (await opening?.catch(() => undefined))?.close();
  try {
    register(close);
  } catch (error) {
    const expected = 'a function that works alone; under node:test, give t instead of t.after';
    throw invalidOption('teardown', 'has thrown', expected, error);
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
