/**
 * Collects election details for the dashboard's recording: each node's election timer, and the
 * votes that it has denied and why.
 *
 * These details are not part of the node status, so they must be requested from each node.
 * `ElectionWatch` sends such requests only in slow motion (a dashboard mode that delays every
 * message so that people can follow it), and for one second after a campaign starts. Timers are
 * recorded only in slow motion.
 */
import { isRaftError } from '../../base/errors.ts';
import type { NodeStatus, Reports } from '../../status/status.ts';
import type { RecordedEvent, TimerEvent } from '../recording/recording.ts';
import { voteRejectionEvents } from '../recording/vote-rejections.ts';
import type { ObservedCluster } from './live-cluster.ts';

/** Both the timeout for a node's report and how long to keep polling after a campaign starts. */
const reportTimeoutMs = 1_000;
/**
 * A timer's deadline appears to shift by up to this much because of response latency. Smaller
 * shifts are ignored.
 */
const jitterMs = 30;

interface Recorder {
  readonly nowMs: () => number;
  readonly add: (event: RecordedEvent) => void;
  readonly signal: AbortSignal;
}

/** The polling state for one incarnation of a node, that is, one run between restarts. */
interface WatchedNode {
  readonly incarnation: number;
  isRequestPending: boolean;
  /**
   * The sequence number (`count`) of the last denied vote that was recorded. `undefined` before the
   * first report of a node whose existing denials predate the recording.
   */
  recordedCount: number | undefined;
  span: TimerEvent['span'];
}

export class ElectionWatch {
  readonly #cluster: ObservedCluster;
  readonly #recorder: Recorder;
  #nodes: ReadonlyMap<string, WatchedNode> = new Map();
  #campaigns: string | undefined;
  #campaignedAt = 0;

  constructor(cluster: ObservedCluster, recorder: Recorder) {
    this.#cluster = cluster;
    this.#recorder = recorder;
  }

  /** Called on each poll of the recorder. Requests reports from the running nodes if needed. */
  poll(nodes: readonly NodeStatus[]): void {
    const nowMs = this.#recorder.nowMs();
    const recordedCount = this.#campaigns === undefined ? undefined : 0;
    const campaigns = nodes.map((node) => node.campaigns).join();
    if (campaigns !== this.#campaigns) [this.#campaigns, this.#campaignedAt] = [campaigns, nowMs];
    const isWanted = this.#cluster.hopMs > 0 || nowMs - this.#campaignedAt < reportTimeoutMs;
    const next = new Map<string, WatchedNode>();
    for (const { id, state, incarnation } of nodes) {
      let node = this.#nodes.get(id);
      if (node?.incarnation !== incarnation) {
        node = { incarnation, isRequestPending: false, recordedCount, span: node?.span ?? null };
      }
      next.set(id, node);
      if (!isWanted || state !== 'running') this.#recordTimer(id, node, undefined);
      else if (!node.isRequestPending) void this.#requestReport(id, node);
    }
    this.#nodes = next;
  }

  async #requestReport(id: string, node: WatchedNode): Promise<void> {
    const { nowMs, add, signal } = this.#recorder;
    node.isRequestPending = true;
    const { hopMs } = this.#cluster;
    const report = await this.#cluster.reports
      .report(id, ['election', {}], { timeoutMs: reportTimeoutMs, signal })
      .catch((error: unknown) => {
        if (!isRaftError(error) && !signal.aborted) throw error;
      });
    node.isRequestPending = false;
    if (!report || this.#nodes.get(id) !== node) return;
    const events = voteRejectionEvents(id, report.refusals, node.recordedCount ?? Infinity);
    for (const event of events) add({ at: nowMs(), ...event });
    node.recordedCount = report.refusals.at(-1)?.count ?? 0;
    // If the slow-motion speed changed meanwhile, the reported times may be for the old speed.
    if (hopMs !== this.#cluster.hopMs) return;
    this.#recordTimer(id, node, hopMs > 0 ? report.timer : undefined);
  }

  /** Records a timer event, unless the node's election deadline is essentially unchanged. */
  #recordTimer(id: string, node: WatchedNode, timer: Reports['election']['timer']): void {
    const at = this.#recorder.nowMs();
    const to = Math.round(at + (timer?.leftMs ?? 0));
    const span = timer ? { from: to - Math.round(timer.timeoutMs), to } : null;
    const isSame = span && node.span ? Math.abs(to - node.span.to) < jitterMs : span === node.span;
    if (isSame) return;
    node.span = span;
    this.#recorder.add({ kind: 'timer', at, id, span });
  }
}
