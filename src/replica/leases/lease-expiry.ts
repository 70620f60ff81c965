/**
 * Decides when the leader has to propose batches that expire keys and release leases. A lease ties
 * keys or a lock to the lifetime of its owner, which is either a client thread in this process or a
 * peer (a client in another process, which connects through the gateway actor).
 *
 * The state machine never reads a clock. The leader stamps every batch with its time instead, so
 * all nodes agree on what has expired (`state-machine/store-time.ts`). This class builds the
 * batches that no client would send:
 *
 * - When a node becomes leader: a clock batch with the id of the run (the cluster's current
 *   lifetime), the wall clock offset and the settings.
 * - When something expires while nobody is writing: an empty batch, which only advances the time.
 * - When an owner thread has exited: `op.leave`, which releases its leases, locks and sessions.
 * - When the gateway reports that a peer is gone: the same.
 * - When an injected fault has cut a client off: `op.release` for each lease, after its `ttlMs`.
 */

import type { ActorId } from '../../actor/space.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import { overdueMs } from '../../protocol/entry.ts';
import { isPeerOwner, ownerOf, ownerState } from '../../protocol/frames.ts';
import { valueByteLength } from '../../protocol/value.ts';
import { revisionAt } from '../../state-machine/commands/revision-skip.ts';
import type { StoreSettings } from '../../state-machine/settings.ts';
import type { StateMachine } from '../../state-machine/state-machine.ts';
import type { NodeBounds } from '../bounds.ts';
import type { NodeClock } from '../node-clock.ts';
import type { PeerOwners } from './peer-owners.ts';
import { SilentLeases } from './silent-leases.ts';

/**
 * How long after a client's first command the leader may still be notified that it has connected.
 */
const noticeDelayMs = 1_000;
/** An upper bound on the size of a command without its key, and on the size of a batch header. */
const commandBytes = 96;

export interface LeaseExpiryOptions {
  readonly machine: StateMachine;
  readonly bounds: NodeBounds;
  /** Identifies this run of the cluster. Client threads of other runs no longer exist. */
  readonly run: string;
  readonly clock: Pick<NodeClock, 'nowMs' | 'tickedMs'>;
  /** The wall clock minus the monotonic clock at the start of the run. Default 0. */
  readonly calendarOffsetMs?: number;
  readonly tickMs: number;
  /**
   * Tracks whether peers are alive. Absent without a data directory, in which case any leases of
   * peers were restored from a backup.
   */
  readonly peers?: Pick<PeerOwners, 'stateOf'> | undefined;
}

export class LeaseExpiry {
  readonly silent: SilentLeases;
  readonly #options: LeaseExpiryOptions;
  readonly #writer = new BatchWriter();
  /**
   * The store time (the replicated clock that the logged timestamps define) at which the last
   * expiry batch was proposed. It covers all expiry times up to then.
   */
  #proposedThroughMs = Number.NEGATIVE_INFINITY;
  /** Reads wait until the store's time has reached this value. See `isLate`. */
  #awaitedMs = Number.NEGATIVE_INFINITY;
  /** Whether an owner may have exited since the owners were last checked. */
  #mayBeOrphaned = true;
  #ownersAdded = 0;
  /** The latest known incarnation (lifetime) of each client actor, and whether it has exited. */
  readonly #clients = new Map<
    ActorId,
    { readonly incarnation: number; readonly isOver: boolean }
  >();
  /**
   * Owner threads that this node has not seen connect, with the tick at which each is presumed
   * dead.
   */
  #unknown = new Map<string, number>();
  /** Owners for which `op.leave` has already been proposed. */
  #released = new Set<string>();
  #nextCheckTick = Number.POSITIVE_INFINITY;
  /**
   * Caches the last parsed owner name. A thread that takes many locks in a row is checked for each
   * one.
   */
  #lastOwner = { name: '', ...ownerOf('') };

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.silent = new SilentLeases(options.machine, options.run, options.bounds.silentLeasesMax);
  }

  /** The time that the leader writes into the log. */
  get timeMs(): number {
    return this.#options.clock.nowMs;
  }

  /**
   * Whether the store's time is still that of an earlier run, and something may have expired while
   * the store was closed.
   */
  get isBehind(): boolean {
    const { machine, run } = this.#options;
    return machine.time.run !== run && (machine.leases.size > 0 || machine.nextExpiryMs < Infinity);
  }

  /** Whether any lease belongs to a peer that is not known to be alive. */
  get hasUnconfirmedPeers(): boolean {
    if (this.#options.peers === undefined) return false;
    for (const owner of this.#options.machine.leases.owners) {
      if (isPeerOwner(owner) && this.#stateOf(owner) !== ownerState.alive) return true;
    }
    return false;
  }

  /**
   * Whether an expiry that was proposed long after it was due, such as after a process freeze, has
   * yet to be applied. Reads wait until it is.
   */
  get isLate(): boolean {
    return this.#options.machine.nowMs < this.#awaitedMs;
  }

  /** Builds the `op.clock` batch, which must precede all other batches of a leader. */
  clockBatch(settings: StoreSettings): ByteRange {
    const { run, calendarOffsetMs: wallClockOffsetMs = 0 } = this.#options;
    const bytes = Buffer.alloc(commandBytes + Buffer.byteLength(run) + valueByteLength(settings));
    this.#writer.reset(bytes);
    const { timeMs } = this;
    const revision = revisionAt(timeMs + wallClockOffsetMs);
    this.#writer.add(op.clock, run, settings, [timeMs, wallClockOffsetMs, revision]);
    return this.#finish(bytes);
  }

  handleClientConnected(actor: ActorId, incarnation: number): void {
    this.#clients.set(actor, { incarnation, isOver: false });
  }

  handleClientDisconnected(actor: ActorId): void {
    const incarnation = this.#clients.get(actor)?.incarnation ?? 0;
    this.#clients.set(actor, { incarnation, isOver: true });
    this.#mayBeOrphaned = true;
  }

  /** Schedules a check of the owners, because the gateway has reported on a peer. */
  peersChanged(): void {
    this.#mayBeOrphaned = true;
  }

  /** Whether this incarnation of a client is known to have exited. */
  hasLeft(actor: ActorId, incarnation: number): boolean {
    const client = this.#clients.get(actor);
    if (client === undefined) return false;
    return (
      client.incarnation > incarnation || (client.incarnation === incarnation && client.isOver)
    );
  }

  /**
   * Forgets what has been proposed, so that everything is checked again. Called when leadership
   * changes or one of the leader's own batches is rejected.
   */
  reset(): void {
    this.#mayBeOrphaned = true;
    this.#released.clear();
    this.silent.forget();
    this.#awaitedMs = Number.NEGATIVE_INFINITY;
    this.#proposedThroughMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the number of ticks until the next expiry or owner check is due, or `Infinity`. */
  dueTicks(ticks: number): number {
    if (this.#mustCheckOwners(ticks)) return 1;
    const silentTicks = Math.max(1, Math.ceil(this.silent.dueMs / this.#options.tickMs));
    const checkTicks = Math.min(this.#nextCheckTick - ticks, silentTicks);
    const { nextExpiryMs, time } = this.#options.machine;
    if (nextExpiryMs <= this.#proposedThroughMs || this.isBehind) return checkTicks;
    const { clock, tickMs } = this.#options;
    const endTicks = Math.ceil((nextExpiryMs - time.at(clock.tickedMs)) / tickMs);
    return Math.max(1, Math.min(endTicks, checkTicks));
  }

  /**
   * Returns the batch that the leader should propose now, or `undefined` if none is due. The batch
   * contains `op.leave` for each owner that is gone, and is empty if it only has to advance the
   * time. The argument 1 marks a peer whose exit nobody observed, so that its leases last for their
   * `ttlMs`.
   */
  batch(ticks: number): ByteRange | undefined {
    const { nextExpiryMs, time } = this.#options.machine;
    if (this.isBehind) {
      const isFirst = this.#mayBeOrphaned;
      this.#mayBeOrphaned = false;
      return isFirst ? this.#batchOf(op.leave, []) : undefined;
    }
    const nowMs = nextExpiryMs === Infinity ? 0 : time.at(this.timeMs);
    const isOver = nextExpiryMs > this.#proposedThroughMs && nextExpiryMs <= nowMs;
    if (isOver) this.#proposedThroughMs = nowMs;
    if (isOver && nextExpiryMs + overdueMs < nowMs && !this.isLate) this.#awaitedMs = nowMs;
    const orphans = this.#mustCheckOwners(ticks) ? this.#orphans(ticks) : undefined;
    if (!isOver && !orphans?.length) return undefined;
    return this.#batchOf(op.leave, orphans ?? [], (owner) =>
      isPeerOwner(owner) && this.#stateOf(owner) === ownerState.lost ? [1] : undefined,
    );
  }

  /**
   * Returns a batch that releases leases of clients cut off by a fault, or `undefined` if none is
   * due.
   */
  silentBatch(): ByteRange | undefined {
    const leases = this.silent.take(this.#options.bounds.endedOwnersMax);
    if (leases === undefined) return undefined;
    const owners = leases.map(({ owner }) => owner);
    return this.#batchOf(op.release, owners, (_, at) => [leases[at]?.ticket ?? 0]);
  }

  /** Builds a batch with one command of type `code` for each key. */
  #batchOf(
    code: number,
    keys: readonly string[],
    argsOf?: (key: string, at: number) => readonly number[] | undefined,
  ): ByteRange {
    const commandsBytes = keys.reduce((sum, key) => sum + commandBytes + Buffer.byteLength(key), 0);
    const bytes = Buffer.alloc(commandBytes + commandsBytes);
    this.#writer.reset(bytes);
    for (const [at, key] of keys.entries())
      this.#writer.add(code, key, undefined, argsOf?.(key, at));
    return this.#finish(bytes);
  }

  #finish(bytes: Buffer): ByteRange {
    const end = this.#writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
    return { bytes, start: 0, end };
  }

  #mustCheckOwners(ticks: number): boolean {
    const { ownersAdded } = this.#options.machine;
    const hasNew = ownersAdded !== this.#ownersAdded && !this.isBehind;
    return this.#mayBeOrphaned || hasNew || ticks >= this.#nextCheckTick;
  }

  /**
   * Returns the owners that are gone but still have leases or large cached responses, at most
   * `endedOwnersMax` at a time.
   */
  #orphans(ticks: number): string[] {
    const { machine } = this.#options;
    const [unknown, ended] = [this.#unknown, this.#released];
    // A delayed command may have given a new lease to a thread whose `op.leave` was already
    // applied.
    if (machine.ownersAdded !== this.#ownersAdded) ended.clear();
    this.#unknown = new Map();
    this.#released = new Set();
    this.#nextCheckTick = Number.POSITIVE_INFINITY;
    this.#mayBeOrphaned = false;
    this.#ownersAdded = machine.ownersAdded;
    const { endedOwnersMax } = this.#options.bounds;
    const orphans: string[] = [];
    for (const owner of machine.owners()) {
      if (!ended.has(owner)) {
        if (!this.#hasExited(owner, ticks, unknown)) continue;
        this.#mayBeOrphaned ||= orphans.length === endedOwnersMax;
        if (orphans.length === endedOwnersMax) continue;
        orphans.push(owner);
      }
      this.#released.add(owner);
    }
    return orphans;
  }

  #stateOf(peer: string): number {
    return this.#options.peers?.stateOf(peer) ?? ownerState.lost;
  }

  /**
   * Whether an owner is gone. A peer is gone if the gateway reports it as dead or lost. `unknown`
   * is the value of `#unknown` from the previous check.
   */
  #hasExited(owner: string, ticks: number, unknown: ReadonlyMap<string, number>): boolean {
    if (isPeerOwner(owner)) return this.#stateOf(owner) > ownerState.alive;
    if (owner !== this.#lastOwner.name) this.#lastOwner = { name: owner, ...ownerOf(owner) };
    const { ownersRun, actor, incarnation } = this.#lastOwner;
    const client = ownersRun === this.#options.run ? this.#clients.get(actor) : undefined;
    if (client !== undefined && client.incarnation >= incarnation) {
      return client.isOver || client.incarnation !== incarnation;
    }
    // The notification of a new client takes a different path than its commands, and may arrive
    // later.
    const end = unknown.get(owner) ?? ticks + Math.ceil(noticeDelayMs / this.#options.tickMs);
    if (ticks >= end) return true;
    this.#unknown.set(owner, end);
    this.#nextCheckTick = Math.min(this.#nextCheckTick, end);
    return false;
  }
}
