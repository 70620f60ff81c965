/** A change of members as a fault: what an operator tries while other faults come and go. */
import type { Selector } from '../../network/selector.js';

/** The operator gives up when the fault ends. What is committed by then stays. */
export interface ChangeFault {
  readonly kind: 'change';
  /** How many new nodes become voters. Default 0. */
  readonly add?: number;
  /** How many new nodes stay learners. Default 0. */
  readonly addLearners?: number;
  /** All learners become voters. */
  readonly promotes?: boolean;
  /** These nodes are removed. Default: none. */
  readonly nodes?: Selector;
  /** Instead of the fields above: voters are added or removed until there are this many. */
  readonly size?: number;
  /** Only simulated: `nodes` stay as learners. */
  readonly demotes?: boolean;
  /** Only simulated: `nodes` lose their disks first, unless a majority needs them. */
  readonly isLost?: boolean;
  /** Only simulated: all steps are one change, and nobody waits until a learner has caught up. */
  readonly isHasty?: boolean;
}

/** Whether the methods of `Cluster` can do it. */
export function isLiveChange({ demotes, isLost, isHasty }: ChangeFault): boolean {
  return !demotes && !isLost && !isHasty;
}

/** `add a voter`, `remove n2`. `who` names the nodes of the fault. */
export function stepTexts(fault: ChangeFault, who: string): string[] {
  const { add, addLearners, promotes, nodes, size, demotes, isLost } = fault;
  if (size !== undefined) return [`resize the cluster to ${size}`];
  const leaving = `${demotes ? 'demote' : 'remove'} ${who}${isLost ? ' after a disk failure' : ''}`;
  return [
    ...(add ? [`add ${counted(add, 'voter')}`] : []),
    ...(addLearners ? [`add ${counted(addLearners, 'learner')}`] : []),
    ...(promotes ? ['promote the learners'] : []),
    ...(nodes === undefined ? [] : [leaving]),
  ];
}

function counted(count: number, noun: string): string {
  return count === 1 ? `a ${noun}` : `${count} ${noun}s`;
}
