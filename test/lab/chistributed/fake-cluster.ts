/**
 * Provides a fake cluster for script tests, which consists of one map and a rule for which nodes
 * can reach a majority. It responds immediately, or fails after 2 s of virtual time if there is no
 * majority, and it records its calls.
 */
import { RaftError } from '../../../src/base/errors.ts';
import type {
  QueuedMessage,
  ScriptCluster,
  ScriptMessage,
} from '../../../src/lab/chistributed/runtime.ts';
import type { NodeReport, ReleasableFault } from '../../../src/lab/faults/nemesis.ts';
import { symmetric } from '../../../src/network/partition.ts';
import type { LinkOptions } from '../../../src/network/rule.ts';
import type { VirtualClock } from './virtual-clock.ts';

export class FakeCluster implements ScriptCluster {
  readonly nodes: readonly string[];
  readonly options = { seed: 42 };
  /** A description of each call, in order. */
  readonly calls: string[] = [];
  readonly alive: Set<string> = new Set();
  readonly values: Map<string, unknown> = new Map();
  readonly cuts: Set<readonly string[]> = new Set();
  messages: QueuedMessage[] = [];
  startMs = 0;
  startError: Error | undefined;
  /** Functions that override the behavior of a get or set, by key. */
  readonly scripted: Map<string, () => Promise<unknown>> = new Map();
  mostAtOnce = 0;
  #atOnce = 0;
  readonly #clock: VirtualClock;
  /** The leader that `status` reports, after `looksInVain` calls that report none. */
  leaderId: string | undefined;
  looksInVain = 0;

  constructor(nodes: readonly string[], clock: VirtualClock) {
    this.nodes = nodes;
    this.#clock = clock;
  }

  status(): { leaderId: string | undefined; nodes: NodeReport[] } {
    const isInVain = this.looksInVain > 0;
    this.looksInVain -= 1;
    const nodes = this.nodes.map((id) => {
      const state = this.alive.has(id) ? 'running' : 'down';
      return { id, state, role: 'follower', currentTerm: 3, commitIndex: 7, lastApplied: 6 };
    });
    return { leaderId: isInVain ? undefined : this.leaderId, nodes };
  }

  async restart(ids: readonly string[]): Promise<void> {
    this.calls.push(`start ${ids}`);
    if (this.startMs > 0) await this.#clock.after(this.startMs);
    if (this.startError !== undefined) throw this.startError;
    for (const id of ids) this.alive.add(id);
  }

  crash(ids: readonly string[]): void {
    this.calls.push(`crash ${ids}`);
    for (const id of ids) this.alive.delete(id);
  }

  pause(ids: readonly string[]): void {
    this.calls.push(`pause ${ids}`);
  }

  resume(ids: readonly string[]): void {
    this.calls.push(`resume ${ids}`);
  }

  get(key: string, { node }: { readonly node: string }): Promise<unknown> {
    return this.#ask(node, key, () => this.values.get(key));
  }

  set(key: string, value: unknown, { node }: { readonly node: string }): Promise<unknown> {
    return this.#ask(node, key, () => this.values.set(key, value));
  }

  partition(...[shape, { name }]: Parameters<ScriptCluster['partition']>): ReleasableFault {
    const [side1 = [], side2 = []] = shape.kind === 'symmetric' ? (shape.groups as string[][]) : [];
    this.calls.push(`partition ${name}: ${side1.join(' ')} | ${side2.join(' ')}`);
    const cut = symmetric([side1, side2]).map(({ source, destination }) => source + destination);
    this.cuts.add(cut);
    return {
      release: ({ deliver } = {}) => {
        this.calls.push(`${deliver ? 'deliver' : 'drop'} ${name}`);
        this.cuts.delete(cut);
      },
    };
  }

  link(options: LinkOptions): ReleasableFault {
    this.calls.push(`link ${JSON.stringify(options)}`);
    return { release: () => void this.calls.push('no link') };
  }

  held(): readonly QueuedMessage[] {
    return this.messages;
  }

  inject({ destination, fields }: ScriptMessage): void {
    this.calls.push(`deliver ${destination} ${JSON.stringify(fields)}`);
  }

  async close(): Promise<void> {
    this.calls.push('close');
  }

  async #ask(node: string, key: string, respond: () => unknown): Promise<unknown> {
    this.#atOnce += 1;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#atOnce);
    try {
      const scripted = this.scripted.get(key);
      if (scripted !== undefined) return await scripted();
      if (!this.#reachesMajority(node)) await this.#clock.after(2_000);
      if (!this.#reachesMajority(node)) throw new RaftError('RAFT_NO_QUORUM', 'no majority');
      return respond();
    } finally {
      this.#atOnce -= 1;
    }
  }

  /** Whether this node can reach a node that is able to lead a majority. */
  #reachesMajority(nodeId: string): boolean {
    const neighbours = (id: string): string[] =>
      [...this.alive].filter((other) => ![...this.cuts].flat().includes(id + other));
    const isQuorum = (ids: string[]): boolean => ids.length > this.nodes.length / 2;
    return neighbours(nodeId).some((leader) => isQuorum(neighbours(leader)));
  }
}
