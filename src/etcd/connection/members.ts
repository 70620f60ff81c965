/**
 * Chooses the member that gets the calls: the leader, because all others only pass them on.
 *
 * A member that has lost its leader still names it for an election timeout, and what it is sent
 * meanwhile gets lost. So when the leader cannot be reached any more, calls wait until another one
 * leads.
 *
 * Some versions of etcd tell only root who leads. For other users any member that serves a read is
 * chosen.
 */

import { type ErrorCode, RaftError } from '../../base/errors.js';
import { unknownNode } from '../../base/options/options.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import { needsMajority } from '../failure.js';
import type { ResponseOf } from '../protobuf/messages.js';
import type { EtcdMember } from './member.js';

/** Time that a member has to say who leads. */
const lookTimeoutMs = 1_000;
/** Between two looks, while nobody can be chosen. */
const pauseMs = 50;
/** How long calls wait for a new leader before they go to any member that names one. */
const patienceMs = 3_000;

/** The tests have run on etcd 3.4 to 3.7. An older one is refused, and a newer one warned of. */
const oldestMinor = 4;
const newestMinor = 7;
let hasWarned = false;

/** What one member has said. */
interface Word {
  readonly member: EtcdMember;
  /** The id of the leader, if it knows one. */
  readonly leader?: string;
  /** It leads, or it serves and nobody will tell who leads. */
  readonly isBest?: boolean;
  /** Why it cannot be used. */
  readonly problem?: RaftError;
  /** Whether that will not change by itself. */
  readonly isRefused?: boolean;
}

export class Members {
  readonly #clock: Clock;
  readonly #all: readonly EtcdMember[];
  readonly #key: Uint8Array;
  #chosen: EtcdMember | undefined;
  #looking: Promise<void> | undefined;
  /** Of the last look, if it chose nobody. */
  #words: readonly Word[] = [];
  #lostLeaderAtMs: number | undefined;

  /** `key`: one that the user may read. */
  constructor(clock: Clock, all: readonly EtcdMember[], key: Uint8Array) {
    this.#clock = clock;
    this.#all = all;
    this.#key = key;
  }

  /** The member to call, if one is known and connected. */
  get chosen(): EtcdMember | undefined {
    return this.#chosen?.isConnected ? this.#chosen : undefined;
  }

  /** Whether the URL has one address, which may well be that of a load balancer. */
  get isOnlyOne(): boolean {
    return this.#all.length === 1;
  }

  /** Why nobody is chosen. */
  get problem(): RaftError | undefined {
    const problems = this.#words.flatMap(({ problem }) => problem ?? []);
    const [first] = problems;
    if (problems.length < 2 || first === undefined) return first;
    const message = problems.map((problem) => problem.message).join('; ');
    return new RaftError(first.code, message, { details: first.details });
  }

  /** Whether no member can ever be used, such as when none of them is an etcd. */
  get isHopeless(): boolean {
    return this.#words.length > 0 && this.#words.every(({ isRefused }) => isRefused);
  }

  /** The member with this address. Throws `RAFT_UNKNOWN_NODE`. */
  named(address: string): EtcdMember {
    const found = this.#all.find((member) => member.address === address);
    if (found) return found;
    const addresses = this.#all.map((member) => member.address);
    throw unknownNode(address, addresses);
  }

  /** The member has not served a call, so somebody has to be chosen again. */
  leave(member: EtcdMember): void {
    if (this.#chosen === member) this.#chosen = undefined;
  }

  /** Chooses again. Meanwhile calls go to the member that was chosen before. Never rejects. */
  look(): Promise<void> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  /** Ends all calls that are under way. */
  cancel(): void {
    for (const member of this.#all) member.cancel();
  }

  close(): void {
    for (const member of this.#all) member.close();
  }

  async #look(): Promise<void> {
    const asked = this.#all.map((member) => this.#ask(member));
    // The word of the leader is enough. Others may take their time, or never answer.
    const leading = asked.map(async (asking) => {
      const { member, isBest } = await asking;
      if (!isBest) throw new Error('it does not lead');
      return member;
    });
    try {
      this.#chosen = await Promise.any(leading);
      this.#words = [];
      this.#lostLeaderAtMs = undefined;
    } catch {
      this.#words = await Promise.all(asked);
      this.#chosen = this.#substitute();
      if (this.#chosen === undefined) await sleep(this.#clock, pauseMs);
    }
  }

  /** A member that passes calls on, if the leader itself cannot be reached. */
  #substitute(): EtcdMember | undefined {
    const follower = this.#words.find(({ leader }) => leader !== undefined);
    if (follower === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    this.#lostLeaderAtMs ??= nowMs;
    // A leader that has never answered may have an address that is not in our list.
    const hasAnswered = this.#all.some(({ id }) => id === follower.leader);
    const isWorthWaiting = nowMs < this.#lostLeaderAtMs + patienceMs;
    return hasAnswered && isWorthWaiting ? undefined : follower.member;
  }

  /** Never rejects. */
  async #ask(member: EtcdMember): Promise<Word> {
    const word = await this.#wordOf(member).catch((failure): Word => {
      const { error, isFinal } = member.explain(failure);
      return { member, problem: error, isRefused: isFinal };
    });
    if (word.problem && !word.isRefused) member.redial();
    return word;
  }

  async #wordOf(member: EtcdMember): Promise<Word> {
    const options = { timeoutMs: lookTimeoutMs };
    if (member.login.isNeeded) await member.prepare(options);
    try {
      return wordIn(await member.call('status', {}, options), member);
    } catch (failure) {
      if (!member.explain(failure).isFinal) throw failure;
    }
    // Neither a learner nor a member without a leader serves a linearizable read.
    await member.call('range', { key: this.#key }, options);
    return { member, isBest: true };
  }
}

function wordIn(status: ResponseOf<'status'>, member: EtcdMember): Word {
  const { version, leader, header, isLearner } = status;
  member.id = header?.memberId;
  if (compareTo(version, oldestMinor) < 0) {
    const why = `this is etcd ${version || 'of an unknown version'}; 3.4 or newer is needed`;
    return { member, problem: problemOf(member, 'RAFT_WRONG_SERVER', why), isRefused: true };
  }
  if (compareTo(version, newestMinor) > 0) warnOf(version);
  if (isLearner) {
    const why = 'it is a learner, which serves no client; name a member that votes';
    return { member, problem: problemOf(member, 'RAFT_NOT_LEADER', why) };
  }
  if (leader !== '0') return { member, leader, isBest: leader === member.id };
  const why = `it knows no leader; ${needsMajority}`;
  return { member, problem: problemOf(member, 'RAFT_NO_LEADER', why) };
}

/** Negative if a version is before 3.`minor`, or has no numbers, and positive if it is after it. */
function compareTo(version: string, minor: number): number {
  const [, major = 0, given = 0] = /^(\d+)\.(\d+)/.exec(version) ?? [];
  return Number(major) - 3 || Number(given) - minor;
}

function warnOf(version: string): void {
  if (hasWarned) return;
  hasWarned = true;
  const message =
    `etcd ${/^[\d.]+/.exec(version)} is newer than 3.${newestMinor}, the newest that this release ` +
    'of balsa was tested with; test your program on it, or upgrade balsa';
  process.emitWarning(message, { code: 'BALSA_ETCD_UNTESTED' });
}

function problemOf({ address }: EtcdMember, code: ErrorCode, why: string): RaftError {
  const details = { outcome: 'rejected', nodeId: address } as const;
  return new RaftError(code, `${address}: ${why}`, { details });
}
