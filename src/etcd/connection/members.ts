/**
 * Chooses the etcd member to which the etcd-backed store sends its calls. It requests the status of
 * every address in the URL and prefers the leader, because followers only forward calls to it.
 *
 * A follower that has lost its leader keeps reporting that leader for an election timeout, and
 * requests sent to the follower in the meantime are lost. When the leader becomes unreachable,
 * calls therefore wait for a new leader before they fall back to a follower.
 *
 * Some etcd versions reveal the leader only to root. For other users, any member that serves a
 * linearizable read is chosen.
 */

import { type ErrorCode, RaftError } from '../../base/errors.ts';
import { unknownNode } from '../../base/options/options.ts';
import { type Clock, sleep } from '../../base/time/clock.ts';
import { needsMajority } from '../failure.ts';
import type { ResponseOf } from '../protobuf/messages.ts';
import type { EtcdMember } from './member.ts';

/** How long a member has to respond to a status request. */
const probeTimeoutMs = 1_000;
/** The pause between rounds of status requests while no member can be chosen. */
const pauseMs = 50;
/** How long calls wait for a new leader before they go to any member that reports having one. */
const leaderWaitMs = 3_000;

/**
 * The tests have run on etcd 3.4 to 3.7. An older version is rejected, and a newer one causes a
 * warning.
 */
const oldestMinor = 4;
const newestMinor = 7;
let hasWarned = false;

/** The result of probing one member. */
interface ProbeResult {
  readonly member: EtcdMember;
  /** The id of the leader, if the member knows one. */
  readonly leader?: string;
  /** Whether the member is the leader, or serves reads and does not reveal the leader. */
  readonly isBest?: boolean;
  /** Why the member cannot be used. */
  readonly problem?: RaftError;
  /** Whether the problem is permanent. */
  readonly isPermanent?: boolean;
}

export class Members {
  readonly #clock: Clock;
  readonly #all: readonly EtcdMember[];
  readonly #key: Uint8Array;
  #chosen: EtcdMember | undefined;
  #choosing: Promise<void> | undefined;
  /** The results of the last round of probes, if it did not find the leader. */
  #probeResults: readonly ProbeResult[] = [];
  #lostLeaderAtMs: number | undefined;

  /**
   * `key` is any key that the etcd user may read. It is used to probe a member that hides its
   * status.
   */
  constructor(clock: Clock, all: readonly EtcdMember[], key: Uint8Array) {
    this.#clock = clock;
    this.#all = all;
    this.#key = key;
  }

  /** The member to call, if one has been chosen and is connected. */
  get chosen(): EtcdMember | undefined {
    return this.#chosen?.isConnected ? this.#chosen : undefined;
  }

  /** Whether the URL has a single address, which may be a load balancer. */
  get isOnlyOne(): boolean {
    return this.#all.length === 1;
  }

  /** Why no member is chosen. */
  get problem(): RaftError | undefined {
    const problems = this.#probeResults.flatMap(({ problem }) => problem ?? []);
    const [first] = problems;
    if (problems.length < 2 || first === undefined) return first;
    const message = problems.map((problem) => problem.message).join(' ');
    return new RaftError(first.code, message, { details: first.details });
  }

  /** Whether every member has a permanent problem, for example because none of them is an etcd. */
  get areAllUnusable(): boolean {
    return (
      this.#probeResults.length > 0 && this.#probeResults.every(({ isPermanent }) => isPermanent)
    );
  }

  /** Returns the member with this address. Throws `RAFT_UNKNOWN_NODE` if there is none. */
  named(address: string): EtcdMember {
    const found = this.#all.find((member) => member.address === address);
    if (found) return found;
    const addresses = this.#all.map((member) => member.address);
    throw unknownNode(address, addresses);
  }

  /** Deselects a member that failed to serve a call, so that the next call chooses again. */
  deselect(member: EtcdMember): void {
    if (this.#chosen === member) this.#chosen = undefined;
  }

  /**
   * Probes all members and chooses again. In the meantime, calls still go to the previously chosen
   * member. Never rejects.
   */
  choose(): Promise<void> {
    this.#choosing ??= this.#choose().finally(() => {
      this.#choosing = undefined;
    });
    return this.#choosing;
  }

  /** Cancels all calls in flight. */
  cancel(): void {
    for (const member of this.#all) member.cancel();
  }

  close(): void {
    for (const member of this.#all) member.close();
  }

  async #choose(): Promise<void> {
    const probes = this.#all.map((member) => this.#probe(member));
    // The leader's response is enough. Other members may be slow, or never respond.
    const leading = probes.map(async (probe) => {
      const { member, isBest } = await probe;
      if (!isBest) throw new Error('This etcd member is not the leader.');
      return member;
    });
    try {
      this.#chosen = await Promise.any(leading);
      this.#probeResults = [];
      this.#lostLeaderAtMs = undefined;
    } catch {
      this.#probeResults = await Promise.all(probes);
      this.#chosen = this.#fallbackFollower();
      if (this.#chosen === undefined) await sleep(this.#clock, pauseMs);
    }
  }

  /**
   * Returns a follower that can forward calls when the leader itself is unreachable, or `undefined`
   * if calls should keep waiting.
   */
  #fallbackFollower(): EtcdMember | undefined {
    const follower = this.#probeResults.find(({ leader }) => leader !== undefined);
    if (follower === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    this.#lostLeaderAtMs ??= nowMs;
    // If the leader has never responded, its address may not be in the URL, so waiting is
    // pointless.
    const hasResponded = this.#all.some(({ id }) => id === follower.leader);
    const isWorthWaiting = nowMs < this.#lostLeaderAtMs + leaderWaitMs;
    return hasResponded && isWorthWaiting ? undefined : follower.member;
  }

  /** Probes one member. Never rejects. */
  async #probe(member: EtcdMember): Promise<ProbeResult> {
    const result = await this.#requestStatus(member).catch((failure): ProbeResult => {
      const { error, isFinal } = member.explain(failure);
      return { member, problem: error, isPermanent: isFinal };
    });
    if (result.problem && !result.isPermanent) member.redial();
    return result;
  }

  async #requestStatus(member: EtcdMember): Promise<ProbeResult> {
    const options = { timeoutMs: probeTimeoutMs };
    if (member.login.isNeeded) await member.prepare(options);
    try {
      return probeResultOf(await member.call('status', {}, options), member);
    } catch (failure) {
      if (!member.explain(failure).isFinal) throw failure;
    }
    // The status is unavailable, so probe with a linearizable read. Neither a learner nor a member
    // without a leader serves one.
    await member.call('range', { key: this.#key }, options);
    return { member, isBest: true };
  }
}

function probeResultOf(status: ResponseOf<'status'>, member: EtcdMember): ProbeResult {
  const { version, leader, header, isLearner } = status;
  member.id = header?.memberId;
  if (compareTo(version, oldestMinor) < 0) {
    const why = `runs ${version ? `version ${version}` : 'an unknown version'}, but balsa requires etcd 3.4 or newer.`;
    return { member, problem: problemOf(member, 'RAFT_WRONG_SERVER', why), isPermanent: true };
  }
  if (compareTo(version, newestMinor) > 0) warnOf(version);
  member.listsLeases = compareTo(version, 7) < 0;
  if (isLearner) {
    const why = 'is a learner, which does not serve clients. Put a voting member in the URL.';
    return { member, problem: problemOf(member, 'RAFT_NOT_LEADER', why) };
  }
  // etcd reports the leader id '0' if the member knows no leader.
  if (leader !== '0') return { member, leader, isBest: leader === member.id };
  const why = `reports no leader. ${needsMajority}`;
  return { member, problem: problemOf(member, 'RAFT_NO_LEADER', why) };
}

/**
 * Compares a version with 3.`minor`. The result is negative if the version is older or cannot be
 * parsed, and positive if it is newer.
 */
function compareTo(version: string, minor: number): number {
  const [, major = 0, given = 0] = /^(\d+)\.(\d+)/.exec(version) ?? [];
  return Number(major) - 3 || Number(given) - minor;
}

function warnOf(version: string): void {
  if (hasWarned) return;
  hasWarned = true;
  const message =
    `etcd ${/^[\d.]+/.exec(version)} is newer than 3.${newestMinor}, the latest version that this ` +
    'balsa release was tested with. Test your application against it, or upgrade balsa.';
  process.emitWarning(message, { code: 'BALSA_ETCD_UNTESTED' });
}

function problemOf({ address }: EtcdMember, code: ErrorCode, why: string): RaftError {
  const details = { outcome: 'rejected', nodeId: address } as const;
  return new RaftError(code, `The etcd member at ${address} ${why}`, { details });
}
