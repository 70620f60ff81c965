/**
 * The emulated network of the benchmarks whose results depend on one, such as `failover`. They take
 * the network and timing flags of plain `balsa bench`, with one value each, and the same checks.
 */
import { count } from '../../src/base/format/figures.ts';
import { optionError } from '../../src/base/options/options.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { ClusterOptions } from '../../src/cluster/public-options.ts';
import type { NodeId } from '../../src/raft/index.ts';
import { writeCostMs } from '../cluster/backlog.ts';
import { clusterOptionsOf } from '../cluster/cluster-options.ts';
import { delaysOf, linksOf } from '../cluster/links.ts';
import { checkNetworks } from '../cluster/network-checks.ts';
import { networkNames, type Point, pointOf, pointSettings } from '../cluster/point.ts';
import { checkRaftFlags } from '../cluster/raft-checks.ts';

type Name = (typeof networkNames)[number] | 'electionTimeoutMs' | 'heartbeatMs';
const names: readonly Name[] = [...networkNames, 'electionTimeoutMs', 'heartbeatMs'];

export const networkSettings: Pick<typeof pointSettings, Name> = Object.fromEntries(
  names.map((name) => [name, pointSettings[name]]),
) as Pick<typeof pointSettings, Name>;

/** The size of the cluster, and the steady write load that the network must carry, if any. */
type Usage = Pick<Point, 'nodes'> & Partial<Pick<Point, 'rate' | 'valueBytes'>>;

export class Network {
  /** The options that give the cluster its size, and timeouts that suit the flags. */
  readonly clusterOptions: ClusterOptions;
  readonly #point: Point;

  /** Throws `RAFT_INVALID_OPTION` if the cluster could not work on this network. */
  constructor(flags: Partial<Pick<Point, Name>> & Usage) {
    const { nodes, rate = 0, valueBytes } = flags;
    const given = Object.fromEntries(names.map((name) => [name, flags[name]]));
    const point = pointOf({ ...given, nodes, ...(valueBytes && { valueBytes }) });
    checkRaftFlags(point);
    checkNetworks([point]);
    const rateMax = Math.floor(1_000 / writeCostMs(point));
    if (point.bytesPerSecond !== undefined && rate > rateMax) {
      throw optionError(
        '--rate',
        `This network carries about ${count(rateMax)} writes per second, but --rate is ${rate}. ` +
          'Lower --rate, or raise --bytes-per-second.',
      );
    }
    const isPlain = names.every((name) => flags[name] === undefined);
    this.clusterOptions = isPlain ? { size: nodes } : clusterOptionsOf(point);
    this.#point = point;
  }

  /** The longest round trip between two nodes, if no message is lost or waits for bandwidth. */
  roundTripMs(one: NodeId, other: NodeId): number {
    return 2 * (delaysOf(this.#point)(one, other) + (this.#point.jitterMs ?? 0));
  }

  /** Slows down the cluster's links. Without network flags, this does nothing. */
  emulateOn(cluster: Cluster): void {
    for (const link of linksOf(this.#point, { coversNewNodes: true })) cluster.link(link);
  }
}
