/**
 * What a leader does for the time and the leases of its store. It writes its clock into every
 * batch, and so all nodes agree on when a lease or a key ends (`state-machine/store-time.ts`).
 *
 *     it begins to lead                    its first batch has the run, the calendar and settings
 *     something ends while nobody writes   the leader proposes a batch without commands
 *     a thread has ended                   the leader ends its leases, locks and sessions
 *     a peer has ended                     the same, when the gateway says so
 *     a fault has made a client silent     the leader ends each of its leases after its `ttlMs`
 */

import type { ActorId } from '../../actor/space.js';
import { BatchWriter } from '../../protocol/batch-writer.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { op } from '../../protocol/command.js';
import { overdueMs } from '../../protocol/entry.js';
import { isPeerOwner, ownerOf, ownerState } from '../../protocol/frames.js';
import { valueByteLength } from '../../protocol/value.js';
import type { StoreSettings } from '../../state-machine/settings.js';
import type { StateMachine } from '../../state-machine/state-machine.js';
import type { NodeBounds } from '../bounds.js';
import type { NodeClock } from '../node-clock.js';
import type { PeerOwners } from './peer-owners.js';
import { SilentLeases } from './silent-leases.js';

/** A leader may hear of a client so much later than it gets the client's first command. */
const noticeDelayMs = 1_000;
/** More than a command without its key needs, and than the header of its batch. */
const commandBytes = 96;

export interface LeaseExpiryOptions {
  readonly machine: StateMachine;
  readonly bounds: NodeBounds;
  /** Names this run of the cluster. Threads of other runs are gone. */
  readonly run: string;
  readonly clock: Pick<NodeClock, 'nowMs' | 'tickedMs'>;
  /** The calendar minus that clock when the run began. Default 0. */
  readonly calendarOffsetMs?: number;
  readonly tickMs: number;
  /** Absent without a directory. Then the leases of peers have come with a backup. */
  readonly peers?: Pick<PeerOwners, 'stateOf'> | undefined;
}

export class LeaseExpiry {
  readonly silent: SilentLeases;
  readonly #options: LeaseExpiryOptions;
  readonly #writer = new BatchWriter();
  /** The newest end for which a batch was proposed. */
  #calledMs = Number.NEGATIVE_INFINITY;
  /** Reads wait until the store has this time. */
  #awaitedMs = Number.NEGATIVE_INFINITY;
  /** Whether a thread may have ended since the owners were looked at. */
  #mayBeOrphaned = true;
  #ownersAdded = 0;
  /** The newest incarnation of each client that this node has heard of. */
  readonly #clients = new Map<
    ActorId,
    { readonly incarnation: number; readonly isOver: boolean }
  >();
  /** Threads that it has not heard of, and the tick at which each is given up. */
  #unknown = new Map<string, number>();
  /** Threads whose end it has proposed. */
  #ended = new Set<string>();
  #nextLook = Number.POSITIVE_INFINITY;
  /** A thread that takes one lock after the other is looked at for each. Its name is read once. */
  #lastOwner = { name: '', ...ownerOf('') };

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.silent = new SilentLeases(options.machine, options.run, options.bounds.silentLeasesMax);
  }

  /** The time that the leader writes into the log. */
  get timeMs(): number {
    return this.#options.clock.nowMs;
  }

  /** The store has not counted the time in which it was closed, and something may have ended. */
  get isBehind(): boolean {
    const { machine, run } = this.#options;
    return machine.time.run !== run && (machine.leases.size > 0 || machine.nextEndMs < Infinity);
  }

  /** Whether a peer has leases although it has ended, or may have. */
  get hasDoubtfulPeers(): boolean {
    if (this.#options.peers === undefined) return false;
    for (const owner of this.#options.machine.leases.owners) {
      if (isPeerOwner(owner) && this.#stateOf(owner) !== ownerState.alive) return true;
    }
    return false;
  }

  /** This leader has proposed an end long after its time, such as after a freeze. Reads wait. */
  get isLate(): boolean {
    return this.#options.machine.nowMs < this.#awaitedMs;
  }

  /** What has to come before all other batches of a leader. */
  clockBatch(settings: StoreSettings): ByteRange {
    const { run, calendarOffsetMs: wallClockOffsetMs = 0 } = this.#options;
    const bytes = Buffer.alloc(commandBytes + Buffer.byteLength(run) + valueByteLength(settings));
    this.#writer.reset(bytes);
    this.#writer.add(op.clock, run, settings, [this.timeMs, wallClockOffsetMs]);
    return this.#finish(bytes);
  }

  clientCame(actor: ActorId, incarnation: number): void {
    this.#clients.set(actor, { incarnation, isOver: false });
  }

  clientLeft(actor: ActorId): void {
    const incarnation = this.#clients.get(actor)?.incarnation ?? 0;
    this.#clients.set(actor, { incarnation, isOver: true });
    this.#mayBeOrphaned = true;
  }

  /** The gateway has said something of a peer. */
  peersChanged(): void {
    this.#mayBeOrphaned = true;
  }

  /** Whether this incarnation of a client is known to have ended. */
  hasLeft(actor: ActorId, incarnation: number): boolean {
    const client = this.#clients.get(actor);
    if (client === undefined) return false;
    return (
      client.incarnation > incarnation || (client.incarnation === incarnation && client.isOver)
    );
  }

  /** This node leads from now on, or a batch from here was refused. */
  look(): void {
    this.#mayBeOrphaned = true;
    this.#ended.clear();
    this.silent.forget();
    this.#awaitedMs = Number.NEGATIVE_INFINITY;
    this.#calledMs = Number.NEGATIVE_INFINITY;
  }

  /** After how many ticks something is due. */
  dueTicks(ticks: number): number {
    if (this.#mustLook(ticks)) return 1;
    const silentTicks = Math.max(1, Math.ceil(this.silent.dueMs / this.#options.tickMs));
    const lookTicks = Math.min(this.#nextLook - ticks, silentTicks);
    const { nextEndMs, time } = this.#options.machine;
    if (nextEndMs <= this.#calledMs || this.isBehind) return lookTicks;
    const { clock, tickMs } = this.#options;
    const endTicks = Math.ceil((nextEndMs - time.at(clock.tickedMs)) / tickMs);
    return Math.max(1, Math.min(endTicks, lookTicks));
  }

  /** A batch that is due now; `undefined` if there is none. The leader proposes it. */
  batch(ticks: number): ByteRange | undefined {
    const { nextEndMs, time } = this.#options.machine;
    if (this.isBehind) {
      const isFirst = this.#mayBeOrphaned;
      this.#mayBeOrphaned = false;
      return isFirst ? this.#batchOf(op.leave, []) : undefined;
    }
    const nowMs = nextEndMs === Infinity ? 0 : time.at(this.timeMs);
    const isOver = nextEndMs > this.#calledMs && nextEndMs <= nowMs;
    if (isOver) this.#calledMs = nowMs;
    if (isOver && nextEndMs + overdueMs < nowMs && !this.isLate) this.#awaitedMs = nowMs;
    const orphans = this.#mustLook(ticks) ? this.#orphans(ticks) : undefined;
    if (!isOver && !orphans?.length) return undefined;
    return this.#batchOf(op.leave, orphans ?? [], (owner) =>
      isPeerOwner(owner) && this.#stateOf(owner) === ownerState.lost ? [1] : undefined,
    );
  }

  /** A batch that ends leases of silent clients; `undefined` if none is due. */
  silentBatch(): ByteRange | undefined {
    const leases = this.silent.take(this.#options.bounds.endedOwnersMax);
    if (leases === undefined) return undefined;
    const owners = leases.map(({ owner }) => owner);
    return this.#batchOf(op.release, owners, (_, at) => [leases[at]?.ticket ?? 0]);
  }

  /** A batch with a command for each key. */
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

  #mustLook(ticks: number): boolean {
    const { ownersAdded } = this.#options.machine;
    const hasNew = ownersAdded !== this.#ownersAdded && !this.isBehind;
    return this.#mayBeOrphaned || hasNew || ticks >= this.#nextLook;
  }

  /** Threads that have ended, and still have leases or long answers. */
  #orphans(ticks: number): string[] {
    const { machine } = this.#options;
    const [unknown, ended] = [this.#unknown, this.#ended];
    // A late command may have given a lease to a thread whose end was applied.
    if (machine.ownersAdded !== this.#ownersAdded) ended.clear();
    this.#unknown = new Map();
    this.#ended = new Set();
    this.#nextLook = Number.POSITIVE_INFINITY;
    this.#mayBeOrphaned = false;
    this.#ownersAdded = machine.ownersAdded;
    const { endedOwnersMax } = this.#options.bounds;
    const orphans: string[] = [];
    for (const owner of machine.owners()) {
      if (!ended.has(owner)) {
        if (!this.#hasEnded(owner, ticks, unknown)) continue;
        this.#mayBeOrphaned ||= orphans.length === endedOwnersMax;
        if (orphans.length === endedOwnersMax) continue;
        orphans.push(owner);
      }
      this.#ended.add(owner);
    }
    return orphans;
  }

  #stateOf(peer: string): number {
    return this.#options.peers?.stateOf(peer) ?? ownerState.lost;
  }

  #hasEnded(owner: string, ticks: number, unknown: ReadonlyMap<string, number>): boolean {
    if (isPeerOwner(owner)) return this.#stateOf(owner) > ownerState.alive;
    if (owner !== this.#lastOwner.name) this.#lastOwner = { name: owner, ...ownerOf(owner) };
    const { ownersRun, actor, incarnation } = this.#lastOwner;
    const client = ownersRun === this.#options.run ? this.#clients.get(actor) : undefined;
    if (client !== undefined && client.incarnation >= incarnation) {
      return client.isOver || client.incarnation !== incarnation;
    }
    // The notice of a new client goes another way than its commands, and may be slower.
    const end = unknown.get(owner) ?? ticks + Math.ceil(noticeDelayMs / this.#options.tickMs);
    if (ticks >= end) return true;
    this.#unknown.set(owner, end);
    this.#nextLook = Math.min(this.#nextLook, end);
    return false;
  }
}
