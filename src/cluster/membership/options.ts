/**
 * The types, defaults and validation of the options of `Cluster`'s membership methods, such as
 * `addNode` and `replaceNode`.
 */
import {
  decimal,
  flag,
  type Option,
  type OptionTable,
  optional,
  text,
} from '../../base/options/options.ts';
import { type WaitLimit, waitOptions } from '../../base/time/waiting.ts';
import { nodeIdLengthMax } from '../../storage/memory/layout.ts';

/** The timeout and abort signal of a membership change. */
export interface ChangeLimit {
  /** The timeout in ms, after which the change rejects with `RAFT_TIMEOUT`. Default: 60,000. */
  readonly timeoutMs?: number | undefined;
  /** A signal that aborts the membership change, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `addNode`. */
export interface AddNodeOptions extends ChangeLimit {
  /**
   * Whether the new node stays a non-voting learner until you call `promoteNode`. Default false.
   */
  readonly learner?: boolean | undefined;
  /**
   * The directory of the new node, in a cluster with a `dataDir`. Default: a subdirectory of that
   * `dataDir` named after the node.
   */
  readonly dataDir?: string | undefined;
}

/** The options of `replaceNode`. */
export interface ReplaceNodeOptions extends Omit<AddNodeOptions, 'learner'> {
  /** The name of the new node. Default: `n` followed by the next number, such as `n4`. */
  readonly name?: string | undefined;
}

/**
 * Validates the name of a new node. The length is limited because storage must be able to record a
 * vote for it. Control characters are not allowed because the name is shown in terminals.
 */
export const newNodeName: Option<string | undefined> = optional({
  expected: `a name of 1 to ${nodeIdLengthMax} characters without control characters`,
  accept: (name) => {
    const fits = typeof name === 'string' && name.length <= nodeIdLengthMax;
    return fits && /^\P{C}+$/u.test(name) ? name : undefined;
  },
});

export const changeLimit: OptionTable<WaitLimit> = {
  ...waitOptions,
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 60_000 }),
};

const dataDir = optional(text('a directory path'));

export const addNodeOptions: OptionTable<
  WaitLimit & { readonly learner: boolean; readonly dataDir: string | undefined }
> = { ...changeLimit, learner: flag(false), dataDir };

export const replaceNodeOptions: OptionTable<
  WaitLimit & { readonly name: string | undefined; readonly dataDir: string | undefined }
> = { ...changeLimit, name: newNodeName, dataDir };
