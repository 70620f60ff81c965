/** One run of a script: the nodes as the script knows them, and what its commands share. */

import { RaftError } from '../../base/errors.js';
import { sleep } from '../../base/time/clock.js';
import type { InForce } from '../faults/nemesis.js';
import type { ParsedOptions } from './commands/options.js';
import { ScriptRequests } from './commands/requests.js';
import type { Printer } from './printer.js';
import { pythonText } from './python.js';
import type { OpenCluster, Runtime, ScriptCluster } from './runtime.js';
import { ScriptLines } from './script.js';

/**
 * A node, and the state that the broker of the tool believes it to be in (6.1).
 *
 *     initial ─start─► starting ─ready─► running ◄─recover_node─┐
 *                         │  │              └────fail_node────► partitioned
 *                         │  └─not ready in time─► failed (a node ready later is running)
 *                         └─died─► crashed
 *
 * A node that dies later is not noticed: it stays running, as in the tool. The state matters to
 * start, fail_node and recover_node only, never to the delivery of messages.
 */
export interface ChiNode {
  readonly id: string;
  state: 'initial' | 'starting' | 'running' | 'partitioned' | 'failed' | 'crashed';
  /** The start that is under way; resolves, never rejects, once the node is up or dead. */
  starting?: Promise<void> | undefined;
}

/** A partition that the script has made. */
export interface NamedPartition {
  readonly side1: readonly string[];
  readonly side2: readonly string[];
  readonly inForce: InForce;
}

export interface RunOptions {
  /** The configured names, in order. */
  readonly nodes: readonly string[];
  readonly runtime: Runtime;
  /** Default: a random one. */
  readonly seed?: number | undefined;
  readonly printer: Printer;
  /** The longest wait of `--wait`, and of the end of a script for what is pending, in ms. */
  readonly waitLimitMs: number;
  /** A node not up by then counts as failed. One that is up later runs all the same (7.5). */
  readonly startLimitMs: number;
  /** Ends every wait. */
  readonly signal: AbortSignal;
  /** Whether only the commands of the tool are known. Default: false. */
  readonly isStrict?: boolean;
  /** Whether a stack trace precedes the report of a line that failed. Default: false. */
  readonly debug?: boolean;
}

export class Run implements AsyncDisposable {
  readonly options: RunOptions;
  readonly printer: Printer;
  /** The lines that are still to run. */
  readonly script: ScriptLines = new ScriptLines();
  readonly nodes: ReadonlyMap<string, ChiNode>;
  /** In order of creation. The name is null where the script gives none, as in the tool. */
  readonly partitions: Map<string | null, NamedPartition> = new Map();
  /** What `delay` and `drop` have installed, by what they act on. */
  readonly linkFaults: Map<string, InForce> = new Map();
  readonly requests: ScriptRequests;
  /** Why no further line is run. */
  ended: 'quit' | 'node-crashed' | undefined;
  /** How many commands were read, without `quit`. */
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

  /** The cluster, if anything was asked of it so far. */
  get cluster(): ScriptCluster | undefined {
    return this.#cluster;
  }

  /** Makes the cluster when something is first asked of it. */
  open(): Promise<ScriptCluster> {
    this.#opening ??= this.#open(this.#seed).then((cluster) => {
      this.#cluster = cluster;
      return cluster;
    });
    return this.#opening;
  }

  /** Changes the seed of the cluster. False once there is one. */
  reseed(seed: number): boolean {
    if (this.#opening !== undefined) return false;
    this.#seed = seed;
    return true;
  }

  /** Stops the nodes. Nothing is printed from here on but the log. */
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

  /** The node that `-n` names; prints the refusal when there is none. */
  nodeOf({ texts }: ParsedOptions): ChiNode | undefined {
    const id = texts.get('node_id') ?? null;
    const node = id === null ? undefined : this.nodes.get(id);
    if (node === undefined) this.printer.refusal(`No such node: ${pythonText(id)}`);
    return node;
  }

  /**
   * Lets time pass. Resolves, never rejects, to whether `until` came before the limit and before
   * the end of the run. `until` must not reject.
   */
  pause(limitMs: number, until?: Promise<unknown>): Promise<boolean> {
    const { runtime, signal } = this.options;
    return sleep(runtime.clock, limitMs, { signal, until });
  }
}

async function openNothing(): Promise<never> {
  throw new RaftError('RAFT_UNKNOWN_NODE', 'this cluster has no nodes');
}
