/** The names of the faults that `simulate` can draw. */

/** Those of `balsa chaos` that need no disk. */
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

export const clientFaultNames = [
  'cut-off',
  'client-pause',
  'lost-reply',
  'lease-end',
  'compaction',
  'client-crash',
] as const;

/**
 * These change a call, or what the program sees. They touch no message. Only a program on etcd
 * meets them: an embedded store has no connection, exact TTLs, and the clock of one machine.
 */
export const programFaultNames = [
  'slow-call',
  'connection-loss',
  'clock-skew',
  'late-expiry',
] as const;

export type ProgramFaultName = (typeof programFaultNames)[number];

export type ClientFaultName = (typeof clientFaultNames)[number];

/** A fault of the nodes, or of a named client. docs/lab/simulate.md says what each does. */
export type FaultName =
  | (typeof nodeFaultNames)[number]
  | (typeof clientFaultNames)[number]
  | (typeof programFaultNames)[number];

export const faultNames: readonly FaultName[] = [
  ...nodeFaultNames,
  ...clientFaultNames,
  ...programFaultNames,
];

/** What `all` stands for. A crash changes what a test may expect, so it has to be asked for. */
export const usualFaultNames: readonly FaultName[] = faultNames.filter((name) => {
  return name !== 'client-crash';
});

/** A name that stands for several faults. */
export type FaultGroup = 'all' | 'etcd';

/** The faults that these names and groups stand for, always in the same order. */
export function faultsNamedBy(list: readonly (FaultName | FaultGroup)[]): FaultName[] {
  const groups = { all: usualFaultNames, etcd: programFaultNames };
  const named = list.flatMap((one) => (one === 'all' || one === 'etcd' ? groups[one] : one));
  return faultNames.filter((name) => named.includes(name));
}

export function isOfProgram(name: FaultName): name is ProgramFaultName {
  return programFaultNames.some((one) => one === name);
}

export function isOfClient(name: FaultName): name is ClientFaultName {
  return clientFaultNames.some((one) => one === name);
}
