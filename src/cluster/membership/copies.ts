/**
 * The proof that a cluster can do without the copies that a change removes.
 *
 * A running node serves from its memory, so it does not notice that its files are damaged or gone.
 * Only its next start would, and by then the other copies are deleted.
 */
import { isRaftError, RaftError } from '../../base/errors.js';
import { sleep } from '../../base/time/clock.js';
import type { NodeId } from '../../raft/index.js';
import { majorityOf } from '../../raft/quorum.js';
import { isStorageFailure } from '../../replica/node/node-storage.js';
import type { ChangeHost } from './host.js';
import { isAwake } from './majority.js';

/** How often the coordinator looks whether a node that has not answered still runs. */
const lookMs = 25;

/** What the nodes have found during one call. Each checks its files once. */
export class CopyCheck {
  /** The nodes whose answer it waits for. */
  awaited: readonly NodeId[] = [];
  readonly #host: ChangeHost;
  readonly #found = new Map<NodeId, RaftError | 'sound'>();
  readonly #asking = new Map<NodeId, Promise<void>>();

  constructor(host: ChangeHost) {
    this.#host = host;
  }

  /** Whether the node has read its files, and has written to them. Memory needs no proof. */
  isSound(id: NodeId): boolean {
    return this.#host.directories === undefined || this.#found.get(id) === 'sound';
  }

  /** Resolves when each of these nodes has answered, or is down or paused. */
  async check(ids: readonly NodeId[], signal: AbortSignal): Promise<void> {
    const host = this.#host;
    if (host.directories === undefined) return;
    for (;;) {
      signal.throwIfAborted();
      const awake = host.status().nodes.filter(isAwake);
      this.awaited = awake
        .map(({ id }) => id)
        .filter((id) => ids.includes(id) && !this.#found.has(id));
      if (this.awaited.length === 0) return;
      const answers = this.awaited.map((id) => this.#asking.get(id) ?? this.#ask(id, signal));
      await sleep(host.clock, lookMs, { signal, until: Promise.all(answers) });
    }
  }

  /**
   * Resolves to whether a majority of the voters that stay is sound. Rejects with the code of the
   * damage if a damaged one prevents that, or would stay while a sound copy goes.
   */
  async allows(
    { staying, removed }: Readonly<Record<'staying' | 'removed', readonly NodeId[]>>,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (removed.length === 0) return true;
    await this.check(staying, signal);
    const isEnough = staying.filter((id) => this.isSound(id)).length >= majorityOf(staying.length);
    for (const id of staying) {
      const damage = this.#found.get(id);
      if (damage === undefined || damage === 'sound') continue;
      if (isEnough) await this.check(removed, signal);
      if (!isEnough || removed.some((old) => this.isSound(old))) throw refusal(id, damage, removed);
    }
    return isEnough;
  }

  #ask(id: NodeId, signal: AbortSignal): Promise<void> {
    const host = this.#host;
    const asking = host
      .call(id, ['checkStorage'], { signal })
      .then(
        () => void this.#found.set(id, 'sound'),
        async (error: unknown) => {
          if (isRaftError(error) && isStorageFailure(error)) this.#found.set(id, error);
          // The node has died, or has not started yet.
          else await sleep(host.clock, lookMs, { signal });
        },
      )
      .finally(() => this.#asking.delete(id));
    this.#asking.set(id, asking);
    return asking;
  }
}

function refusal(nodeId: NodeId, damage: RaftError, removed: readonly NodeId[]): RaftError {
  const message =
    `${removed.join(', ')} cannot be removed, because the copy of ${nodeId} would stay, and ` +
    `is not sound: ${damage.message}. Replace ${nodeId} first. If that is refused, too, add a ` +
    'node, and then remove all damaged nodes in one call';
  const details = { ...damage.details, nodeId, outcome: 'rejected' } as const;
  return new RaftError(damage.code, message, { cause: damage, details });
}
