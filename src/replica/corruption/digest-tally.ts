/**
 * The comparing side of the corruption check. Each node reports a digest of its state at certain
 * log indexes (`digest-check.ts`), and correct replicas must have the same digest at the same
 * index. `DigestTally` collects these reports, and identifies the nodes that disagree with the
 * majority.
 */
import type { Configuration, NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';

export interface DigestReport {
  readonly index: number;
  readonly digest: string;
}

/**
 * The result of comparing the digests reported so far for one index. A node that has not reported
 * is in none of the lists, and all lists are empty while the digests agree but lack a majority.
 */
export interface Comparison {
  /**
   * The nodes whose digest matches that of a majority of the voters. `outvoted` lists the others.
   */
  readonly agreeing: readonly NodeId[];
  readonly outvoted: readonly NodeId[];
  /** All reporting nodes, if their digests differ and none has a majority. */
  readonly disputed: readonly NodeId[];
}

/**
 * The number of indexes whose digests are kept. A node that lags further is compared at a later
 * check.
 */
const indexesMax = 64;

export class DigestTally {
  readonly #digests = new Map<number, Map<NodeId, string>>();

  /** Records a node's digest, and compares all digests reported for that index. */
  add(nodeId: NodeId, { index, digest }: DigestReport, configuration: Configuration): Comparison {
    const digests = this.#digests.getOrInsertComputed(index, () => new Map());
    digests.set(nodeId, digest);
    if (this.#digests.size > indexesMax) this.#digests.delete(Math.min(...this.#digests.keys()));
    const nodes = [...digests.keys()];
    const states = [...new Set(digests.values())];
    const majorityDigest = states.find((one) =>
      hasQuorum(configuration, (id) => digests.get(id) === one),
    );
    if (majorityDigest === undefined) {
      return { agreeing: [], outvoted: [], disputed: states.length > 1 ? nodes : [] };
    }
    return {
      agreeing: nodes.filter((id) => digests.get(id) === majorityDigest),
      outvoted: nodes.filter((id) => digests.get(id) !== majorityDigest),
      disputed: [],
    };
  }
}
