/**
 * Automatically restarts the failed nodes of a shared store, with backoff. It runs in the host (the
 * process with the nodes), because a shared store gives the application no `restart` method.
 *
 * If restarts do not restore a majority, the cause may lie in this process, such as running out of
 * file descriptors or losing its lock on the data directory. The host then steps down, so that
 * another process can take over.
 */

import { ExponentialBackoff } from '../../base/time/backoff.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import type { NodeFailure } from '../../client/routing/failure-board.ts';
import type { NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { Hosted } from './hosted.ts';

/**
 * The failures that a restart may fix. Files that are lost, corrupt or of another version would
 * fail in the same way again.
 */
const transientCodes: readonly string[] = [
  'RAFT_STORAGE_FAILED',
  'RAFT_NODE_DOWN',
  'RAFT_MACHINE_FAILED',
];

/**
 * The delay before a restart while the store still has a majority. Each restart reads a whole log.
 */
const pauseMs = { min: 200, max: 30_000 } as const;
/**
 * The delay before a restart while there is no majority. When it reaches its maximum, the host
 * steps down.
 */
const urgentPauseMs = { min: 50, max: 1_600 } as const;

/** An exponential backoff that resets after it has been unused for twice its maximum delay. */
class RestartBackoff {
  readonly #backoff: ExponentialBackoff;
  readonly #resetAfterMs: number;
  #lastMs = 0;

  constructor(range: typeof pauseMs | typeof urgentPauseMs) {
    this.#backoff = new ExponentialBackoff(range);
    this.#resetAfterMs = 2 * range.max;
  }

  /**
   * Records when a restart finished. The reset period counts from then, because a restart can be
   * slow.
   */
  recordRestart(nowMs: number): void {
    this.#lastMs = nowMs;
  }

  next(nowMs: number): number {
    if (nowMs - this.#lastMs > this.#resetAfterMs) this.#backoff.reset();
    return this.#backoff.next();
  }
}

export class Healer implements Disposable {
  readonly #hosted: Hosted;
  readonly #clock: Clock;
  readonly #stepDown: (reason: NodeFailure) => void;
  readonly #listener: Disposable;
  readonly #usual = new RestartBackoff(pauseMs);
  readonly #urgent = new RestartBackoff(urgentPauseMs);
  /** Nodes whose threads have exited with an error and have not started again since. */
  readonly #dying = new Set<NodeId>();
  #due: { readonly pauses: RestartBackoff; readonly timer: Timer } | undefined;
  #state: 'watching' | 'restarting' | 'ended' = 'watching';

  constructor(hosted: Hosted, clock: Clock, stepDown: (reason: NodeFailure) => void) {
    this.#hosted = hosted;
    this.#clock = clock;
    this.#stepDown = stepDown;
    this.#listener = hosted.onAny((event) => {
      if (event.kind === 'node-started') this.#dying.delete(event.nodeId);
      if (event.kind === 'node-down' && event.reason === 'error') this.#dying.add(event.nodeId);
      if (['storage-failed', 'node-down', 'node-given-up'].includes(event.kind)) this.#schedule();
    });
    // A node may have failed while the cluster was opening.
    this.#schedule();
  }

  [Symbol.dispose](): void {
    this.#state = 'ended';
    this.#listener[Symbol.dispose]();
    this.#due?.timer[Symbol.dispose]();
  }

  get #failed(): NodeFailure[] {
    const { members, failures } = this.#hosted;
    return members.ids.flatMap((nodeId) => {
      const dying = {
        nodeId,
        code: 'RAFT_NODE_DOWN',
        message: `The worker thread of ${nodeId} keeps crashing.`,
      };
      return failures.failureOf(nodeId) ?? (this.#dying.has(nodeId) ? dying : []);
    });
  }

  get #restartable(): NodeFailure[] {
    return this.#failed.filter(({ code }) => transientCodes.includes(code));
  }

  /**
   * Schedules a restart of the failed nodes, or steps down if the majority is lost and restarts
   * cannot restore it.
   */
  #schedule(): void {
    const failed = this.#failed;
    const isHealthy = (id: NodeId): boolean => !failed.some(({ nodeId }) => nodeId === id);
    const [lost] = hasQuorum(this.#hosted.members.configuration, isHealthy) ? [] : failed;
    const [restartable] = this.#restartable;
    const reason = restartable ?? lost;
    if (this.#state !== 'watching' || reason === undefined) return;
    const pauses = lost ? this.#urgent : this.#usual;
    if (this.#due?.pauses === pauses) return;
    this.#due?.timer[Symbol.dispose]();
    const delayMs = pauses.next(this.#clock.nowMs());
    const isHopeless = lost && (restartable === undefined || delayMs === urgentPauseMs.max);
    const act = (): void => (isHopeless ? this.#stepDown(reason) : void this.#restart(pauses));
    this.#due = { pauses, timer: this.#clock.setTimer(isHopeless ? 0 : delayMs, act) };
  }

  async #restart(pauses: RestartBackoff): Promise<void> {
    this.#due = undefined;
    this.#state = 'restarting';
    await Promise.allSettled(this.#restartable.map(({ nodeId }) => this.#hosted.restart(nodeId)));
    if (this.#state !== 'restarting') return;
    this.#state = 'watching';
    pauses.recordRestart(this.#clock.nowMs());
    this.#schedule();
  }
}
