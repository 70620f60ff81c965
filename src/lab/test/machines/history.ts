/**
 * Records the commands and queries that a user's state machine receives on the nodes during one run
 * of `simulate`. `machine-check.ts` replays this history afterwards to look for nondeterminism.
 *
 * The history also compares the nodes with each other. It records the first time that two of them
 * return different results for a command, or have different snapshots at the same log index.
 */
import { crc32 } from 'node:zlib';
import { tryOrUndefined } from '../../../base/errors.ts';
import type { Machine, MachineContext } from '../../../protocol/custom-machine.ts';
import { type Value, valueToBytes } from '../../../protocol/value.ts';
import { ApplyContext } from '../../../state-machine/apply-context.ts';
import { piecesOf } from '../../../state-machine/machine-snapshot.ts';
import {
  areEquivalentEncodings,
  compareResponses,
  compareSnapshots,
  excerptsText,
  type MachineResponse,
  responseOf,
  responseText,
} from './compare.ts';
import { withRandom } from './random-numbers.ts';

/** One recorded call of `apply`, with everything that is needed to replay it. */
export interface Command extends Pick<MachineContext, 'nowMs' | 'version'> {
  /** The command, stored encoded because `apply` may keep or mutate its argument. */
  readonly bytes: Buffer;
  readonly index: number;
  /** The numbers that `context.random` returned. */
  readonly draws: readonly number[];
  /** The result on the first node that applied the command. */
  readonly response: MachineResponse;
}

export class MachineHistory {
  /** The commands in log order. Each appears once, however many nodes applied it. */
  readonly commands: Command[] = [];
  /** The distinct encoded queries, keyed by their checksums. */
  readonly queries: Map<number, Buffer> = new Map();
  /** The first difference between two nodes, and the last command before it. */
  divergence: { readonly command: Command | undefined; readonly text: string } | undefined;
  /** Whether two nodes have serialized the same state to different bytes. */
  hasUnstableEncoding = false;
  /** The nodes that have called `restore`. */
  readonly #restoredNodes = new Set<string>();
  readonly #machines = new Map<string, Machine>();
  /**
   * By log index: the first snapshot from a node that applied the whole log, and the first from a
   * node that restored a snapshot.
   */
  readonly #snapshots = new Map<number, { replayed?: Buffer; restored?: Buffer }>();
  /** The recorded commands, keyed by log index and position within the entry. */
  readonly #known = new Map<string, Command>();

  /** The random numbers of the state machine in this run, on the nodes and in the replays. */
  readonly random: () => number;

  constructor(random: () => number) {
    this.random = random;
  }

  /** A checksum that is equal for two runs with the same commands, results and queries. */
  get checksum(): number {
    const parts = this.commands.flatMap(({ bytes, response }) => [bytes, response]);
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
        let response: MachineResponse = 'throws';
        try {
          const result = run(() =>
            machine.apply(value, index, new ApplyContext(nowMs, version, random)),
          );
          response = responseOf(() => result);
          return result;
        } finally {
          const command = { bytes, index, nowMs, version, draws, response };
          this.#add(`${index} ${last.place}`, command);
        }
      },
      query: (queryValue: Value) => {
        const bytes = valueToBytes(queryValue);
        this.queries.set(crc32(bytes), bytes);
        // A query may return a random result to the test, so it uses the seed's reproducible
        // numbers instead of `this.random`.
        return machine.query(queryValue);
      },
      snapshot: () => run(() => machine.snapshot()),
      restore: (bytes, writer) => {
        this.#restoredNodes.add(nodeId);
        return run(() => machine.restore(bytes, writer));
      },
    };
  }

  /**
   * Compares the snapshot of a node that has applied `index` with the snapshots seen at that index
   * before. A different order is tolerated after a `restore`. Returns whether the node's state
   * digest must equal the other nodes' too.
   */
  compare(nodeId: string, index: number): boolean {
    const snapshot = (): Buffer => bytesOf(this.#machines.get(nodeId)?.snapshot() ?? []);
    const found = tryOrUndefined(() => withRandom(this.random, snapshot));
    const hasRestored = this.#restoredNodes.has(nodeId);
    if (found === undefined) return !hasRestored;
    const known = this.#snapshots.getOrInsert(index, {});
    const expected = known.replayed ?? known.restored ?? found;
    const mayReorder = hasRestored || known.replayed === undefined;
    known[hasRestored ? 'restored' : 'replayed'] ??= found;
    if (found.equals(expected)) return !hasRestored;
    if (areEquivalentEncodings(found, expected)) this.hasUnstableEncoding = true;
    else if (!mayReorder || compareSnapshots(found, expected) === 'different') {
      const command = this.commands.findLast((one) => one.index <= index);
      const text = `the snapshot of ${nodeId} contained ${excerptsText(found, expected)}`;
      this.divergence ??= { command, text };
    }
    return false;
  }

  /**
   * Records a command the first time that a node applies it, and compares the results of later
   * nodes.
   */
  #add(id: string, command: Command): void {
    const known = this.#known.get(id);
    if (known === undefined) {
      this.#known.set(id, command);
      this.commands.push(command);
      return;
    }
    if (compareResponses(known.response, command.response) === 'different') {
      const text = `it ${responseText(known.response)} on one node but ${responseText(command.response)} on another`;
      this.divergence ??= { command, text };
    }
  }
}

/**
 * Concatenates a snapshot. Each piece is copied, because a state machine may reuse its memory for
 * the next one.
 */
function bytesOf(snapshot: Uint8Array | Iterable<Uint8Array>): Buffer {
  return Buffer.concat(Array.from(piecesOf(snapshot), (piece) => Buffer.from(piece)));
}
