/**
 * Validates the commands (`Order`s) that the dashboard page posts to its server, such as "pause
 * this node" or "retry this job". The JSON comes from the browser and is untrusted, so the command
 * name and every argument are checked against a table. `recording/live.ts` defines the commands.
 */

import {
  checkOption,
  checkOptions,
  decimal,
  flag,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
} from '../../base/options/options.ts';
import { anyStateOption, idOption } from '../../features/queue/options.ts';
import { nameOption } from '../../features/shared/arguments.ts';
import type { Order } from '../recording/live.ts';

type Named<Name, One = Order> = One extends Order
  ? Name extends One['order']
    ? One
    : never
  : never;
type Tables = {
  readonly [Name in Order['order']]: OptionTable<Omit<Named<Name>, 'order'>>;
};
/** The node-level fault and leadership commands, whose only argument is a node. */
export type NodeOrder = 'pause' | 'resume' | 'crash' | 'restart' | 'isolate' | 'lead';

/** Accepts any string, including the empty one, which is a valid key. */
export const anyText: Option<string> = {
  expected: 'a string',
  accept: (given) => (typeof given === 'string' ? given : undefined),
};

/** Validates a command against the current node names. Throws `RAFT_INVALID_OPTION` if invalid. */
export function readOrder(given: unknown, nodes: readonly string[]): Order {
  const tables = tablesFor(nodes);
  const isObject = typeof given === 'object' && given !== null;
  const { order, ...rest } = (isObject ? given : {}) as { readonly order?: unknown };
  const name = checkOption(oneOf(Object.keys(tables) as Order['order'][]), 'order', order);
  const checked: object = checkOptions(tables[name] as OptionTable<object>, rest, name);
  return { order: name, ...checked } as Order;
}

function tablesFor(nodes: readonly string[]): Tables {
  const node = oneOf(nodes);
  const job = { queue: nameOption, id: idOption };
  return {
    pause: { node },
    resume: { node },
    crash: { node },
    restart: { node },
    isolate: { node },
    lead: { node },
    add: { isLearner: flag(false) },
    promote: { node },
    replace: { node },
    remove: { node },
    link: { between: pairOf(nodes), fault: oneOf(['cut', 'slow', 'lossy']) },
    disk: { node, fault: oneOf(['full', 'failing', 'slow', 'sound']) },
    heal: { fault: optional(text('the name of a fault')) as Option<string> },
    pace: { hopMs: decimal({ min: 0, max: 2_000 }) },
    call: { node: optional(node) as Option<string>, line: text('a command') },
    load: { isOn: flag(true) },
    check: {},
    'retry-job': job,
    'remove-job': { ...job, state: anyStateOption },
    'cancel-job': job,
    'retry-failed': { queue: nameOption },
    'pause-queue': { queue: nameOption },
    'resume-queue': { queue: nameOption },
    'clear-cache': { name: nameOption },
    'edit-key': {
      key: anyText,
      revision: integer({ min: 1 }),
      text: anyText,
      ttlMs: optional(integer({ min: 1 })),
      isPermanent: flag(false),
    },
    'delete-key': { key: anyText, revision: optional(integer({ min: 1 })) },
    'break-lock': { name: text('the name of a lock'), token: integer({ min: 1 }) },
  };
}

function pairOf(nodes: readonly string[]): Option<readonly [string, string]> {
  return {
    expected: `a list of two different nodes out of ${nodes.join(', ')}`,
    accept: (pair) => {
      if (!Array.isArray(pair) || pair.length !== 2) return undefined;
      const [from, to] = pair;
      return nodes.includes(from) && nodes.includes(to) && from !== to ? [from, to] : undefined;
    },
  };
}
