/**
 * The harness for `simulate`'s determinism checks of a user's state machine: replays a seed's
 * recorded commands on two instances and compares them.
 *
 * One instance, the control, only applies the commands. The other, the subject, also undergoes
 * something that can happen to a single node, such as a query, a restore or a different clock
 * (`trials.ts`). Both must return the same results and snapshots.
 */
import { RaftError } from '../../../base/errors.ts';
import { valueText } from '../calls/call.ts';
import {
  compareResponses,
  compareSnapshots,
  decode,
  excerptsText,
  type Likeness,
  type MachineResponse,
  mismatchText,
} from './compare.ts';
import type { Command } from './history.ts';
import { Instance, type InstanceFactory } from './instance.ts';

/** The commands and queries to replay. */
export interface Script {
  /**
   * The commands in order, grouped into rounds. States are compared after each round. The first
   * round is empty.
   */
  readonly rounds: readonly (readonly Command[])[];
  /**
   * Recent commands to apply again at the end. Their results reveal the state that the last round
   * left behind.
   */
  readonly repeats: readonly Command[];
  readonly queries: readonly Buffer[];
  /** A number in [0, 1) that varies the trials' clock offsets from seed to seed. */
  readonly jitter: number;
}

/**
 * One replay on a control and a subject. Its methods throw `RAFT_BROKEN_INVARIANT` at the first
 * difference.
 */
export class Replay {
  readonly script: Script;
  readonly control: Instance;
  subject: Instance;
  /**
   * A sentence for the error message that describes what was last done to the subject alone.
   * Messages call the control the first instance, and the subject the second.
   */
  event = '';
  /** Whether the subject may have its entries in a different order, as it may after a restore. */
  mayReorder = false;
  /** A description of the first difference in order that was tolerated. */
  reordering: string | undefined;
  readonly #maker: InstanceFactory;
  #last: Command | undefined;

  /** With `clockOffsetMs`, the control's clock follows the log and the subject's is shifted. */
  constructor(maker: InstanceFactory, script: Script, clockOffsetMs?: number) {
    this.#maker = maker;
    this.script = script;
    this.control = this.create(clockOffsetMs === undefined ? undefined : 0);
    this.subject = this.create(clockOffsetMs);
  }

  /** The control's position in the commands, such as `after apply('a')`. */
  get position(): string {
    return this.#last ? `after ${applyText(this.#last)}` : 'before the first command';
  }

  create(clockOffsetMs?: number): Instance {
    return new Instance(this.#maker, clockOffsetMs);
  }

  /** Applies a command to the control alone. */
  applyToControl(command: Command): MachineResponse {
    this.#last = command;
    return this.control.apply(command);
  }

  /** Applies commands to both instances, and compares their results. */
  apply(commands: readonly Command[]): void {
    for (const command of commands) this.applyToSubject(command, this.applyToControl(command));
  }

  /** Applies a command to the subject alone, and checks that the result matches `expected`. */
  applyToSubject(command: Command, expected: MachineResponse): void {
    const repeat = this.script.repeats.includes(command) ? 'an additional ' : '';
    this.#expectResponse(() => repeat + applyText(command), this.subject.apply(command), expected);
  }

  expectQueryResult(encodedQuery: Buffer, expected: MachineResponse): void {
    this.#expectResponse(() => queryText(encodedQuery), this.subject.query(encodedQuery), expected);
  }

  expectSnapshot(expected: Buffer, found: Buffer = this.subject.snapshot()): void {
    const text = (): string => `the snapshot contained ${excerptsText(found, expected)}`;
    this.#expect(compareSnapshots(found, expected), text);
  }

  compareStates(): void {
    for (const one of this.script.queries) this.expectQueryResult(one, this.control.query(one));
    this.expectSnapshot(this.control.snapshot());
  }

  #expectResponse(call: () => string, found: MachineResponse, expected: MachineResponse): void {
    const text = (): string => `${call()} ${mismatchText(found, expected)}`;
    this.#expect(compareResponses(found, expected), text);
  }

  #expect(likeness: Likeness, text: () => string): void {
    if (likeness === 'equal') return;
    const sentences = `${this.event}\nThen, on the second instance, ${text()}.`;
    if (likeness === 'reordered' && this.mayReorder) this.reordering ??= sentences;
    else throw new RaftError('RAFT_BROKEN_INVARIANT', sentences);
  }
}

/**
 * A cache of formatted arguments, because each command and query appears in many event
 * descriptions.
 */
const texts = new WeakMap<Buffer, string>();

export function applyText({ bytes }: Command): string {
  return `apply(${argumentText(bytes)})`;
}

export function queryText(encodedQuery: Buffer): string {
  return `query(${argumentText(encodedQuery)})`;
}

function argumentText(bytes: Buffer): string {
  return texts.getOrInsertComputed(bytes, () => valueText(decode(bytes)));
}
