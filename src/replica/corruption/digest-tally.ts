/** Compares the digests that the nodes have computed at one index (`digest-check.ts`). */
import type { Configuration, NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';

export interface DigestReport {
  readonly index: number;
  readonly digest: string;
}

/** What the digests of one index show so far. A node in none of the lists has not reported. */
export interface Comparison {
  /** The nodes that have the state of a majority of the voters, and those that have another. */
  readonly agreeing: readonly NodeId[];
  readonly outvoted: readonly NodeId[];
  /** Nodes that differ from each other, while no state has a majority. */
  readonly disputed: readonly NodeId[];
}

/** A node that lags by more checks than this is compared at a later one. */
const indexesMax = 64;

export class DigestTally {
  readonly #digests = new Map<number, Map<NodeId, string>>();

  add(nodeId: NodeId, { index, digest }: DigestReport, configuration: Configuration): Comparison {
    const digests = this.#digests.get(index) ?? new Map<NodeId, string>();
    this.#digests.set(index, digests.set(nodeId, digest));
    if (this.#digests.size > indexesMax) this.#digests.delete(Math.min(...this.#digests.keys()));
    const nodes = [...digests.keys()];
    const states = [...new Set(digests.values())];
    const right = states.find((one) => hasQuorum(configuration, (id) => digests.get(id) === one));
    if (right === undefined) {
      return { agreeing: [], outvoted: [], disputed: states.length > 1 ? nodes : [] };
    }
    return {
      agreeing: nodes.filter((id) => digests.get(id) === right),
      outvoted: nodes.filter((id) => digests.get(id) !== right),
      disputed: [],
    };
  }
}
