/**
 * The membership files in the `dataDir` of a simulated cluster, for runs that test the membership
 * coordinator (the component behind `addNode` and `removeNode`). Each node's directory holds its
 * identity and a copy of the membership record, the list of the cluster's nodes. The Raft logs are
 * kept separately, on the nodes' own simulated disks.
 *
 * The real `MembershipRecorder` writes the files, one step at a time, so that the simulator can
 * inject I/O errors or kill the process between any two steps.
 */
import { join, resolve } from 'node:path';
import { optionError } from '../../../base/options/options.ts';
import { clustersIn } from '../../../cluster/directories/found-clusters.ts';
import type { Directories } from '../../../cluster/directories/layout.ts';
import { MembershipRecorder } from '../../../cluster/directories/membership-recorder.ts';
import { surveyOf } from '../../../cluster/directories/survey.ts';
import type { MemberDirectories } from '../../../cluster/membership/host.ts';
import { identityPath, readIdentity, writeIdentity } from '../../../storage/directory/identity.ts';
import type { StoredMembership } from '../../../storage/directory/members-file.ts';
import { FaultyFileSystem } from '../../../storage/file-system/faulty.ts';
import { dataFormat } from '../../../storage/format.ts';
import { SimulatedDisk } from '../disk/simulated-disk.ts';
import type { CoordinatorThread } from './coordinator-thread.ts';

const home = resolve('/simulated');
const clusterId = 'simulated';
/** Minimal sizes for the log that is created in a new directory, since that log is never used. */
const storage = { segmentBytes: 1_024, entryBytesMax: 256 };

export class MembershipDisk {
  /** The file system through which the `MembershipRecorder` writes. Faults are injected here. */
  readonly fileSystem: FaultyFileSystem;
  readonly #disk = new SimulatedDisk();
  readonly #initialMembers: readonly string[];
  /** Caches the result of `stored`. Cleared whenever the disk changes. */
  #newest: { readonly record: StoredMembership | undefined } | undefined;

  constructor(initialMembers: readonly string[]) {
    this.#initialMembers = initialMembers;
    this.fileSystem = new FaultyFileSystem(this.#disk, () => {});
    this.#disk.onChange = () => {
      this.#newest = undefined;
    };
    for (const nodeId of initialMembers) {
      const identity = { format: dataFormat, clusterId, nodeId, nodes: initialMembers } as const;
      this.#disk.makeDirectory(join(home, nodeId));
      writeIdentity(this.#disk, join(home, nodeId), { ...identity, state: 'founded' });
    }
  }

  /**
   * The membership record that a starting process would find, or undefined if the membership has
   * never changed.
   */
  get stored(): StoredMembership | undefined {
    this.#newest ??= { record: clustersIn(surveyOf(this.#disk, home))[0]?.stored };
    return this.#newest.record;
  }

  /** Whether the node's directory is fully initialized, so that the node can start from it. */
  isBootstrapped(id: string): boolean {
    return readIdentity(this.#disk, join(home, id))?.state === 'founded';
  }

  /** Deletes all files in a node's directory. */
  lose(id: string): void {
    const directory = join(home, id);
    for (const name of this.#disk.list(directory)) this.#disk.remove(join(directory, name));
  }

  /**
   * Opens the directories for one run of the process. `onRecorded` is called when a majority of
   * them has stored a new membership record.
   */
  open(thread: CoordinatorThread, onRecorded: () => void): MemberDirectories {
    const { stored, fileSystem: fs } = this;
    const [initialMembers, leaving] = [
      directoriesOf(this.#initialMembers),
      directoriesOf(stored?.leaving ?? []),
    ];
    const nodes = stored ? directoriesOf(stored.nodes) : initialMembers;
    const recorder = new MembershipRecorder(
      { founders: initialMembers, isPerNode: false, stored, leaving },
      nodes,
      storage,
    );
    recorder.clusterId = clusterId;
    let last: Promise<unknown> = Promise.resolve();
    const enqueue = (steps: Generator<unknown>): Promise<void> => {
      const done = last.then(async () => {
        do await thread.step();
        while (!steps.next().done);
      });
      last = done.catch(() => undefined);
      return done;
    };
    enqueue(recorder.refresh(fs)).catch(() => undefined);
    return {
      checkNew: (id) => {
        if (!this.#disk.exists(identityPath(join(home, id)))) return;
        throw optionError(
          'dataDir',
          `The directory of the new node ${id} already contains data. Use a new directory.`,
        );
      },
      add: (nodeId, _dataDir, membershipRecord) => {
        const directory = join(home, nodeId);
        this.#disk.makeDirectory(directory);
        return enqueue(recorder.add(fs, { nodeId, directory }, membershipRecord));
      },
      record: (membershipRecord) => enqueue(recorder.record(fs, membershipRecord)).then(onRecorded),
      remove: (id, membershipRecord) =>
        enqueue(recorder.remove(fs, id, membershipRecord)).then(onRecorded),
    };
  }
}

function directoriesOf(ids: readonly string[]): Directories {
  return Object.fromEntries(ids.map((id) => [id, join(home, id)]));
}
