/**
 * Reads a cluster's data directories into a `Survey`: plain data that describes everything found,
 * including errors. This is the first step of every start and every CLI command that opens a
 * `dataDir`.
 *
 * The survey has one `Finding` per directory, with its file names, its identity (`identity.json`,
 * which names the cluster and the node) and its membership records (`members.json`). It covers the
 * entries of the `dataDir`, the paths that the options name, and every path that a membership
 * record in one of them could lead to. Logs are slow to read, so `readLogs` adds them only on
 * request.
 *
 * This file neither changes nor interprets anything. `found-clusters.ts` and `decision.ts`
 * interpret the survey, and do no I/O.
 */
import { basename, join, resolve } from 'node:path';
import { type RaftError, tryOrUndefined } from '../../base/errors.ts';
import { decodeConfiguration } from '../../protocol/configuration-entry.ts';
import type { Configuration } from '../../raft/index.ts';
import { membershipIn } from '../../state-machine/snapshot/snapshot-header.ts';
import type { Identity } from '../../storage/descriptions.ts';
import { identityPath, readIdentity } from '../../storage/directory/identity.ts';
import {
  membersFilePath,
  readMembersFile,
  type StoredMembership,
} from '../../storage/directory/members-file.ts';
import { canonicalIdOf } from '../../storage/directory/path-checks.ts';
import { finishedFiles, stagedIdentity } from '../../storage/directory/replacement.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { type NodeContents, readContents } from '../../storage/node-contents.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import type { RecoveryOptions } from '../../storage/wal/wal-recovery.ts';
import { commonParentOf, type Directories, isSignpostName, pathIn } from './layout.ts';

/**
 * A membership record file: in a node's directory, or as a signpost (an extra copy) in the
 * `dataDir`.
 */
export interface MembersFile {
  readonly path: string;
  /** The contents of the file, or `undefined` if `error` says why it could not be read. */
  readonly record?: StoredMembership | undefined;
  readonly error?: RaftError;
}

/**
 * What was found in one directory. A directory that does not exist has no names and no identity.
 */
export interface Finding {
  readonly directory: string;
  /** Identifies the physical directory: it is equal for two paths that lead to the same one. */
  readonly place: string;
  /** The names of the files and subdirectories. */
  readonly names: readonly string[];
  /** The error from listing the directory. */
  readonly listError?: NodeJS.ErrnoException | undefined;
  readonly identity?: Identity | undefined;
  /** The error from reading the identity file. */
  readonly error?: RaftError | undefined;
  /** The identity in a set of replacement files that is fully staged but not yet committed. */
  readonly staged?: Identity | undefined;
  readonly membershipRecords: readonly MembersFile[];
  /** After `readLogs`, a directory with an identity has either `log` or `logError`. */
  readonly log?: StoredLog;
  readonly logError?: RaftError;
}

export interface StoredLog {
  readonly contents: NodeContents;
  /** The configuration that the node uses: the newest in its log, committed or not. */
  readonly configuration: Configuration;
}

export interface Survey {
  /** The per-node paths given in the options. Empty if `dataDir` is a single path. */
  readonly given: Directories;
  /** The parent directory in which nodes are found by name, if there is one. */
  readonly root: string | undefined;
  readonly isPerNode: boolean;
  /** The findings by absolute path. */
  readonly findings: ReadonlyMap<string, Finding>;
}

/**
 * Surveys `dataDir`, which need not have been validated yet, and the directories in `more`. Never
 * throws.
 */
export function surveyOf(
  fs: FileSystem,
  dataDir: string | Directories,
  more: readonly string[] = [],
): Survey {
  const isPerNode = typeof dataDir !== 'string';
  const paths = isPerNode ? Object.entries(dataDir) : [];
  const valid = paths.filter(([, path]) => typeof path === 'string' && path);
  const given = Object.fromEntries(valid.map(([id, path]) => [id, resolve(path)]));
  const root = isPerNode ? commonParentOf(given) : resolve(dataDir);
  const findings = new Map<string, Finding>();
  const read = (directory: string): Finding =>
    findings.getOrInsertComputed(directory, () => findingAt(fs, directory));
  if (root !== undefined) for (const name of read(root).names) read(join(root, name));
  for (const directory of [...Object.values(given), ...more]) read(directory);
  const bases = [root ?? [], Object.values(given)[0] ?? []].flat();
  // The loop also visits the findings that it adds.
  for (const { membershipRecords } of findings.values()) {
    for (const { record } of membershipRecords)
      if (record) candidatePathsOf(record, bases).forEach(read);
  }
  return { given, root, isPerNode, findings };
}

/**
 * Returns the survey with the logs of these directories added. Yields after each log, because
 * reading one takes a while.
 */
export function* readLogs(
  fs: FileSystem,
  survey: Survey,
  directories: readonly string[],
  options?: RecoveryOptions,
): Generator<void, Survey> {
  const findings = new Map(survey.findings);
  for (const directory of directories) {
    const finding = findingIn(survey, directory);
    const { identity } = finding;
    if (identity === undefined) continue;
    try {
      const files = finishedFiles(fs, directory, identity);
      const contents = readContents(files, directory, identity, options);
      const configuration = configurationOf(contents, identity);
      findings.set(directory, { ...finding, log: { contents, configuration } });
    } catch (error) {
      const logError = storageFailure(error, 'reading data', directory);
      findings.set(directory, { ...finding, logError });
    }
    yield;
  }
  return { ...survey, findings };
}

/** Returns the finding for a directory, or an empty one if the directory was not surveyed. */
export function findingIn({ findings }: Survey, directory: string): Finding {
  return (
    findings.get(directory) ?? { directory, place: directory, names: [], membershipRecords: [] }
  );
}

/** Returns the directory's own `members.json`, if it has one. */
export function membershipRecordIn({
  directory,
  membershipRecords,
}: Finding): MembersFile | undefined {
  return membershipRecords.find(({ path }) => path === membersFilePath(directory));
}

function findingAt(fs: FileSystem, directory: string): Finding {
  let names: readonly string[] = [];
  let listError: NodeJS.ErrnoException | undefined;
  try {
    names = fs.list(directory);
  } catch (error) {
    listError = error as NodeJS.ErrnoException;
  }
  let identity: Identity | undefined;
  let error: RaftError | undefined;
  try {
    if (listError || names.includes(basename(identityPath(directory))))
      identity = readIdentity(fs, directory);
  } catch (cause) {
    error = storageFailure(cause, 'opening the directory', directory);
  }
  const isStaging = names.some((name) => name.endsWith('.staged'));
  const staged = isStaging ? tryOrUndefined(() => stagedIdentity(fs, directory)) : undefined;
  const files = tryOrUndefined(() => finishedFiles(fs, directory, identity)) ?? fs;
  const membershipRecords = (files === fs ? names : files.list(directory))
    .filter(isSignpostName)
    .map((name) => membershipRecordAt(files, join(directory, name)));
  const place = canonicalIdOf(directory);
  return { directory, place, names, listError, identity, error, staged, membershipRecords };
}

function membershipRecordAt(fs: FileSystem, path: string): MembersFile {
  try {
    return { path, record: readMembersFile(fs, path) };
  } catch (error) {
    return { path, error: storageFailure(error, 'reading the member list', path) };
  }
}

/**
 * Returns the paths where a record's nodes are, or would be if the `dataDir` had been moved or
 * copied to one of `bases`.
 */
function candidatePathsOf(record: StoredMembership, bases: readonly string[]): string[] {
  const { home, paths, founders: initialMembers, nodes, leaving } = record;
  return [home, ...bases].flatMap((base) => [
    base,
    ...[...initialMembers, ...nodes, ...leaving].flatMap((id) => [
      join(base, id),
      resolve(base, pathIn(paths, id) ?? id),
    ]),
  ]);
}

function configurationOf(contents: NodeContents, identity: Identity): Configuration {
  // Skip a data format 1 snapshot: it has a different header, and members could not change in that
  // format.
  const snapshot = identity.format1Log ? undefined : contents.snapshot;
  let newest = snapshot && membershipIn(snapshot.parts())?.configuration;
  for (const { kind, payload } of contents.entries()) {
    if (kind !== 'configuration') continue;
    newest = decodeConfiguration({ bytes: Buffer.from(payload), start: 0, end: payload.length });
  }
  return newest ?? { voters: identity.nodes, learners: [] };
}
