/**
 * The names of the faults that `simulate` can inject at random, as used in its `faults` option.
 * There are three categories: faults of the nodes and the network, faults of a client, and faults
 * that occur only on etcd.
 */

/**
 * The node and network faults: those of `balsa chaos`, except for disk faults and membership
 * changes.
 */
const nodeFaultNames = [
  'partition',
  'one-way',
  'loss',
  'delay',
  'duplication',
  'reordering',
  'corruption',
  'pause',
  'crash',
  'restart',
  'transfer',
] as const;

/** The faults that target a client named in `sim.run`. */
const clientFaultNames = [
  'cut-off',
  'client-pause',
  'lost-reply',
  'lease-end',
  'compaction',
  'client-crash',
] as const;

/**
 * The etcd-only faults. They change a call or what the application observes, and affect no message.
 * They cannot occur on an embedded store, which has no connection, has exact TTLs, and uses the
 * clock of a single computer.
 */
export const etcdFaultNames = [
  'slow-call',
  'connection-loss',
  'clock-skew',
  'late-expiry',
] as const;

/**
 * The name of a kind of fault that the `simulate` function can inject into a simulated cluster.
 * Examples are `partition`, `crash` and `client-pause`. A fault affects the nodes, the network or a
 * client. docs/lab/simulate.md describes each kind.
 */
export type FaultName =
  | (typeof nodeFaultNames)[number]
  | (typeof clientFaultNames)[number]
  | (typeof etcdFaultNames)[number];

export const faultNames: readonly FaultName[] = [
  ...nodeFaultNames,
  ...clientFaultNames,
  ...etcdFaultNames,
];

/** A name that selects several faults. */
export type FaultGroup = 'default' | 'all' | 'etcd';

const groups: Readonly<Record<string, readonly FaultName[]>> = {
  // `client-crash` is opt-in, because a test with crashing clients cannot expect all work to
  // finish.
  default: faultNames.filter((name) => name !== 'client-crash'),
  all: faultNames,
  etcd: etcdFaultNames,
} satisfies Record<FaultGroup, unknown>;

/** Expands a list of names and groups into fault names, in a fixed order. */
export function faultsNamedBy(list: readonly (FaultName | FaultGroup)[]): FaultName[] {
  const named = list.flatMap((one) => groups[one] ?? one);
  return faultNames.filter((name) => named.includes(name));
}

/** Whether the fault is one of the etcd-only faults. */
export function isEtcdFault(name: FaultName): boolean {
  return etcdFaultNames.some((one) => one === name);
}
