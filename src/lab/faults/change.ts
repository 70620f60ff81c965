/**
 * Describes a membership change as a fault, so that the nemesis (the fault injector) can schedule
 * it alongside partitions and crashes. The fault models an operator who tries to add, promote or
 * remove nodes while other faults come and go.
 */
import type { Selector } from '../../network/selector.ts';

/**
 * A membership change that an operator attempts for the duration of the fault. The operator gives
 * up when the fault ends, and any steps committed by then remain in effect.
 */
export interface ChangeFault {
  readonly kind: 'change';
  /** The number of new nodes to add as voters. Default 0. */
  readonly add?: number;
  /** The number of new nodes to add as learners. Default 0. */
  readonly addLearners?: number;
  /** Whether to promote all learners to voters. */
  readonly promotes?: boolean;
  /** The nodes to remove. Default: none. */
  readonly nodes?: Selector;
  /** An alternative to the fields above: adds or removes voters until there are this many. */
  readonly size?: number;
  /** Simulator only: demotes `nodes` to learners instead of removing them. */
  readonly demotes?: boolean;
  /** Simulator only: destroys the disks of `nodes` first, unless a majority depends on them. */
  readonly isLost?: boolean;
  /**
   * Simulator only: proposes all steps as a single change, without waiting for learners to catch
   * up.
   */
  readonly isHasty?: boolean;
}

/** Whether a live cluster can make this change through the methods of `Cluster`. */
export function isLiveChange({ demotes, isLost, isHasty }: ChangeFault): boolean {
  return !demotes && !isLost && !isHasty;
}

/**
 * Describes each step of the change, such as `add a voter` or `remove n2`. `who` is the text that
 * names the fault's `nodes`.
 */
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
