/** Records what the nodes of one seed give to a custom machine: its commands and its questions. */
import { crc32 } from 'node:zlib';
import type { Machine, MachineContext } from '../../../protocol/custom-machine.js';
import { type Value, valueToBytes } from '../../../protocol/value.js';
import { compareReplies, type Reply, replyOf, replyText } from './compare.js';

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
  /** The first command that had another result on a node which had applied the whole log. */
  divergence: { readonly command: Command; readonly text: string } | undefined;
  /** The nodes that have called `restore`. */
  readonly restoredNodes: Set<string> = new Set();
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
          this.#add(`${index} ${last.place}`, command, nodeId);
        }
      },
      query: (question: Value) => {
        const bytes = valueToBytes(question);
        this.questions.set(crc32(bytes), bytes);
        return machine.query(question);
      },
      snapshot: () => machine.snapshot(),
      restore: (bytes, writer) => {
        this.restoredNodes.add(nodeId);
        machine.restore(bytes, writer);
      },
    };
  }

  #add(id: string, command: Command, nodeId: string): void {
    const known = this.#known.get(id);
    if (known === undefined) {
      this.#known.set(id, command);
      this.commands.push(command);
      return;
    }
    if (this.restoredNodes.has(nodeId)) return;
    if (compareReplies(known.reply, command.reply) === 'different') {
      const text = `${replyText(known.reply)} on one node, and ${replyText(command.reply)} on another`;
      this.divergence ??= { command, text };
    }
  }
}
