/**
 * Handles the dashboard's read-only queries about a store's data: the overview, keys, locks,
 * queues, jobs, workers, schedules and caches.
 *
 * The browser posts JSON whose `part` names the view that it wants. `StoreView` validates the other
 * fields and dispatches to that view's reader. `recording/store-view.ts` defines the queries and
 * their responses.
 */

import {
  checkOption,
  checkOptions,
  flag,
  listOf,
  type OptionTable,
  oneOf,
  optional,
} from '../../../base/options/options.ts';
import { anyStateOption } from '../../../features/queue/options.ts';
import { workersOf } from '../../../features/queue/overview.ts';
import { nameOption } from '../../../features/shared/arguments.ts';
import type {
  Overview,
  Part,
  QueryResponse,
  StoreQueries,
  StoreResponses,
} from '../../recording/store-view.ts';
import { ignoreReads } from '../calls.ts';
import type { LiveCluster } from '../live-cluster.ts';
import { anyText } from '../orders.ts';
import { CacheBrowser } from './caches.ts';
import { Growth } from './growth.ts';
import { openKey } from './key-changes.ts';
import { KeyBrowser } from './keys.ts';
import { NodeReports } from './node-reports.ts';
import { locksOf, overviewOf } from './processes.ts';
import { jobsOf, queuesOf, schedulePageOf } from './queues.ts';

const prefix = { ...anyText, default: '' };
const from = optional(anyText);

const tables: { readonly [Name in Part]: OptionTable<Required<StoreQueries[Name]>> } = {
  overview: {},
  prefixes: { prefix },
  keys: { prefix, from },
  value: { key: anyText },
  edit: { key: anyText },
  locks: { prefix },
  queues: { from },
  jobs: { queue: nameOption, state: anyStateOption, from, reverse: flag(false) },
  workers: { queue: nameOption },
  schedules: { queues: listOf(nameOption, 'queue names'), from },
  caches: { from },
};

type Readers = {
  readonly [Name in Part]: (request: StoreQueries[Name]) => Promise<StoreResponses[Name]>;
};

export class StoreView {
  readonly #readers: Readers;

  constructor(cluster: LiveCluster, rightsOf: () => Pick<Overview, 'access' | 'isAttached'>) {
    const nodes = new NodeReports(cluster);
    const keys = new KeyBrowser(cluster, nodes);
    const [caches, growth] = [new CacheBrowser(), new Growth()];
    this.#readers = {
      overview: async () => {
        const [overview, rights] = [await overviewOf(nodes), rightsOf()];
        return { ...overview, ...rights, isReadOnly: rights.access === 'read' };
      },
      prefixes: (request) => keys.prefixes(request.prefix),
      keys: (request) => keys.page(request),
      value: ({ key }) => keys.value(key),
      edit: ({ key }) => openKey(cluster.client, key),
      locks: (request) => locksOf(nodes, request.prefix),
      queues: (request) => queuesOf({ store: cluster.client, growth }, request),
      jobs: (request) => jobsOf(cluster.client, request),
      workers: async ({ queue }) => ({ rows: await workersOf(cluster.client, queue) }),
      schedules: (request) => schedulePageOf(cluster.client, request),
      caches: (request) => caches.page(cluster.client, request),
    };
  }

  /** Validates and runs an untrusted query. Never rejects: a failure is reported in the response. */
  async query(given: unknown): Promise<QueryResponse<Part>> {
    using _own = ignoreReads();
    try {
      const { part, ...rest } = Object(given) as { readonly part?: unknown };
      const name = checkOption(oneOf(Object.keys(tables) as Part[]), 'part', part);
      const request = checkOptions(tables[name] as OptionTable<object>, rest, name);
      return { isDone: true, answer: await this.#readers[name](request as never) };
    } catch (error) {
      return { isDone: false, text: error instanceof Error ? error.message : String(error) };
    }
  }
}
