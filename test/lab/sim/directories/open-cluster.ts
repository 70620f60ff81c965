/**
 * Provides a cluster that the real `NodeDirectories` opens on simulated disks. It does not run
 * Raft, but only writes the files that writes and completed membership changes would produce.
 * Interrupted changes are covered by other simulations.
 */

import type { Directories, Layout } from '../../../../src/cluster/directories/layout.ts';
import { commonParentOf } from '../../../../src/cluster/directories/layout.ts';
import {
  type DirectoryWithLog,
  hasIdentity,
  initialMembershipRecord,
  readableAmong,
} from '../../../../src/cluster/directories/logged-members.ts';
import { surveyAt } from '../../../../src/cluster/directories/lookup.ts';
import { MembershipRecorder } from '../../../../src/cluster/directories/membership-recorder.ts';
import { NodeDirectories } from '../../../../src/cluster/directories/node-directories.ts';
import { resolveStored } from '../../../../src/cluster/directories/stored-nodes.ts';
import { findingIn, readLogs } from '../../../../src/cluster/directories/survey.ts';
import type { MembershipRecord } from '../../../../src/cluster/membership/membership-record.ts';
import type { ClusterOptions } from '../../../../src/cluster/public-options.ts';
import { encodeConfiguration } from '../../../../src/protocol/configuration-entry.ts';
import type { Configuration, Entry } from '../../../../src/raft/index.ts';
import { directoryIdOf } from '../../../../src/storage/directory/identity.ts';
import type { FileSystem } from '../../../../src/storage/file-system/file-system.ts';
import { openFileStorage } from '../../../../src/storage/index.ts';
import { mostUpToDate } from '../../../../src/storage/node-contents.ts';

export const storage = { segmentBytes: 4_096, entryBytesMax: 256, logBytesMax: 65_536 } as const;

export function finish<T>(steps: Generator<unknown, T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export function writesIn({ contents }: DirectoryWithLog): number {
  // Ignore the entry that a recovery appends, which is longer than a write.
  const entries = [...contents.entries()];
  return entries.filter(({ kind, byteLength }) => kind === 'command' && byteLength === 1).length;
}

/** Yields the steps of starting a cluster, and throws the error that a real start would. */
export function* open(
  fs: FileSystem,
  given: ClusterOptions,
  newClusterId: string,
): Generator<unknown, OpenCluster> {
  const { dataDir: directories = {}, layout } = resolveStored(given, fs);
  const data = new NodeDirectories({ directories, layout, newClusterId, storage });
  yield* data.admitAll(fs);
  const serving = Object.entries(directories).filter(([id]) => !data.of(id)?.refusal);
  // Starting may have written a newer member list.
  const fresh = resolveStored(given, fs).layout as Layout;
  return new OpenCluster(fs, fresh, directories, Object.fromEntries(serving));
}

export class OpenCluster {
  readonly clusterId: string;
  /** The number of writes that the newest log contained at startup. */
  readonly writes: number;
  /** The nodes that run. */
  readonly serving: Map<string, string>;
  voters: readonly string[];
  readonly #fs: FileSystem;
  readonly #keeper: MembershipRecorder;
  readonly #log: Entry[];
  readonly #term: number;

  constructor(fs: FileSystem, layout: Layout, nodes: Directories, serving: Directories) {
    const paths = Object.values(serving);
    const survey = finish(readLogs(fs, surveyAt(fs, layout, nodes), paths));
    const logs = readableAmong(paths.map((path) => findingIn(survey, path)).filter(hasIdentity));
    const leader = mostUpToDate(logs);
    this.clusterId = leader.identity.clusterId;
    this.writes = writesIn(leader);
    this.serving = new Map(Object.entries(serving));
    this.voters = leader.configuration.voters;
    this.#fs = fs;
    this.#log = Array.from(leader.contents.entries(), (entry) => {
      return { ...entry, payload: Uint8Array.from(entry.payload) };
    });
    this.#term = 1 + Math.max(...logs.map(({ contents }) => contents.currentTerm));
    this.#keeper = new MembershipRecorder(layout, nodes, storage);
    this.#keeper.clusterId = this.clusterId;
    if (commonParentOf(layout.founders) === undefined)
      finish(this.#keeper.recordInitialMembers(fs));
  }

  get roster(): MembershipRecord {
    return this.#keeper.recorded ?? initialMembershipRecord(this.#keeper.initialMembers);
  }

  write(): void {
    this.#commit('command', Uint8Array.of(1));
  }

  /** Changes the membership. The new nodes become voters. */
  change(coming: Directories, going: readonly string[]): void {
    const [fs, keeper, outgoing] = [this.#fs, this.#keeper, this.voters];
    for (const [nodeId, directory] of Object.entries(coming)) {
      const { nodes, tentative } = this.roster;
      const lists = { nodes: [...nodes, nodeId], tentative: [...tentative, nodeId] };
      fs.makeDirectory(directory);
      finish(keeper.add(fs, { nodeId, directory }, { ...this.roster, ...lists, isSettled: false }));
      this.serving.set(nodeId, directory);
    }
    this.voters = [...outgoing.filter((id) => !going.includes(id)), ...Object.keys(coming)];
    const configuration: Configuration = { voters: this.voters, learners: [] };
    this.#commit('configuration', encodeConfiguration({ ...configuration, outgoing }));
    this.#commit('configuration', encodeConfiguration(configuration));
    for (const id of going) {
      const { nodes, former } = this.roster;
      const lists = { nodes: nodes.filter((one) => one !== id), former: [...former, id] };
      finish(keeper.remove(fs, id, { ...this.roster, ...lists, configuration, tentative: [] }));
      this.serving.delete(id);
    }
    finish(keeper.record(fs, { ...this.roster, configuration, tentative: [], isSettled: true }));
  }

  #commit(kind: Entry['kind'], payload: Uint8Array): void {
    const [index, term] = [this.#log.length + 1, this.#term];
    this.#log.push({ index, term, kind, payload, byteLength: payload.length });
    for (const [id, directory] of this.serving) {
      const place = { directory, directoryId: directoryIdOf(this.clusterId, id) };
      const node = openFileStorage({ ...place, ...storage, fileSystem: this.#fs });
      node.saveHardState({ currentTerm: term });
      node.append(this.#log.slice(node.log.lastIndex));
      node.close();
    }
  }
}
