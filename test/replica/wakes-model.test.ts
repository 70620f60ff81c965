/**
 * Tests which follower threads a leader wakes, by comparing random loop iterations with a model. To
 * save CPU, a small message immediately wakes only the followers that a quorum needs. The other
 * followers read the message later. A tick is the unit of time for a node's timers.
 */
import { equal } from 'node:assert/strict';
import test from 'ava';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import { Prng } from '../../src/base/prng.ts';
import type { Configuration, OutboundMessage } from '../../src/raft/index.ts';
import { Wakes } from '../../src/replica/wakes.ts';

const self = { id: 'n1', actor: 1 };
const followers = [2, 3, 4, 5, 6];
const nameOf = (actor: number): string => `n${actor}`;
const members = createMemberTable([1, ...followers].map((actor) => ({ id: nameOf(actor), actor })));

const append = (...lengths: number[]) => ({
  kind: 'append-entries',
  entries: lengths.map((byteLength) => ({ byteLength })),
});
const small = [{ kind: 'heartbeat' }, append(), append(100), append(2 ** 15, 2 ** 15)];
const urgent = [
  append(2 ** 15, 2 ** 15, 1),
  ...['timeout-now', 'install-snapshot', 'read-index-response'].map((kind) => ({ kind })),
];

/** Generates a configuration that may be joint, have learners, or exclude the leader. */
function configurationOf(prng: Prng): Configuration {
  const draw = () => prng.shuffle(members.ids).slice(0, prng.int(1, 5));
  const [voters, outgoing] = [draw(), prng.chance(0.3) ? draw() : undefined];
  const learners = members.ids.filter((id) => !voters.includes(id) && !outgoing?.includes(id));
  return { voters, learners, ...(outgoing && { outgoing }) };
}

/** Returns the first responders that form a quorum, or all followers if they do not form one. */
function neededOf(responses: readonly number[], { voters, outgoing = voters }: Configuration) {
  for (let count = 0; count <= responses.length; count += 1) {
    const ids = [self.id, ...responses.slice(0, count).map(nameOf)];
    const isMajority = (all) => 2 * all.filter((id) => ids.includes(id)).length > all.length;
    if (isMajority(voters) && isMajority(outgoing)) return responses.slice(0, count);
  }
  return followers;
}

class Run {
  /** Why followers were woken. */
  readonly reasons = new Set<string>();
  readonly #prng: Prng;
  readonly #raft = { configuration: members.configuration, commitIndex: 0, lastLogIndex: 0 };
  readonly #wakes: Wakes;
  readonly #canWake: boolean;
  readonly #woken: number[] = [];
  /**
   * The followers that have unread messages and were not woken, with the tick of the oldest one.
   */
  readonly #sleepers = new Map<number, number>();
  /** The followers that have responded since the membership changed or a majority was late. */
  #responses: number[] = [];
  #hasFaults = false;
  #tick = 0;
  /** The last tick in which an iteration ended with everything committed or a message overdue. */
  #servedTick = 0;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    this.#canWake = seed % 10 !== 0;
    const wake = (actor: number): void => void this.#woken.push(actor);
    const exchange = { hasFaults: () => this.#hasFaults, ...(this.#canWake && { wake }) };
    this.#wakes = new Wakes({ exchange, raft: this.#raft, members, self });
  }

  turn(): void {
    const [prng, raft] = [this.#prng, this.#raft];
    this.#hasFaults = prng.chance(0.1);
    if (prng.chance(0.3)) {
      this.#tick += 1;
      if (raft.commitIndex < raft.lastLogIndex) this.#responses = [];
      this.#wakes.beginTick();
    }
    for (const actor of prng.shuffle(followers).slice(0, prng.int(0, 3))) {
      this.#responses.push(actor);
      this.#wakes.recordResponse(actor);
    }
    if (prng.chance(0.6)) raft.commitIndex = raft.lastLogIndex;
    if (prng.chance(0.4)) raft.lastLogIndex += 1;
    if (prng.chance(0.1)) {
      raft.configuration = configurationOf(prng);
      this.#responses = [];
      this.#wakes.resetFastest();
    }
    if (prng.chance(0.6)) for (const actor of followers) this.#send(actor);
    this.#end();
  }

  #send(actor: number): void {
    const isSmall = this.#prng.chance(0.8);
    const message = this.#prng.pick(isSmall ? small : urgent) as OutboundMessage;
    const isSpare = !neededOf(this.#responses, this.#raft.configuration).includes(actor);
    const sleeps = isSmall && isSpare && this.#canWake && !this.#hasFaults;
    equal(this.#wakes.deferWake(message, actor), sleeps, `whether ${message.kind} may wait`);
    if (sleeps && !this.#sleepers.has(actor)) this.#sleepers.set(actor, this.#tick);
  }

  #end(): void {
    const sleepers = this.#sleepers;
    const isOverdue = [...sleepers.values()].some((tick) => tick < this.#tick);
    const isCommitted = this.#raft.commitIndex === this.#raft.lastLogIndex;
    const isDue = isOverdue || (isCommitted && this.#servedTick < this.#tick);
    const expected = isDue ? [...sleepers.keys()] : [];
    if (isDue) this.#servedTick = this.#tick;
    if (expected.length > 0) this.reasons.add(isOverdue ? 'tick' : 'commit');
    for (const actor of expected) sleepers.delete(actor);

    this.#wakes.endTurn();

    equal(`${this.#woken.splice(0).sort()}`, `${expected.sort()}`, 'who is woken');
    equal(this.#wakes.hasPendingWakes, sleepers.size > 0, 'whether the leader needs its next tick');
  }
}

test('a leader wakes the followers for a quorum immediately, and the others at most once per tick and by the next tick', (t) => {
  const reasons = new Set<string>();

  for (let seed = 1; seed <= 30; seed += 1) {
    const run = new Run(seed);
    t.notThrows(() => {
      for (let turn = 0; turn < 60; turn += 1) run.turn();
    }, `seed ${seed}`);
    for (const reason of run.reasons) reasons.add(reason);
  }

  t.deepEqual([...reasons].sort(), ['commit', 'tick']);
});
