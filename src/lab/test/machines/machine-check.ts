/**
 * Checks a user's state machine for nondeterminism and snapshot bugs after each seed of `simulate`,
 * and reports the first bug with an explanation.
 *
 * `check` turns the seed's recorded commands into a script (`script.ts`) and runs a series of
 * trials (`trials.ts`). Each trial replays the script on two instances of the state machine. In
 * most trials, one of them also gets something that can differ between nodes, such as the clock,
 * and both must still behave alike. If a trial fails, `blame.ts` looks for the responsible line.
 * `fresh-module.ts` adds the checks that need a newly loaded module.
 *
 * One `MachineCheck` serves all seeds of a `simulate` call. It keeps a cost budget, and skips seeds
 * that add nothing new.
 */
import { isRaftError, RaftError, tryOrUndefined } from '../../../base/errors.ts';
import { counted } from '../../../base/format/figures.ts';
import { describe } from '../../../base/options/options.ts';
import type { Prng } from '../../../base/prng.ts';
import { mainProcess } from '../../../base/time/clock.ts';
import type { Machine } from '../../../protocol/custom-machine.ts';
import { originText } from '../simulation-error.ts';
import { blame } from './blame.ts';
import type { Input } from './environment.ts';
import { checkFreshModule, type Finding } from './fresh-module.ts';
import type { MachineHistory } from './history.ts';
import { Instance, type InstanceFactory } from './instance.ts';
import { applyText, Replay, type Script } from './replay.ts';
import { kindsOf, scriptOf, withComparableQueries } from './script.ts';
import {
  type Diagnosis,
  differentNodes,
  idleText,
  sharedState,
  stayIdle,
  type Trial,
  trials,
} from './trials.ts';

/**
 * The cost budget of the checks, in the units of `InstanceFactory`. It grows with the work that the
 * nodes do: per seed, per command and per KiB of state.
 */
const budget = { first: 20_000, seed: 500, command: 3, stateKibibyte: 4 } as const;

/** How many seeds may load the module in worker threads: a few at first, and then one in 25. */
const freshModules = { first: 4, seed: 1 / 25 } as const;

/**
 * By module URL: the snapshot of the first new instance in this process. Restoring it resets any
 * state that instances share.
 */
const firstSnapshots = new Map<string, Buffer>();

/** Introduces the evidence from a trial, which refers to the first and the second instance. */
const replayNote = "simulate() found this by replaying the test's commands on two instances.";

export class MachineCheck {
  readonly url: string;
  readonly #make: () => Machine;
  #instanceCount = 0;
  #cost = 0;
  /** The inputs that the state machine has used in any trial. */
  readonly #usedInputs = new Set<Input>();
  readonly #title: string;
  /**
   * An instance that never gets a command, and its initial snapshot. If its state changes,
   * instances share state.
   */
  #witness: { readonly instance: Instance; readonly snapshot: Buffer } | undefined;
  /** The checksums of the histories that have passed a complete check. */
  readonly #passed = new Set<number>();
  #costMax: number = budget.first;
  /** The kinds of command and query that a worker thread has tried (see `tryFreshModule`). */
  readonly #freshKinds = new Set<string>();
  #freshLeft: number = freshModules.first;
  /** What the worker threads found. It applies to every later run too. */
  #finding: Finding | undefined;
  readonly #signal: AbortSignal | undefined;
  /** The estimated peak size of the state in the latest check, or 0 before the first one. */
  #stateBytes = 0;
  #hasFailed = false;
  /**
   * The advice in the warnings emitted so far. Each kind of finding has different advice, so this
   * prevents duplicate warnings.
   */
  readonly #warnedRemedies = new Set<string>();

  /** `name` is `''` for the unnamed state machine, and `url` identifies its module. */
  constructor(
    { name, url, signal }: { name: string; url: string; signal: AbortSignal | undefined },
    make: () => Machine,
  ) {
    this.#signal = signal;
    this.#title = name === '' ? 'The state machine' : `The state machine ${describe(name)}`;
    this.url = url;
    this.#make = make;
  }

  /** Creates a state machine. Throws `RAFT_MACHINE_FAILED`. */
  make(): Machine {
    try {
      const machine = this.#make();
      this.#instanceCount += 1;
      return machine;
    } catch (error) {
      if (!isRaftError(error)) throw error;
      const advice =
        `\n  simulate() had already created ${counted(this.#instanceCount, 'instance')}. Instances must not ` +
        'share a resource such as a database, and must release it when they are garbage-collected ' +
        '(see docs/guide/state-machines.md#asynchronous-setup).';
      // The first instance is created before any seed runs. For later ones, `simulationError` adds
      // the stack frame.
      const more = this.#instanceCount > 0 ? advice : originText(error);
      throw new RaftError(error.code, error.message + more, { cause: error.cause });
    }
  }

  /** Called before the nodes of a seed start. */
  begin(history: MachineHistory): void {
    this.#witness ??= tryOrUndefined(() => {
      const instance = new Instance(this.#makerFor(history));
      const snapshot = instance.snapshot();
      firstSnapshots.getOrInsert(this.url, snapshot);
      return { instance, snapshot };
    });
  }

  /**
   * Checks the module in worker threads (`fresh-module.ts`), but only if the seed has a new kind of
   * command or query. Called before `check`, which reports the finding.
   */
  async tryFreshModule(history: MachineHistory, prng: Prng): Promise<void> {
    this.#freshLeft += freshModules.seed;
    if (this.#freshLeft < 1 || this.#hasFailed || history.commands.length === 0) return;
    const known = this.#freshKinds.size;
    for (const kind of kindsOf(history)) this.#freshKinds.add(kind);
    if (this.#freshKinds.size === known) return;
    this.#freshLeft -= 1;
    this.#finding = await checkFreshModule(this.url, scriptOf(history, 1, prng), this.#signal);
    this.#hasFailed = this.#finding !== undefined;
  }

  /**
   * Runs the trials on a seed's history. Resolves to an error for the first bug, or to `undefined`.
   *
   * A seed that passed is skipped if its history was already checked, or if the checks are over
   * budget. The first seed is never skipped, and neither is any seed after a bug was found, so a
   * failure can be reproduced and shrunk.
   */
  async check(
    history: MachineHistory,
    prng: Prng,
    seed: 'passed' | 'failed',
  ): Promise<RaftError | undefined> {
    const { commands, queries, checksum, divergence } = history;
    if (history.hasUnstableEncoding) {
      this.#warn(
        'takes snapshots with v8.serialize(), which produced different bytes for equal states.',
        'Use another format, such as JSON',
      );
    }
    this.#costMax += budget.seed + budget.command * commands.length;
    this.#costMax += (budget.stateKibibyte * this.#stateBytes) / 1024;
    const isSuspect = seed === 'failed' || this.#hasFailed || divergence !== undefined;
    const isOverBudget = this.#stateBytes > 0 && this.#cost > this.#costMax;
    if (!isSuspect && (isOverBudget || this.#passed.has(checksum))) return undefined;
    const maker = this.#makerFor(history);
    this.#stateBytes = this.#measure(history, maker);
    const script = scriptOf(history, this.#stateBytes, prng);
    const comparable = tryOrUndefined(() => withComparableQueries(script, maker)) ?? script;
    const mistake = await this.#findFirstBug(history, comparable, maker);
    this.#hasFailed ||= mistake !== undefined;
    const isComplete =
      script.rounds.length > commands.length && script.queries.length >= queries.size;
    // If the state machine uses the clock, timers or random numbers, the same history may fail with
    // another seed, because clock offsets and random numbers vary.
    if (isComplete && this.#usedInputs.size === 0) this.#passed.add(checksum);
    return mistake;
  }

  #makerFor({ random }: MachineHistory): InstanceFactory {
    return {
      random,
      usedInputs: this.#usedInputs,
      make: () => this.make(),
      spend: (cost) => {
        this.#cost += cost;
      },
      isPinned: (input) => {
        this.#usedInputs.add(input);
        return false;
      },
    };
  }

  /**
   * Estimates the peak size of the state in bytes. It measures halfway as well as at the end,
   * because a late command may have emptied the state.
   */
  #measure({ commands }: MachineHistory, maker: InstanceFactory): number {
    const lengths = [1];
    tryOrUndefined(() => {
      const instance = new Instance(maker);
      for (const [at, command] of commands.entries()) {
        if (at === commands.length >> 1) lengths.push(instance.snapshot().length);
        instance.apply(command);
      }
      lengths.push(instance.snapshot().length);
    });
    return Math.max(...lengths);
  }

  async #findFirstBug(
    { divergence }: MachineHistory,
    script: Script,
    maker: InstanceFactory,
  ): Promise<RaftError | undefined> {
    let reordering: string | undefined;
    const sharing: Trial = { ...sharedState, run: (replay) => this.#findSharing(replay) };
    const pending = [sharing, ...trials];
    for (let trial = pending.shift(); trial !== undefined; trial = pending.shift()) {
      if (trial.varies && !this.#usedInputs.has(trial.varies)) continue;
      const draws: number[] = [];
      const random = (): number => draws[draws.push(maker.random()) - 1] as number;
      let replay: Replay | undefined;
      try {
        replay = new Replay({ ...maker, random }, script, trial.clockOffsetMs?.(script));
        await trial.run(replay);
      } catch (error) {
        if (trial.ifSubjectThrows && replay?.subject.hasThrown) {
          pending.unshift(trial.ifSubjectThrows);
          continue;
        }
        if (isRaftError(error, 'RAFT_BROKEN_INVARIANT')) {
          // The shared-state trial modifies that state, so repeating it to find the line would
          // prove nothing.
          const cause = trial === sharing ? trial : await blame({ trial, script, maker, draws });
          return this.#error(cause, `${replayNote}\n${error.message}`);
        }
        if (!isRaftError(error, 'RAFT_MACHINE_FAILED')) throw error;
        if (replay === undefined) return error;
        const text =
          `${this.#title} failed: ${error.message}\n  This happened ` +
          `${replay.position}, while simulate() was replaying the test's commands.`;
        return new RaftError(error.code, text, { cause: error.cause });
      }
      reordering ??= replay.reordering;
    }
    if (reordering !== undefined) {
      this.#warn(
        `has its data in a different order after restore().\n${replayNote}\n${reordering}`,
        'Preserve the order or sort the data',
      );
    }
    const finding = this.#finding;
    if (finding !== undefined && 'diagnosis' in finding)
      return this.#error(finding.diagnosis, `${replayNote}\n${finding.evidence}`);
    if (divergence === undefined) return finding && this.#uncheckedError(finding.obstacle);
    const { command, text } = divergence;
    const place = command
      ? `The last command was ${applyText(command)}`
      : 'No command had been applied yet';
    return this.#error(differentNodes, `${place}, and ${text}.`);
  }

  /**
   * The trial for shared state. It first resets that state with a snapshot, because the nodes have
   * already applied the commands, and applying them again might not change it.
   */
  #findSharing(replay: Replay): void {
    const first = firstSnapshots.get(this.url);
    if (first !== undefined) tryOrUndefined(() => replay.create().restore(first));
    if (!stayIdle(replay) || this.#witness === undefined) return;
    replay.event = idleText(replay);
    replay.expectSnapshot(this.#witness.snapshot, this.#witness.instance.snapshot());
  }

  #error({ mistake, location = '', advice }: Diagnosis, evidence: string): RaftError {
    const text = `${this.#title} has a bug: ${mistake}.\n${evidence}${location}\n${advice}`;
    return new RaftError('RAFT_BROKEN_INVARIANT', text.replaceAll('\n', '\n  '));
  }

  #uncheckedError(obstacle: string): RaftError {
    const text =
      `${this.#title} cannot be checked for determinism, because it fails in a new worker thread: ` +
      `${obstacle}\n  Like a real node, that thread loads ${this.url} without your test's globals, ` +
      "mocks and test runner's transforms. Let the module import everything that it needs.";
    return new RaftError('RAFT_MACHINE_FAILED', text);
  }

  #warn(finding: string, remedy: string): void {
    if (this.#warnedRemedies.has(remedy)) return;
    this.#warnedRemedies.add(remedy);
    const advice =
      `${remedy}, because a real cluster detects corruption ` +
      "by comparing the bytes of its nodes' snapshots.";
    const text = `${this.#title} ${finding}\n${advice}`;
    mainProcess.emitWarning(text, { code: 'BALSA_MACHINE_ORDER' });
  }
}
