/** Answers what the page asks about the data of a store (`recording/store-view.ts`). It only reads. */

import { nameOption } from '../../../feature/arguments.js';
import {
  checkOption,
  checkOptions,
  type OptionTable,
  oneOf,
  optional,
} from '../../../options/options.js';
import { stateOption } from '../../../queue/options.js';
import type { Answers, Part, Questions, Reply } from '../../recording/store-view.js';
import { ownReads } from '../calls.js';
import type { LiveCluster } from '../live-cluster.js';
import { anyText } from '../orders.js';
import { KeyBrowser } from './keys.js';
import { NodeReports } from './node-reports.js';
import { locksOf, overviewOf } from './processes.js';
import { jobsOf, queuesOf } from './queues.js';

const prefix = { ...anyText, default: '' };
const from = optional(anyText);

const tables: { readonly [Name in Part]: OptionTable<Required<Questions[Name]>> } = {
  overview: {},
  prefixes: { prefix },
  keys: { prefix, from },
  value: { key: anyText },
  locks: { prefix },
  queues: { from },
  jobs: { queue: nameOption, state: stateOption, from },
};

type Readers = { readonly [Name in Part]: (question: Questions[Name]) => Promise<Answers[Name]> };

export class StoreView {
  readonly #readers: Readers;

  constructor(cluster: LiveCluster, isReadOnly: () => boolean) {
    const nodes = new NodeReports(cluster);
    const keys = new KeyBrowser(cluster, nodes);
    this.#readers = {
      overview: async () => ({ ...(await overviewOf(nodes)), isReadOnly: isReadOnly() }),
      prefixes: (question) => keys.prefixes(question.prefix),
      keys: (question) => keys.page(question),
      value: ({ key }) => keys.value(key),
      locks: (question) => locksOf(nodes, question.prefix),
      queues: (question) => queuesOf(cluster.client, question),
      jobs: (question) => jobsOf(cluster.client, question),
    };
  }

  /** `given` comes from outside. Never rejects: the reply says why there is no answer. */
  async answer(given: unknown): Promise<Reply<Part>> {
    using _own = ownReads();
    try {
      const { part, ...rest } = Object(given) as { readonly part?: unknown };
      const name = checkOption(oneOf(Object.keys(tables) as Part[]), 'part', part);
      const question = checkOptions(tables[name] as OptionTable<object>, rest, name);
      return { isDone: true, answer: await this.#readers[name](question as never) };
    } catch (error) {
      return { isDone: false, text: error instanceof Error ? error.message : String(error) };
    }
  }
}
