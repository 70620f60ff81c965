/**
 * Decides which nodes of a cluster may use their data directories, and prepares those directories.
 * This is called admitting a node. At startup, `Admission.admitAll`:
 *
 * 1. reads every directory into plain data, a "survey" (`survey.ts`)
 * 2. finishes any interrupted file replacement, and upgrades old data formats (`upgrade.ts`)
 * 3. carries out the result of `decide` (`decision.ts`): bootstrap a new cluster (`bootstrap.ts`),
 *    open the existing one, or fail
 *
 * The directories are compared with each other, so that a node that lost its files never starts
 * empty while the others remember the cluster. Such a node gets an error (`refusal`) and stays
 * down.
 *
 * The caller must hold the directory locks. The generator methods yield wherever earlier writes
 * must be durable, and are run by `inSteps` (`in-steps.ts`).
 */

import { RaftError } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Identity, KnownDirectory, StoredCodec } from '../../storage/descriptions.ts';
import {
  checkCodec,
  checkMachines,
  directoryIdOf,
  writeIdentity,
} from '../../storage/directory/identity.ts';
import { rejectNewerFiles } from '../../storage/directory/newer-files.ts';
import { discardStaged } from '../../storage/directory/replacement.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { sharedFormat } from '../../storage/format.ts';
import type { FileStorageOptions } from '../../storage/index.ts';
import { storageFailure, withRepairAdvice } from '../../storage/storage-error.ts';
import { bootstrap, untilDurable } from './bootstrap.ts';
import {
  type Decision,
  decide,
  evaluateNodes,
  initialVerdictOf,
  type NodeVerdict,
  type Verdicts,
} from './decision.ts';
import { type Directories, type Layout, type NodeLocations, pathIn } from './layout.ts';
import { hasChanged, hasIdentity } from './logged-members.ts';
import { assertUnchanged, surveyAt } from './lookup.ts';
import type { MembershipRecorder } from './membership-recorder.ts';
import { isCodecOf, recordedCodec } from './stored-codec.ts';
import { initialLimitsOf, replayFormatOf } from './stored-limits.ts';
import { findingIn, readLogs, type Survey } from './survey.ts';
import {
  catchError,
  hasMissedUpgrade,
  resumeAll,
  type UpgradeOptions,
  upgradeLateNode,
  upgradeNodes,
} from './upgrade.ts';

/** A node's directory, with the error that keeps the node from using it, if any. */
export interface NodeDirectory {
  readonly directory: string;
  /** A checksum of the cluster and node ids, which marks the files in this directory. */
  readonly directoryId: number;
  readonly refusal: RaftError | undefined;
}

export interface AdmissionOptions {
  /** The random id to use if a new cluster is bootstrapped. */
  readonly newClusterId: string;
  /** The options for new logs. */
  readonly storage?: Partial<FileStorageOptions>;
  /** The codec of the values. If `undefined`, any codec is accepted and none is recorded. */
  readonly codec?: StoredCodec | undefined;
  /** Whether `codec` is only the default, in which case it is recorded only for a new cluster. */
  readonly isDefaultCodec?: boolean;
  /** The slots (keys of the `machines` option) of the custom state machines. Default: none. */
  readonly machineSlots?: readonly string[];
  /**
   * How to convert a log of data format 1, the oldest on-disk format. If `undefined`, nodes with
   * such a log are rejected.
   */
  readonly upgrade?: Omit<UpgradeOptions, 'segmentBytes'>;
}

interface AdmissionParts {
  readonly layout: Layout;
  /** Knows the current directory of each node. `admitAll` sets its `clusterId`. */
  readonly recorder: MembershipRecorder;
  /**
   * The error of each directory that could not be locked. `Admission` adds those that could not be
   * brought up to date.
   */
  readonly failures: Map<NodeId, RaftError>;
}

export class Admission {
  /** The result for each node that has been checked. */
  readonly nodes: Map<NodeId, NodeDirectory> = new Map();
  /** This field and the next two reflect the identity files, and are set by `admitAll`. */
  codec: StoredCodec | undefined;
  initialLimits: Identity['initialLimits'];
  replayFormat: Identity['replayFormat'];
  readonly #options: AdmissionOptions;
  readonly #layout: Layout;
  readonly #recorder: MembershipRecorder;
  readonly #failures: Map<NodeId, RaftError>;

  constructor(options: AdmissionOptions, { layout, recorder, failures }: AdmissionParts) {
    this.#options = options;
    this.#layout = layout;
    this.#recorder = recorder;
    this.#failures = failures;
  }

  get #directories(): Directories {
    return this.#recorder.directories;
  }

  get #names(): readonly NodeId[] {
    return Object.keys(this.#directories);
  }

  get #places(): NodeLocations {
    return { ...this.#layout, directories: this.#directories };
  }

  /** Records that a node may use its directory or, with a `refusal`, why it may not. */
  register(nodeId: NodeId, directory: string, refusal?: RaftError): void {
    const directoryId = directoryIdOf(this.#recorder.clusterId, nodeId);
    this.nodes.set(nodeId, { directory, directoryId, refusal });
  }

  /**
   * Bootstraps or upgrades the cluster, and decides for each node whether it can use its directory.
   * Throws if the cluster as a whole cannot be opened.
   */
  *admitAll(fs: FileSystem): Generator<unknown> {
    rejectNewerFiles(fs, Object.values(this.#directories));
    let survey = this.#survey(fs);
    assertUnchanged(survey, this.#layout);
    survey = yield* this.#resume(fs, survey, this.#names);
    const first = decide(survey, this.#places, this.#failures);
    if (first.kind === 'bootstrap') return yield* this.#bootstrap(fs, first.clusterId);
    let decision = verdictsOf(first);
    this.#checkOptions(decision.leading);
    const { upgrade } = this.#options;
    if (upgrade && decision.leading.some(({ identity }) => identity.format1Log !== undefined)) {
      yield* this.#upgrade(fs, decision.leading, upgrade);
      survey = this.#survey(fs);
      decision = verdictsOf(decide(survey, this.#places, this.#failures));
    }
    const { leading } = decision;
    this.#adoptSettings(fs, decision);
    survey = yield* this.#catchUp(fs, survey, this.#names);
    survey = yield* this.#readLogsIfNeeded(fs, survey);
    decision = verdictsOf(decide(survey, this.#places, this.#failures));
    if (decision.kind === 'recover') throw decision.error;
    for (const node of decision.nodes) yield* this.#admit(fs, node);
    yield* this.#recorder.refresh(fs);
    // Release 0.2.0 cannot read the node names in a newer identity file. Unless a node is named
    // `n1`, it would bootstrap an empty cluster next to them. A membership record directs it to
    // this cluster.
    const isUpgrade = leading.some(({ identity }) => identity.format === sharedFormat);
    if (isUpgrade && !this.#names.includes('n1')) yield* this.#recorder.recordInitialMembers(fs);
  }

  /** Repeats the checks of `admitAll` for a single node while the cluster is running. */
  *admitAgain(fs: FileSystem, nodeId: NodeId): Generator<void> {
    const directory = this.#directories[nodeId] ?? '';
    let survey = yield* this.#resume(fs, this.#survey(fs), [nodeId]);
    survey = yield* this.#catchUp(fs, survey, [nodeId]);
    const { clusterId, initialMembers, recorded } = this.#recorder;
    const present =
      hasChanged(recorded) && recorded?.isSettled ? recorded.configuration : undefined;
    // Stale copies are dangerous only as a group, so include the other nodes that are still down.
    const down = this.#names.filter(
      (id) => id === nodeId || this.nodes.get(id)?.refusal !== undefined,
    );
    const paths = down.map((id) => this.#directories[id] ?? '');
    if (present !== undefined) survey = yield* readLogs(fs, survey, paths);
    const found = down.map((id, at) =>
      initialVerdictOf(survey, id, paths[at] ?? '', this.#failures),
    );
    const nodes = evaluateNodes(survey, found, { clusterId, founders: initialMembers, present });
    for (const node of nodes) if (node.directory === directory) yield* this.#admit(fs, node);
  }

  /**
   * Converts the logs of data format 1. `leading` are the directories that belong to this cluster.
   * Skips nodes that are not at their configured path.
   */
  *#upgrade(
    fs: FileSystem,
    leading: Verdicts['leading'],
    upgrade: Omit<UpgradeOptions, 'segmentBytes'>,
  ): Generator<unknown> {
    const sizes = { size: this.#names.length, segmentBytes: this.#options.storage?.segmentBytes };
    const own = leading.filter(({ identity, directory }) => {
      return pathIn(this.#directories, identity.nodeId) === directory;
    });
    yield* upgradeNodes(fs, own, { ...upgrade, ...sizes });
  }

  /** Takes the cluster's id, limits, replay format and codec from the identity files. */
  #adoptSettings(fs: FileSystem, { leading, clusterId }: Verdicts): void {
    this.#recorder.clusterId = clusterId;
    this.initialLimits = initialLimitsOf(leading.map(({ identity }) => identity));
    this.replayFormat = replayFormatOf(leading.map(({ identity }) => identity));
    this.codec = recordedCodec(leading) ?? this.#provenCodec(fs, leading);
  }

  /** Adds the contents of the logs to the survey if the members may ever have changed. */
  *#readLogsIfNeeded(fs: FileSystem, survey: Survey): Generator<void, Survey> {
    // Also read the logs if a node's files are missing: it may be an initial member that was
    // removed, with all membership records lost since.
    const paths = Object.values(this.#directories);
    const known = paths.map((path) => hasIdentity(findingIn(survey, path)));
    if (!hasChanged(this.#layout.stored) && !known.includes(false)) return survey;
    return yield* readLogs(fs, survey, paths);
  }

  #survey(fs: FileSystem): Survey {
    return surveyAt(fs, this.#layout, this.#directories);
  }

  /** Returns the nodes whose directories could be locked. */
  #usable(survey: Survey): NodeVerdict[] {
    const ids = this.#names.filter((id) => !this.#failures.has(id));
    return ids.map((id) =>
      initialVerdictOf(survey, id, this.#directories[id] ?? '', this.#failures),
    );
  }

  /** Throws unless the codec and the custom state machines in the options match these nodes. */
  #checkOptions(nodes: readonly KnownDirectory[]): void {
    const { codec, machineSlots = [] } = this.#options;
    for (const { directory, identity } of nodes) {
      checkCodec(identity.codec, codec, directory);
      if (identity.format1Log === undefined) continue;
      // Check only the slots, because only the nodes know the state machines' declared names.
      const own = machineSlots.map((slot) => [slot, identity.machines?.[slot] ?? '']);
      checkMachines(identity.machines, Object.fromEntries(own), directory);
    }
  }

  /**
   * For data without a recorded codec, returns the codec that the caller set if sample values
   * confirm it.
   */
  #provenCodec(fs: FileSystem, nodes: readonly KnownDirectory[]): StoredCodec | undefined {
    const { codec, isDefaultCodec } = this.#options;
    if (codec === undefined || isDefaultCodec) return undefined;
    return nodes.every((node) => isCodecOf(fs, node, codec)) ? codec : undefined;
  }

  /**
   * Finishes interrupted file replacements, and returns an updated survey. An error affects only
   * its own node.
   */
  *#resume(fs: FileSystem, survey: Survey, ids: readonly NodeId[]): Generator<void, Survey> {
    const nodes = this.#usable(survey);
    const chosen = nodes.filter(({ nodeId }) => ids.includes(nodeId));
    const results = yield* resumeAll(fs, chosen, nodes);
    for (const { nodeId, directory } of chosen) {
      const failure = results.get(directory);
      if (failure !== undefined) this.#failures.set(nodeId, failure as RaftError);
    }
    return results.size === 0 ? survey : this.#survey(fs);
  }

  /**
   * Upgrades nodes that missed the upgrade of the others, and returns an updated survey. An error
   * affects only its own node.
   */
  *#catchUp(fs: FileSystem, survey: Survey, ids: readonly NodeId[]): Generator<void, Survey> {
    const known = this.#usable(survey).filter(hasIdentity);
    let hasWritten = false;
    for (const node of known) {
      const { nodeId, directory } = node;
      if (!ids.includes(nodeId) || node.identity.nodeId !== nodeId) continue;
      const upgraded = known.filter(({ identity }) => {
        return (
          identity.clusterId === this.#recorder.clusterId &&
          hasMissedUpgrade(node.identity, identity)
        );
      });
      if (upgraded.length === 0) continue;
      hasWritten = true;
      const failure = yield* catchError(
        upgradeLateNode(fs, node, upgraded, this.#options.storage ?? {}),
      );
      if (failure === undefined) continue;
      this.#failures.set(
        nodeId,
        storageFailure(withRepairAdvice(failure, directory), 'opening the directory', directory),
      );
    }
    return hasWritten ? this.#survey(fs) : survey;
  }

  *#bootstrap(fs: FileSystem, clusterId = this.#options.newClusterId): Generator<void> {
    const { codec, storage } = this.#options;
    this.#recorder.clusterId = clusterId;
    this.codec = codec;
    const cluster = { clusterId, directories: this.#directories, codec, storage };
    yield* bootstrap(fs, cluster, (nodeId, directory) => this.register(nodeId, directory));
  }

  /**
   * Records a node's verdict and, if the node may use its directory, brings the directory up to
   * date.
   */
  *#admit(fs: FileSystem, { nodeId, directory, identity, refusal }: NodeVerdict): Generator<void> {
    const { codec } = this;
    if (refusal === undefined && identity !== undefined) {
      // The node continues with its old files, so any staged replacements would become outdated.
      yield* untilDurable('removing temporary files', directory, discardStaged(fs, directory));
      // A bootstrap may have stopped in its second pass, with all directories complete.
      if (identity.state !== 'founded' || identity.codec !== codec) {
        writeIdentity(fs, directory, { ...identity, state: 'founded', codec });
        yield* untilDurable('writing identity.json', directory);
      }
    }
    this.register(nodeId, directory, refusal);
  }
}

/** Returns a decision about an existing cluster, and throws for any other decision. */
function verdictsOf(decision: Decision): Decision & Verdicts {
  if ('nodes' in decision) return decision;
  if (decision.kind === 'refuse') throw decision.error;
  throw new RaftError(
    'RAFT_STORAGE_LOST',
    "The nodes' data directories were emptied while the cluster was opening. Check whether " +
      'another process deleted or moved their files.',
  );
}
