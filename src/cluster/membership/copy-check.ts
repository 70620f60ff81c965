/**
 * Verifies, before a membership change removes nodes, that the remaining voters have intact copies
 * of the data on disk.
 *
 * A running node serves from memory, so it does not notice that its files are damaged or gone. Only
 * its next start would, and by then the removed nodes' copies would have been deleted. `CopyCheck`
 * therefore asks the remaining voters to check that their files can be read and written. A copy
 * that passes is called "sound".
 */
import { isRaftError, RaftError } from '../../base/errors.ts';
import { sleep } from '../../base/time/clock.ts';
import type { NodeId } from '../../raft/index.ts';
import { majorityOf } from '../../raft/quorum.ts';
import { isStorageFailure } from '../../replica/node/node-storage.ts';
import type { ChangeHost } from './host.ts';
import { isAwake } from './majority.ts';

/** How often to check whether a node that has not responded is still running. */
const pollIntervalMs = 25;

/**
 * Runs and caches the storage checks for one membership change. Each node checks its files once.
 */
export class CopyCheck {
  /** The nodes whose results are still pending. */
  awaited: readonly NodeId[] = [];
  readonly #host: ChangeHost;
  readonly #results = new Map<NodeId, RaftError | 'sound'>();
  readonly #pendingChecks = new Map<NodeId, Promise<void>>();

  constructor(host: ChangeHost) {
    this.#host = host;
  }

  /**
   * Whether the node has shown that it can read and write its files. Always true for an in-memory
   * cluster.
   */
  isSound(id: NodeId): boolean {
    return this.#host.directories === undefined || this.#results.get(id) === 'sound';
  }

  /**
   * Asks these nodes to check their files. Resolves when each has responded, or is down or paused.
   */
  async check(ids: readonly NodeId[], signal: AbortSignal): Promise<void> {
    const host = this.#host;
    if (host.directories === undefined) return;
    for (;;) {
      signal.throwIfAborted();
      const awake = host.status().nodes.filter(isAwake);
      this.awaited = awake
        .map(({ id }) => id)
        .filter((id) => ids.includes(id) && !this.#results.has(id));
      if (this.awaited.length === 0) return;
      const responses = this.awaited.map(
        (id) => this.#pendingChecks.get(id) ?? this.#requestCheck(id, signal),
      );
      await sleep(host.clock, pollIntervalMs, { signal, until: Promise.all(responses) });
    }
  }

  /**
   * Resolves to whether a majority of the remaining voters is sound. Rejects with a damaged voter's
   * error code if the damage prevents such a majority, or if the damaged voter would stay while a
   * sound copy is removed.
   */
  async allows(
    { staying, removed }: Readonly<Record<'staying' | 'removed', readonly NodeId[]>>,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (removed.length === 0) return true;
    await this.check(staying, signal);
    const isEnough = staying.filter((id) => this.isSound(id)).length >= majorityOf(staying.length);
    for (const id of staying) {
      const damage = this.#results.get(id);
      if (damage === undefined || damage === 'sound') continue;
      if (isEnough) await this.check(removed, signal);
      if (!isEnough || removed.some((old) => this.isSound(old)))
        throw damagedCopyError(id, damage, removed);
    }
    return isEnough;
  }

  #requestCheck(id: NodeId, signal: AbortSignal): Promise<void> {
    const host = this.#host;
    const pendingCheck = host
      .call(id, ['checkStorage'], { signal })
      .then(
        () => void this.#results.set(id, 'sound'),
        async (error: unknown) => {
          if (isRaftError(error) && isStorageFailure(error)) this.#results.set(id, error);
          // The node has died or has not started yet, so wait before asking again.
          else await sleep(host.clock, pollIntervalMs, { signal });
        },
      )
      .finally(() => this.#pendingChecks.delete(id));
    this.#pendingChecks.set(id, pendingCheck);
    return pendingCheck;
  }
}

function damagedCopyError(
  nodeId: NodeId,
  damage: RaftError,
  removed: readonly NodeId[],
): RaftError {
  const message =
    `Cannot remove ${removed.join(', ')}, because the data of the remaining node ${nodeId} ` +
    `is damaged. Replace ${nodeId} first. If that is rejected too, add a node and then ` +
    `remove all damaged nodes in one call. ${nodeId} reported: ${damage.message}`;
  const details = { ...damage.details, nodeId, outcome: 'rejected' } as const;
  return new RaftError(damage.code, message, { cause: damage, details });
}
