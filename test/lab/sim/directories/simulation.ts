/**
 * Provides a simulation that runs the real startup and recovery code of `cluster/directories/` on
 * simulated disks.
 *
 * A cluster runs, changes its members and closes. Then disks are lost, unmounted, mounted again or
 * restored from old copies. The cluster restarts with different options, may lose power while
 * starting, and is recovered if its error advises that. Damage to every path that the cluster can
 * see is undetectable, so the invariants apply only while at least one configured path is unchanged
 * since the last run.
 */
import { join, resolve } from 'node:path';
import { isRaftError } from '../../../../src/base/errors.ts';
import { Prng } from '../../../../src/base/prng.ts';
import { hasChanged } from '../../../../src/cluster/directories/logged-members.ts';
import { recover } from '../../../../src/cluster/directories/recovery.ts';
import { planRecovery, remainsIn } from '../../../../src/cluster/directories/recovery-plan.ts';
import type { ClusterOptions } from '../../../../src/cluster/public-options.ts';
import { Disks, isWithin } from './disks.ts';
import { finish, type OpenCluster, open, storage, writesIn } from './open-cluster.ts';

export interface DirectoriesReport {
  readonly seed: number;
  readonly violation: { readonly invariant: string; readonly story: string } | undefined;
  readonly counts: Record<'opened' | 'changed' | 'recovered' | 'refused' | 'simulatedMs', number>;
}

const root = resolve('/simulated');
const home = join(root, 'data');
const runsMax = 10;

/** Runs seeds, up to the first that breaks an invariant. */
export function runSeeds(task: {
  readonly firstSeed: number;
  readonly count: number;
}): DirectoriesReport[] {
  const reports: DirectoriesReport[] = [];
  while (reports.length < task.count && reports.at(-1)?.violation === undefined) {
    reports.push(new Life(task.firstSeed + reports.length).run());
  }
  return reports;
}

class Life {
  readonly #seed: number;
  readonly #prng: Prng;
  readonly #disks = new Disks();
  readonly #initialMembers: readonly string[];
  readonly #dataDir: string | Readonly<Record<string, string>>;
  /** The folders of all nodes that the cluster has ever had, and the `dataDir`. */
  readonly #folders: string[];
  /** The most membership changes. With none, an unmounted node returns with a short log. */
  readonly #changesMax: number;
  readonly #story: string[] = [];
  readonly #counts = { opened: 0, changed: 0, recovered: 0, refused: 0, simulatedMs: 0 };
  #violation: DirectoriesReport['violation'];
  /** The most recent run, and the total number of acknowledged writes. */
  #last: OpenCluster | undefined;
  #writes = 0;
  #lastName = 0;

  constructor(seed: number) {
    const prng = new Prng(`directories ${seed}`);
    this.#seed = seed;
    this.#prng = prng;
    this.#changesMax = prng.pick([0, 1, 2]);
    this.#initialMembers = Array.from({ length: prng.pick([1, 3, 3]) }, () => this.#newName());
    const own = this.#initialMembers.map((id) => [id, join(root, `disk-${id}`)] as const);
    const isPerNode = prng.chance(0.5);
    this.#dataDir = isPerNode ? Object.fromEntries(own) : home;
    this.#folders = isPerNode
      ? own.map(([, path]) => path)
      : [home, ...this.#initialMembers.map((id) => join(home, id))];
  }

  run(): DirectoriesReport {
    const prng = this.#prng;
    for (let runs = 0; runs < runsMax && this.#violation === undefined; runs += 1) {
      const harms = this.#last === undefined ? 0 : prng.pick([0, 0, 1, 1, 2, 3]);
      for (let count = 0; count < harms; count += 1) {
        this.#story.push(this.#disks.harm(prng.pick(this.#folders), prng));
      }
      const cluster = this.#start();
      if (cluster === undefined) continue;
      if (!this.#check(cluster)) break;
      this.#serve(cluster);
    }
    return { seed: this.#seed, violation: this.#violation, counts: this.#counts };
  }

  /** Follows the advice in a startup error. Returns `undefined` if the cluster stays closed. */
  #start(): OpenCluster | undefined {
    const [prng, { fs }] = [this.#prng, this.#disks];
    const start = (options: ClusterOptions): ReturnType<typeof open> =>
      open(fs, { ...options, dataDir: this.#dataDir }, this.#newId());
    const size =
      this.#last === undefined ? this.#initialMembers.length : prng.pick([undefined, 1, 3]);
    try {
      if (prng.chance(0.2)) this.#cutOff(start({ size: this.#initialMembers.length }));
      try {
        return finish(start(size === undefined ? {} : { size }));
      } catch (error) {
        if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
        return finish(start({ size: this.#initialMembers.length }));
      }
    } catch (error) {
      if (!isRaftError(error)) throw error;
      this.#story.push(`refused: ${error.message}`);
      if (error.details['rivals'] !== undefined) return this.#keepOne(error.details['rivals']);
      if (error.message.includes('balsa member recover')) return this.#recover();
      this.#counts.refused += 1;
      this.#require(!this.#hasWitness, 'a whole voter is never given up');
      return undefined;
    }
  }

  #keepOne(rivals: unknown): OpenCluster | undefined {
    const all = Object.entries(rivals as Record<string, string[]>);
    const kept = all.find(([id]) => id === this.#last?.clusterId) ?? all[0];
    for (const one of all) if (one !== kept) for (const path of one[1]) this.#disks.moveAway(path);
    return this.#start();
  }

  #recover(): OpenCluster | undefined {
    const { fs } = this.#disks;
    const clusterId = this.#newId();
    try {
      const plan = planRecovery(remainsIn(fs, this.#dataDir));
      const writes = writesIn(plan.source);
      this.#story.push(`recovered as ${clusterId} from ${plan.source.directory}: ${writes} writes`);
      this.#require(writes >= this.#writes || !this.#hasWitness, 'a recovery takes the newest log');
      finish(recover(fs, plan, { clusterId, wallClockMs: 0, segmentBytes: storage.segmentBytes }));
      const options = { dataDir: this.#dataDir, size: this.#initialMembers.length };
      this.#last = finish(open(fs, options, this.#newId()));
      this.#require(this.#last.clusterId === clusterId, 'the advice of an error works');
      this.#writes = writes;
      this.#counts.recovered += 1;
      return this.#last;
    } catch (error) {
      if (!isRaftError(error)) throw error;
      this.#story.push(`not recovered: ${error.message}`);
      this.#require(/restore a backup/i.test(error.message), 'the advice of an error works');
      this.#require(!this.#hasWitness, 'a whole voter is never given up');
      return undefined;
    }
  }

  #cutOff(steps: Generator<unknown>): void {
    for (let left = this.#prng.int(1, 6); left > 0; left -= 1) steps.next();
    this.#disks.fs.losePower('some', this.#prng);
    this.#story.push('a start loses its power');
  }

  /** False if the earlier data was lost in a way that cannot be detected. */
  #check({ clusterId, writes, serving }: OpenCluster): boolean {
    this.#story.push(`opened ${clusterId} on ${[...serving.keys()]}: ${writes} writes`);
    this.#counts.opened += 1;
    if (this.#last === undefined) return true;
    if (clusterId !== this.#last.clusterId) {
      const invariant =
        writes === 0 ? 'no cluster is founded beside a trace' : 'nodes that were given up stay so';
      this.#require(!this.#hasTrace, invariant);
      return false;
    }
    this.#require(writes >= this.#writes || !this.#hasWitness, 'acknowledged writes stay');
    return writes >= this.#writes;
  }

  #serve(cluster: OpenCluster): void {
    const prng = this.#prng;
    for (let left = prng.int(0, this.#changesMax); left > 0; left -= 1) {
      const { voters, serving } = cluster;
      const down = voters.filter((id) => !serving.has(id));
      const going = down.length > 0 ? down : prng.shuffle([...voters]).slice(0, prng.int(0, 2));
      const count = Math.max(voters.length > going.length ? 0 : 1, prng.int(0, 3) - going.length);
      const coming = Array.from({ length: voters.length < 5 ? count : 0 }, () => this.#newNode());
      if (coming.length + going.length === 0) continue;
      cluster.change(Object.fromEntries(coming), going);
      this.#story.push(`the voters become ${cluster.voters}`);
      this.#counts.changed += 1;
    }
    cluster.write();
    this.#writes += 1;
    this.#last = cluster;
    this.#disks.settle(root);
  }

  /** Whether at least one configured path is unchanged since the last run. */
  get #hasTrace(): boolean {
    const [dataDir, disks] = [this.#dataDir, this.#disks];
    if (this.#last === undefined) return false;
    if (typeof dataDir !== 'string')
      return Object.values(dataDir).some((at) => !disks.isHarmed(at));
    const nodes = [...this.#last.serving.values()].filter((path) => isWithin(home, path));
    return [...nodes, ...(hasChanged(this.#last.roster) ? [home] : [])].some((path) => {
      return !disks.isHarmed(path);
    });
  }

  /** Whether a voter has all writes, and its folder can still be found. */
  get #hasWitness(): boolean {
    const paths = [...(this.#last?.serving.values() ?? [])];
    return this.#hasTrace && paths.some((path) => !this.#disks.isHarmed(path));
  }

  #newNode(): readonly [string, string] {
    const id = this.#newName();
    const isAtHome = this.#dataDir === home && this.#prng.chance(0.7);
    const path = isAtHome ? join(home, id) : join(root, `disk-${id}`);
    this.#folders.push(path);
    return [id, path];
  }

  #newName(): string {
    this.#lastName += 1;
    return `n${this.#lastName}`;
  }

  #newId(): string {
    return this.#prng.int(2 ** 28, 2 ** 31).toString(16);
  }

  #require(holds: boolean, invariant: string): void {
    if (!holds) this.#violation ??= { invariant, story: this.#story.join('\n') };
  }
}
