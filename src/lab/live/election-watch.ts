/** Asks the nodes for their election timers and refused votes: in slow motion, and after a campaign. */
import { isRaftError } from '../../base/errors.js';
import type { NodeStatus, Reports } from '../../status/status.js';
import type { RecordedEvent, TimerEvent } from '../recording/recording.js';
import { refusalEvents } from '../recording/refusals.js';
import type { SeenCluster } from './live-cluster.js';

/** For an answer of a node, and for the answers to a campaign. */
const patienceMs = 1_000;
/** The end of a timer seems to move by up to so much, because answers take their time. */
const jitterMs = 30;

interface Recorder {
  readonly nowMs: () => number;
  readonly add: (event: RecordedEvent) => void;
  readonly signal: AbortSignal;
}

/** What is known of one incarnation. */
interface Watched {
  readonly incarnation: number;
  isAsked: boolean;
  /** The count of its last refusal. `undefined`: those that it has are older than the recording. */
  told: number | undefined;
  span: TimerEvent['span'];
}

export class ElectionWatch {
  readonly #cluster: SeenCluster;
  readonly #recorder: Recorder;
  #nodes: ReadonlyMap<string, Watched> = new Map();
  #campaigns: string | undefined;
  #campaignedAt = 0;

  constructor(cluster: SeenCluster, recorder: Recorder) {
    this.#cluster = cluster;
    this.#recorder = recorder;
  }

  look(nodes: readonly NodeStatus[]): void {
    const nowMs = this.#recorder.nowMs();
    const told = this.#campaigns === undefined ? undefined : 0;
    const campaigns = nodes.map((node) => node.campaigns).join();
    if (campaigns !== this.#campaigns) [this.#campaigns, this.#campaignedAt] = [campaigns, nowMs];
    const isWanted = this.#cluster.hopMs > 0 || nowMs - this.#campaignedAt < patienceMs;
    const next = new Map<string, Watched>();
    for (const { id, state, incarnation } of nodes) {
      let node = this.#nodes.get(id);
      if (node?.incarnation !== incarnation) {
        node = { incarnation, isAsked: false, told, span: node?.span ?? null };
      }
      next.set(id, node);
      if (!isWanted || state !== 'running') this.#tellTimer(id, node, undefined);
      else if (!node.isAsked) void this.#ask(id, node);
    }
    this.#nodes = next;
  }

  async #ask(id: string, node: Watched): Promise<void> {
    const { nowMs, add, signal } = this.#recorder;
    node.isAsked = true;
    const { hopMs } = this.#cluster;
    const report = await this.#cluster.reports
      .report(id, ['election', {}], { timeoutMs: patienceMs, signal })
      .catch((error: unknown) => {
        if (!isRaftError(error) && !signal.aborted) throw error;
      });
    node.isAsked = false;
    // A host before 0.6.0 has no such report.
    if (!report || this.#nodes.get(id) !== node) return;
    const events = refusalEvents(id, report.refusals, node.told ?? Infinity);
    for (const event of events) add({ at: nowMs(), ...event });
    node.told = report.refusals.at(-1)?.count ?? 0;
    // If the speed has changed meanwhile, the reported times may be those of the old speed.
    if (hopMs !== this.#cluster.hopMs) return;
    this.#tellTimer(id, node, hopMs > 0 ? report.timer : undefined);
  }

  #tellTimer(id: string, node: Watched, timer: Reports['election']['timer']): void {
    const at = this.#recorder.nowMs();
    const to = Math.round(at + (timer?.leftMs ?? 0));
    const span = timer ? { from: to - Math.round(timer.timeoutMs), to } : null;
    const isSame = span && node.span ? Math.abs(to - node.span.to) < jitterMs : span === node.span;
    if (isSame) return;
    node.span = span;
    this.#recorder.add({ kind: 'timer', at, id, span });
  }
}
