/**
 * The state of one run of a `.chi` script, which all command handlers share: the nodes, the
 * partitions and link faults, the pending requests, the remaining lines, and the cluster, which is
 * created on first use.
 *
 * The scripts come from the chistributed simulator ("the original"), whose behavior balsa
 * reproduces.
 */

import { RaftError } from '../../base/errors.ts';
import { sleep } from '../../base/time/clock.ts';
import type { ReleasableFault } from '../faults/nemesis.ts';
import type { ParsedOptions } from './commands/options.ts';
import { ScriptRequests } from './commands/requests.ts';
import type { Printer } from './printer.ts';
import { pythonText } from './python.ts';
import type { OpenCluster, Runtime, ScriptCluster } from './runtime.ts';
import { ScriptLines } from './script.ts';

/**
 * A node, with the state that the original's message broker would believe it to be in.
 *
 *     initial ─start─► starting ─ready─► running ◄─recover_node─┐
 *                         │  │              └────fail_node────► partitioned
 *                         │  └─not ready in time─► failed (a node ready later is running)
 *                         └─died─► crashed
 *
 * As in the original, a node that dies later goes unnoticed and stays `running`. The state affects
 * only `start`, `fail_node` and `recover_node`, never the delivery of messages.
 */
export interface ChiNode {
  readonly id: string;
  state: 'initial' | 'starting' | 'running' | 'partitioned' | 'failed' | 'crashed';
  /** The start in progress. Resolves once the node is up or has died, and never rejects. */
  starting?: Promise<void> | undefined;
}

/** A partition that the script created. */
export interface NamedPartition {
  readonly side1: readonly string[];
  readonly side2: readonly string[];
  readonly inForce: ReleasableFault;
}

export interface RunOptions {
  /** The configured node names, in order. */
  readonly nodes: readonly string[];
  readonly runtime: Runtime;
  /** The seed for the cluster's randomness. Default: chosen by the runtime. */
  readonly seed?: number | undefined;
  readonly printer: Printer;
  /**
   * The timeout in milliseconds for `--wait`, and for the responses pending at the end of a script.
   */
  readonly waitLimitMs: number;
  /**
   * A node that is not up after this many milliseconds counts as failed. If it comes up later, it
   * runs anyway.
   */
  readonly startLimitMs: number;
  /** Aborting this signal interrupts every wait. */
  readonly signal: AbortSignal;
  /** Whether only the original's commands are accepted. Default: false. */
  readonly isStrict?: boolean;
  /** Whether to print a stack trace before the error of a failed line. Default: false. */
  readonly debug?: boolean;
}

export class Run implements AsyncDisposable {
  readonly options: RunOptions;
  readonly printer: Printer;
  /** The lines that are still to run. */
  readonly script: ScriptLines = new ScriptLines();
  readonly nodes: ReadonlyMap<string, ChiNode>;
  /**
   * The partitions by name, in order of creation. As in the original, the name is null if the
   * script gives none.
   */
  readonly partitions: Map<string | null, NamedPartition> = new Map();
  /** The faults that `delay` and `drop` have installed, by effect and target node. */
  readonly linkFaults: Map<string, ReleasableFault> = new Map();
  readonly requests: ScriptRequests;
  /** The reason why the run stopped early, if it did. */
  ended: 'quit' | 'node-crashed' | undefined;
  /** The number of commands read so far, not counting `quit`. */
  commandCount = 0;
  #seed: number | undefined;
  readonly #open: OpenCluster;
  #opening: Promise<ScriptCluster> | undefined;
  #cluster: ScriptCluster | undefined;

  constructor(options: RunOptions) {
    const { nodes, runtime, printer, seed } = options;
    this.options = options;
    this.printer = printer;
    this.#seed = seed;
    this.nodes = new Map(nodes.map((id) => [id, { id, state: 'initial' }]));
    this.requests = new ScriptRequests(this);
    this.#open = nodes.length === 0 ? openNothing : runtime.prepare(nodes, printer);
  }

  /** The cluster, or `undefined` if no command has needed it yet. */
  get cluster(): ScriptCluster | undefined {
    return this.#cluster;
  }

  /** Returns the cluster, creating it on first use. */
  open(): Promise<ScriptCluster> {
    this.#opening ??= this.#open(this.#seed).then((cluster) => {
      this.#cluster = cluster;
      return cluster;
    });
    return this.#opening;
  }

  /**
   * Sets the cluster's seed. Returns false if it is too late, because the cluster already exists.
   */
  reseed(seed: number): boolean {
    if (this.#opening !== undefined) return false;
    this.#seed = seed;
    return true;
  }

  /** Stops the nodes. After this, only log lines are printed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.requests.close();
    const cluster = await this.#opening?.catch(() => undefined);
    this.printer.log('info', 'Stopping broker');
    for (const id of this.nodes.keys()) {
      if (this.isAlive(id)) this.printer.log('info', `Stopping ${id}`);
    }
    await cluster?.close();
  }

  /** Whether the node was started and has not died since. */
  isAlive(nodeId: string): boolean {
    const state = this.#cluster?.status().nodes.find(({ id }) => id === nodeId)?.state;
    return state === 'running' || state === 'paused';
  }

  /**
   * Returns the node that the `-n` option names. Prints an error and returns `undefined` if there
   * is none.
   */
  nodeOf({ texts }: ParsedOptions): ChiNode | undefined {
    const id = texts.get('node_id') ?? null;
    const node = id === null ? undefined : this.nodes.get(id);
    if (node === undefined) this.printer.rejection(`No such node: ${pythonText(id)}`);
    return node;
  }

  /**
   * Waits on the runtime's clock for `limitMs`, or until `until` resolves or the run is aborted.
   * Resolves to whether `until` came first, and never rejects. `until` must not reject.
   */
  pause(limitMs: number, until?: Promise<unknown>): Promise<boolean> {
    const { runtime, signal } = this.options;
    return sleep(runtime.clock, limitMs, { signal, until });
  }
}

async function openNothing(): Promise<never> {
  throw new RaftError(
    'RAFT_UNKNOWN_NODE',
    'The cluster has no nodes. Add a start command to the script, or pass -c nodes="a b c".',
  );
}
