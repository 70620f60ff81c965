/** Records the commands and questions of a custom machine in one seed, and compares its nodes. */
import { crc32 } from 'node:zlib';
import { orNothing } from '../../../errors.js';
import type { Machine, MachineContext } from '../../../protocol/custom-machine.js';
import { type Value, valueToBytes } from '../../../protocol/value.js';
import {
  areTwoForms,
  compareReplies,
  compareSnapshots,
  excerptsText,
  type Reply,
  replyOf,
  replyText,
} from './compare.js';

export interface Command extends Pick<MachineContext, 'nowMs' | 'version'> {
  /** Encoded, because `apply` may keep or change what it gets. */
  readonly bytes: Buffer;
  readonly index: number;
  /** What `context.random` has returned. */
  readonly draws: readonly number[];
  /** That of the first node. */
  readonly reply: Reply;
}

/** As on a node, `random` is a method. So a machine that takes it off its object fails here, too. */
export class Context implements MachineContext {
  readonly nowMs: number;
  readonly version: string | undefined;
  readonly #draw: () => number;

  constructor({ nowMs, version }: Omit<MachineContext, 'random'>, draw: () => number) {
    this.nowMs = nowMs;
    this.version = version;
    this.#draw = draw;
  }

  random(): number {
    return this.#draw();
  }
}

export class MachineHistory {
  /** In the order of the log, each once. */
  readonly commands: Command[] = [];
  /** Each once, by their checksums. */
  readonly questions: Map<number, Buffer> = new Map();
  /** The first difference between two nodes, and the last command before it. */
  divergence: { readonly command: Command | undefined; readonly text: string } | undefined;
  /** Whether two nodes have serialized one state to different bytes. */
  hasTwoForms = false;
  /** The nodes that have called `restore`. */
  readonly #restoredNodes = new Set<string>();
  readonly #machines = new Map<string, Machine>();
  /** By index: the first of a node that has applied the whole log, and the first of another. */
  readonly #snapshots = new Map<number, { replayed?: Buffer; restored?: Buffer }>();
  /** By the index, and the place in that entry. */
  readonly #known = new Map<string, Command>();

  /** The same for two seeds in which the machine has done the same. */
  get checksum(): number {
    const parts = this.commands.flatMap(({ bytes, reply }) => [bytes, reply]);
    return [...parts, ...this.questions.values()].reduce((sum, part) => crc32(part, sum), 0);
  }

  /** What a node gets in place of this machine. */
  record(machine: Machine, nodeId: string): Machine {
    const { name, version, replays } = machine;
    this.#machines.set(nodeId, machine);
    let last = { index: 0, place: 0 };
    return {
      ...({ name, version, replays } as Partial<Machine>),
      apply: (value, index, context) => {
        last = { index, place: index === last.index ? last.place + 1 : 0 };
        const { nowMs, version } = context;
        const bytes = valueToBytes(value);
        const draws: number[] = [];
        const random = (): number => draws[draws.push(context.random()) - 1] as number;
        let reply: Reply = 'throws';
        try {
          const result = machine.apply(value, index, new Context(context, random));
          reply = replyOf(() => result);
          return result;
        } finally {
          const command = { bytes, index, nowMs, version, draws, reply };
          this.#add(`${index} ${last.place}`, command);
        }
      },
      query: (question: Value) => {
        const bytes = valueToBytes(question);
        this.questions.set(crc32(bytes), bytes);
        return machine.query(question);
      },
      snapshot: () => machine.snapshot(),
      restore: (bytes, writer) => {
        this.#restoredNodes.add(nodeId);
        machine.restore(bytes, writer);
      },
    };
  }

  /**
   * Compares a node that has applied this index with those that were there before. `restore` may
   * change an order. Returns whether the node's digest must equal theirs, too.
   */
  compare(nodeId: string, index: number): boolean {
    const found = orNothing(() => bytesOf(this.#machines.get(nodeId)?.snapshot() ?? []));
    const hasRestored = this.#restoredNodes.has(nodeId);
    if (found === undefined) return !hasRestored;
    const known = this.#snapshots.get(index) ?? {};
    this.#snapshots.set(index, known);
    const expected = known.replayed ?? known.restored ?? found;
    const mayReorder = hasRestored || known.replayed === undefined;
    known[hasRestored ? 'restored' : 'replayed'] ??= found;
    if (found.equals(expected)) return !hasRestored;
    if (areTwoForms(found, expected)) this.hasTwoForms = true;
    else if (!mayReorder || compareSnapshots(found, expected) === 'different') {
      const command = this.commands.findLast((one) => one.index <= index);
      const text = `the snapshot of ${nodeId} has ${excerptsText(found, expected)}`;
      this.divergence ??= { command, text };
    }
    return false;
  }

  #add(id: string, command: Command): void {
    const known = this.#known.get(id);
    if (known === undefined) {
      this.#known.set(id, command);
      this.commands.push(command);
      return;
    }
    if (compareReplies(known.reply, command.reply) === 'different') {
      const text = `it ${replyText(known.reply)} on one node, and ${replyText(command.reply)} on another`;
      this.divergence ??= { command, text };
    }
  }
}

/** Copies, because a machine may use the memory of a piece for the next one. */
function bytesOf(snapshot: Uint8Array | Iterable<Uint8Array>): Buffer {
  const pieces = snapshot instanceof Uint8Array ? [snapshot] : snapshot;
  return Buffer.concat(Array.from(pieces, (piece) => Buffer.from(piece)));
}
