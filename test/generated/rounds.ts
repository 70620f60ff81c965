/**
 * Runs a generated program, a random test that is checked against a reference model. Each round
 * makes a few random calls, and may inject faults. The faults are then healed, and everything that
 * can make progress must do so before the next round, so later calls can't hide a lost wake-up.
 * This quiet state is called a rest. After the last round, the model must explain the whole
 * history.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../src/base/prng.ts';
import { nowMs, type Outcome } from './agent.ts';
import { type Clients, clientsOn, type Listeners, observer } from './clients.ts';
import { type Call, Dice } from './dice.ts';
import { History, lineOf, type Made, type Round } from './history.ts';
import { messages } from './messages.ts';
import type { Stage } from './stage.ts';

/** The feature-specific part of a generated program. */
export interface Program extends Listeners {
  readonly storesStacks?: boolean;
  /** Describes a call's position in a queue. The call is making progress while this changes. */
  placeOf?(made: Made): string;
  begin(): Promise<void>;
  /** Generates a call, or returns `undefined` if this client must skip it. */
  draw(name: string): Call | undefined;
  /** Whether the model, rather than the round's faults, decides if this failure is allowed. */
  isOfModel(made: Made): boolean;
  /** Whether the call may wait for a later one, as `lock` does. */
  mayWait(made: Made): boolean;
  /**
   * Describes whatever is waiting although it could proceed. A lasting stall must keep its text.
   */
  stalls(): Promise<string[]>;
  /** The open workers, each with the name of its client. */
  workers?(): readonly { readonly name: string }[];
  /** Called when the round is quiet. Returns false if the program cannot continue. */
  rest(): boolean;
  /** Can add final rounds without faults. Each makes the given calls, and waits for them. */
  finish?(round: (calls: [string, Call][], restMs?: number) => Promise<Made[]>): Promise<void>;
  /** Throws unless the model explains the history. */
  verify(): Promise<void>;
}

export interface Run {
  readonly dice: Dice;
  readonly clients: Clients;
  readonly history: History;
  /** Makes a call as the observer. It is part of the history, and must succeed. */
  look(method: string, args?: unknown[], more?: Partial<Call>): Promise<unknown>;
  /** Makes a call, and does not wait for it. */
  send(name: string, call: Call): void;
}

export interface Plan {
  readonly seed: number;
  readonly rounds: number;
  /**
   * The round that always has a fault. A real host survives until then. Default: the middle one.
   */
  readonly faultRound?: number;
  readonly program: ((run: Run) => Program) & { drawStore?(prng: Prng): StoreSetup };
}

/** The options of the store that a program wants. An engine leaves out those that it lacks. */
export interface StoreSetup {
  readonly codec?: 'balsa' | 'json' | 'bytes';
  readonly valueBytesMax?: number;
  readonly storeBytesMax?: number;
  /**
   * State machine URLs. If set, the embedded store takes many snapshots and changes its members.
   */
  readonly machines?: Readonly<Record<string, string>>;
}

export function storeSetupOf({ seed, program }: Pick<Plan, 'seed' | 'program'>): StoreSetup {
  return program.drawStore?.(new Prng(seed).fork('store')) ?? {};
}

export const names = ['a', 'b', 'c'];

/** The gaps between calls. Most calls overlap the previous one. */
const gapsMs = [0, 0, 0, 0, 1, 2, 5, 10, 30, 300];
const restsMs = [100, 100, 100, 100, 100, 100, 1_500, 4_000];
/** The time for a lease to expire after a fault, and for a call to time out and be retried. */
const recoveryMs = { embedded: 15_000, etcd: 30_000 };
/**
 * The deadline for progress, which is shorter than a job's default backoff and any poll interval.
 */
const progressMsMax = 700;
/** Tiny limits can make reads slow, so a wait may then last as long as this many observer reads. */
const looksMax = 15;
/** In real time, a wait of this length counts as a hang. */
const hangMs = 60_000;

/** Resolves to the history. Rejects with what is wrong, and the calls that came before it. */
export async function runProgram(
  stage: Stage | ((listeners: Listeners) => Clients),
  { seed, rounds, faultRound = rounds >> 1, program: programOf }: Plan,
): Promise<History> {
  const history = new History();
  const listeners: Listeners = {
    onEvent(name, event) {
      history.events.push({ name, ...event });
      program.onEvent(name, history.events.at(-1));
    },
    onCrash(name) {
      history.crash(name);
      program.onCrash(name);
    },
  };
  const clients = typeof stage === 'function' ? stage(listeners) : clientsOn(stage, listeners);
  const run = runOf(new Dice(seed), clients, history);
  const program = programOf(run);
  using _ = program.storesStacks && !clients.isRealTime ? withoutStacks() : undefined;
  for (const name of names) await clients.perform(name, { method: 'has', args: ['begins'] });
  await program.begin();
  for (let isGoingOn = true; isGoingOn && history.rounds.length < rounds;) {
    await playRound(run, program, history.rounds.length - faultRound);
    await awaitProgress(run, program);
    checkFailures(run, program);
    isGoingOn = program.rest();
    if (!clients.isEtcd || clients.isRealTime) continue;
    // Most etcd stores can't settle a write, and each unbounded write would double the search.
    for (const made of history.round.calls) if (made.outcome) made.lastMs = nowMs() + progressMsMax;
  }
  await program.finish?.((calls, restMs) => playGiven(run, program, calls, restMs));
  await program.verify();
  return history;
}

/**
 * Disables stack traces. Failed jobs store them, so with tiny pages, file paths would affect a
 * seed.
 */
function withoutStacks(): Disposable {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  return { [Symbol.dispose]: () => void Object.assign(Error, { stackTraceLimit }) };
}

function runOf(dice: Dice, clients: Clients, history: History): Run {
  const make = async (name: string, call: Call): Promise<Made> => {
    const made = history.begin(name, call);
    history.end(made, await clients.perform(name, call));
    return made;
  };
  async function look(method: string, args = [], more = {}) {
    const made = await make(observer, { method, args, ...more });
    assert.ok(made.outcome.kind === 'ok', `the observer has failed: ${lineOf(made)}`);
    return made.outcome.result;
  }
  async function send(name: string, call: Call): Promise<void> {
    if (call.method !== 'close') return void make(name, call);
    // For the other calls of the client, this is a fault. A new client takes its place.
    if (!clients.crash) return;
    history.noteFault();
    const made = history.begin(name, call);
    const outcome = await clients.perform(name, call);
    await clients.crash(name);
    history.end(made, outcome);
  }
  return { dice, clients, history, look, send };
}

/** `place` counts from `faultRound`. */
async function playRound(run: Run, program: Program, place: number): Promise<void> {
  const { dice, clients, history } = run;
  const mustHurt = place === 0;
  const mayHurt = !clients.isRealTime || place >= 0;
  const rate = mayHurt ? dice.taste('faults', [0, 0.05, 0.15]) : 0;
  const hasFaults = mustHurt || dice.chance(rate);
  // In real time, there is no way to tell when the effects of a fault have ended.
  const wasHurt = clients.isRealTime && history.round?.wasHurt;
  const round = Object.assign(history.nextRound(), wasHurt && { hasFaults: true });
  const faults = [];
  for (let left = dice.pick([1, 1, 1, 1, 2, 2, 4, 8, 12]); left > 0; left -= 1) {
    if (clients.hurt && hasFaults && (dice.chance(0.3) || (left === 1 && faults.length === 0))) {
      history.noteFault();
      const fault = clients.crash && !mustHurt && dice.chance(0.15) ? clients.crash : clients.hurt;
      round.hasOutages ||= fault === clients.hurt;
      faults.push(fault(dice.pick(names)));
    }
    const name = dice.pick(names);
    for (let burst = dice.chance(0.04) ? 16 : 1; burst > 0; burst -= 1) {
      const call = program.draw(name);
      if (call && (call.method !== 'close' || mayHurt)) run.send(name, call);
    }
    await sleep(dice.pick(gapsMs) / (clients.isRealTime ? 10 : 1));
  }
  await Promise.all(faults);
  if (clients.isRealTime) return;
  const recovery = recoveryMs[clients.isEtcd ? 'etcd' : 'embedded'];
  await sleep(round.hasFaults ? recovery : dice.pick(restsMs));
}

async function playGiven(run: Run, program: Program, calls, restMs = 0): Promise<Made[]> {
  const { clients, history } = run;
  const wasHurt = clients.isRealTime && history.round.wasHurt;
  const round = Object.assign(history.nextRound(), wasHurt && { hasFaults: true });
  for (const [name, call] of calls) run.send(name, call);
  if (!clients.isRealTime) await sleep(restMs + restsMs[0]);
  await awaitProgress(run, program);
  checkFailures(run, program);
  program.rest();
  return round.calls;
}

async function awaitProgress({ clients, history }: Run, program: Program): Promise<void> {
  const beginMs = nowMs();
  let [graceEndMs, wasCrowded] = [0, true];
  for (let since = new Map<string, number>(); ; await sleep(clients.isRealTime ? 10 : 100)) {
    const pending = history.pending.filter((made) => !program.mayWait(made));
    const lookMs = nowMs();
    const looked = await within(hangMs, program.stalls());
    const boundMs = clients.isRealTime
      ? hangMs
      : Math.max(progressMsMax, looksMax * (nowMs() - lookMs));
    const stalls = [
      ...pending.map((made) => `no response to ${lineOf(made)}${program.placeOf?.(made) ?? ''}`),
      ...looked,
    ];
    if (stalls.length === 0) return;
    since = new Map(stalls.map((stall) => [stall, since.get(stall) ?? nowMs()]));
    const lasting = stalls.filter((stall) => nowMs() > since.get(stall) + boundMs);
    // With tiny limits, calls and workers share one queue of reads. If anything is late, measure
    // that queue and extend the deadline accordingly. Measure it again only if it was long.
    const isLate = clients.hasSmallLimits && lasting.length > 0;
    const late = isLate ? [...history.pending, ...(program.workers?.() ?? [])] : [];
    if (late.length > 0 && wasCrowded && lookMs >= graceEndMs) {
      const askedMs = nowMs();
      const reads = late.map(({ name }) =>
        clients.perform(name, { method: 'has', args: ['line'] }),
      );
      const [silence] = await within(
        hangMs,
        Promise.all(reads).then(() => []),
      );
      if (silence) history.fail(`no progress: ${lasting.join('; ')}`);
      graceEndMs = askedMs + looksMax * (nowMs() - askedMs);
      wasCrowded = graceEndMs - askedMs > progressMsMax;
    }
    if (lasting.length > 0 && lookMs >= graceEndMs)
      history.fail(`no progress: ${lasting.join('; ')}`);
    if (nowMs() > beginMs + 2 * hangMs) history.fail(`no rest: ${stalls.join('; ')}`);
  }
}

async function within(ms: number, stalls: Promise<string[]>): Promise<string[]> {
  const timer = new AbortController();
  const late = sleep(ms, ['no response to the observer'], timer).catch(() => []);
  return await Promise.race([stalls, late]).finally(() => timer.abort());
}

/** The error codes that a fault may cause. */
const codesOfFaults =
  /^RAFT_(?:TIMEOUT|NO_LEADER|NO_QUORUM|NODE_DOWN|LEASE_ENDED|COMPACTED|STOPPED|OVERLOADED|SESSION_EXPIRED)$/;

/** Whether a failure is allowed. Without a fault, only a call's own options may make it fail. */
export function isExcused(options, { kind, code, message }: Outcome, round: Round): boolean {
  const { signal, timeoutMs, callTimeoutMs, consistency } = options ?? {};
  if (code === 'aborted') return typeof signal === 'number';
  if (code === 'RAFT_TIMEOUT' && (callTimeoutMs < 1_000 || timeoutMs < 1_000)) return true;
  // A stale read has the state of one node, which may not have applied that revision yet.
  if (consistency === 'stale' && messages.futureRevision.test(message)) return true;
  const isOfFault = codesOfFaults.test(code) || /etcdserver: corrupt cluster/.test(message);
  return kind === 'ok' || (round.hasFaults && isOfFault);
}

function checkFailures({ clients, history }: Run, program: Program): void {
  for (const made of history.ended()) {
    const { name, call, outcome } = made;
    const isAllowed =
      isExcused(call.options, outcome, history.round) ||
      (outcome.kind === 'rejected' && clients.mayRefuse?.(name, outcome)) ||
      program.isOfModel(made);
    if (!isAllowed) history.fail(`a call has failed without a reason: ${lineOf(made)}`);
  }
}
