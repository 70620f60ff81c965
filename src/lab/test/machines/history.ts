/** Records the commands and questions of a custom machine in one seed, and compares its nodes. */
import { crc32 } from 'node:zlib';
import { orNothing } from '../../../base/errors.js';
import type { Machine, MachineContext } from '../../../protocol/custom-machine.js';
import { type Value, valueToBytes } from '../../../protocol/value.js';
import { piecesOf } from '../../../state-machine/machine-snapshot.js';
import {
  areTwoForms,
  compareReplies,
  compareSnapshots,
  excerptsText,
  type Reply,
  replyOf,
  replyText,
} from './compare.js';
import { withRandom } from './random-numbers.js';

export interface Command extends Pick<MachineContext, 'nowMs' | 'version'> {
  /** Encoded, because `apply` may keep or change what it gets. */
  readonly bytes: Buffer;
  readonly index: number;
  /** What `context.random` has returned. */
  readonly draws: readonly number[];
  /** That of the first node. */
  readonly reply: Reply;
}

export class MachineHistory {
  /** In the order of the log, each once. */
  readonly commands: Command[] = [];
  /** Each once, by their checksums. */
  readonly queries: Map<number, Buffer> = new Map();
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

  /** The random numbers of the state machine in this run, on the nodes and in the replays. */
  readonly random: () => number;

  constructor(random: () => number) {
    this.random = random;
  }

  /** The same for two seeds in which the machine has done the same. */
  get checksum(): number {
    const parts = this.commands.flatMap(({ bytes, reply }) => [bytes, reply]);
    return [...parts, ...this.queries.values()].reduce((sum, part) => crc32(part, sum), 0);
  }

  /** Creates the state machine of a node, in a wrapper that records its calls. */
  record(make: () => Machine, nodeId: string): Machine {
    const run = <T>(call: () => T): T => withRandom(this.random, call);
    const machine = run(make);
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
          const result = run(() => machine.apply(value, index, { nowMs, version, random }));
          reply = replyOf(() => result);
          return result;
        } finally {
          const command = { bytes, index, nowMs, version, draws, reply };
          this.#add(`${index} ${last.place}`, command);
        }
      },
      query: (question: Value) => {
        const bytes = valueToBytes(question);
        this.queries.set(crc32(bytes), bytes);
        // A query may return a random result to the test, so its numbers must repeat with the seed.
        return machine.query(question);
      },
      snapshot: () => run(() => machine.snapshot()),
      restore: (bytes, writer) => {
        this.#restoredNodes.add(nodeId);
        return run(() => machine.restore(bytes, writer));
      },
    };
  }

  /**
   * Compares a node that has applied this index with those that were there before. `restore` may
   * change an order. Returns whether the node's digest must equal theirs, too.
   */
  compare(nodeId: string, index: number): boolean {
    const snapshot = (): Buffer => bytesOf(this.#machines.get(nodeId)?.snapshot() ?? []);
    const found = orNothing(() => withRandom(this.random, snapshot));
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
  return Buffer.concat(Array.from(piecesOf(snapshot), (piece) => Buffer.from(piece)));
}
