/**
 * The `dataDir` of a simulated cluster: identities and rosters, which the real `MembershipRecorder`
 * writes. The logs are on the disks of the nodes.
 */
import { join, resolve } from 'node:path';
import { invalidOption } from '../../../base/options/options.js';
import { clustersIn } from '../../../cluster/directories/found-clusters.js';
import type { Directories } from '../../../cluster/directories/layout.js';
import { MembershipRecorder } from '../../../cluster/directories/membership-recorder.js';
import { surveyOf } from '../../../cluster/directories/survey.js';
import type { MemberDirectories } from '../../../cluster/membership/host.js';
import { identityPath, readIdentity, writeIdentity } from '../../../storage/directory/identity.js';
import type { StoredMembership } from '../../../storage/directory/members-file.js';
import { FaultyFileSystem } from '../../../storage/file-system/faulty.js';
import { dataFormat } from '../../../storage/format.js';
import { SimulatedDisk } from '../disk/simulated-disk.js';
import type { ProgramThread } from './program-thread.js';

const home = resolve('/simulated');
const clusterId = 'simulated';
/** The log that a new directory gets is never used. */
const storage = { segmentBytes: 1_024, entryBytesMax: 256 };

export class MembershipDisk {
  /** The keeper writes through this one. */
  readonly fileSystem: FaultyFileSystem;
  readonly #disk = new SimulatedDisk();
  readonly #initialMembers: readonly string[];
  /** Undefined after a change of the disk. */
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

  /** The roster that a start would find. Undefined if the members have never changed. */
  get stored(): StoredMembership | undefined {
    this.#newest ??= { record: clustersIn(surveyOf(this.#disk, home))[0]?.stored };
    return this.#newest.record;
  }

  /** Whether a node can start from its directory. */
  isBootstrapped(id: string): boolean {
    return readIdentity(this.#disk, join(home, id))?.state === 'founded';
  }

  /** All files of this node are gone. */
  lose(id: string): void {
    const directory = join(home, id);
    for (const name of this.#disk.list(directory)) this.#disk.remove(join(directory, name));
  }

  /** Opens the directories for a run. `onRecorded` hears that a majority has a new roster. */
  open(thread: ProgramThread, onRecorded: () => void): MemberDirectories {
    const { stored, fileSystem: fs } = this;
    const [initialMembers, leaving] = [
      placesOf(this.#initialMembers),
      placesOf(stored?.leaving ?? []),
    ];
    const nodes = stored ? placesOf(stored.nodes) : initialMembers;
    const keeper = new MembershipRecorder(
      { founders: initialMembers, isPerNode: false, stored, leaving },
      nodes,
      storage,
    );
    keeper.clusterId = clusterId;
    let last: Promise<unknown> = Promise.resolve();
    const inTurn = (steps: Generator<unknown>): Promise<void> => {
      const done = last.then(async () => {
        do await thread.step();
        while (!steps.next().done);
      });
      last = done.catch(() => undefined);
      return done;
    };
    inTurn(keeper.refresh(fs)).catch(() => undefined);
    return {
      checkNew: (id) => {
        if (!this.#disk.exists(identityPath(join(home, id)))) return;
        throw invalidOption('dataDir', `of ${id} has data`, 'a new directory');
      },
      add: (nodeId, _dataDir, membershipRecord) => {
        const directory = join(home, nodeId);
        this.#disk.makeDirectory(directory);
        return inTurn(keeper.add(fs, { nodeId, directory }, membershipRecord));
      },
      record: (membershipRecord) => inTurn(keeper.record(fs, membershipRecord)).then(onRecorded),
      remove: (id, membershipRecord) =>
        inTurn(keeper.remove(fs, id, membershipRecord)).then(onRecorded),
    };
  }
}

function placesOf(ids: readonly string[]): Directories {
  return Object.fromEntries(ids.map((id) => [id, join(home, id)]));
}
