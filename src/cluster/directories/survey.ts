/**
 * The one reader of a `dataDir`. It turns what is there into plain data, errors included. It
 * changes nothing, and judges nothing: `found-clusters.ts` and `decision.ts` do that, without a disk.
 *
 * It reads the folders in the `dataDir`, the paths that the options name, and every place to which
 * a roster in one of them could lead.
 */
import { basename, join, resolve } from 'node:path';
import { orNothing, type RaftError } from '../../base/errors.js';
import { decodeConfiguration } from '../../protocol/configuration-entry.js';
import type { Configuration } from '../../raft/index.js';
import { membershipIn } from '../../state-machine/snapshot/snapshot-header.js';
import type { Identity } from '../../storage/descriptions.js';
import { identityPath, readIdentity } from '../../storage/directory/identity.js';
import {
  membersFilePath,
  readMembersFile,
  type StoredMembership,
} from '../../storage/directory/members-file.js';
import { placeOf } from '../../storage/directory/real-directories.js';
import { finishedFiles, stagedIdentity } from '../../storage/directory/replacement.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { type NodeContents, readContents } from '../../storage/node-contents.js';
import { storageFailure } from '../../storage/storage-error.js';
import { commonParentOf, type Directories, isSignpostName, pathIn } from './layout.js';

/** A `members.json`, in the folder of a node or as a signpost. */
export interface MembersFile {
  readonly path: string;
  /** Absent: `error` says why. */
  readonly record?: StoredMembership | undefined;
  readonly error?: RaftError;
}

/** What a folder has. One that does not exist has nothing. */
export interface Finding {
  readonly directory: string;
  /** Equal for two paths of one folder. */
  readonly place: string;
  readonly names: readonly string[];
  /** Why it cannot be listed. */
  readonly listError?: NodeJS.ErrnoException | undefined;
  readonly identity?: Identity | undefined;
  /** Why its identity cannot be read. */
  readonly error?: RaftError | undefined;
  /** The identity of a complete replacement of its files that is not committed. */
  readonly staged?: Identity | undefined;
  readonly membershipRecords: readonly MembersFile[];
  /** Present after `readLogs`, if it has an identity: one of the two. */
  readonly log?: StoredLog;
  readonly logError?: RaftError;
}

export interface StoredLog {
  readonly contents: NodeContents;
  /** The one with which the node counts: the newest in its log, committed or not. */
  readonly configuration: Configuration;
}

export interface Survey {
  /** The paths that the options name for single nodes. */
  readonly given: Directories;
  /** The directory in which nodes are found by their names. */
  readonly root: string | undefined;
  readonly isPerNode: boolean;
  /** By their absolute paths. */
  readonly findings: ReadonlyMap<string, Finding>;
}

/** `dataDir` may not be checked yet. `more` are further folders to read. Never throws. */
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
  const read = (directory: string): Finding => {
    const finding = findings.get(directory) ?? findingAt(fs, directory);
    findings.set(directory, finding);
    return finding;
  };
  if (root !== undefined) for (const name of read(root).names) read(join(root, name));
  for (const directory of [...Object.values(given), ...more]) read(directory);
  const bases = [root ?? [], Object.values(given)[0] ?? []].flat();
  // The map grows meanwhile.
  for (const { membershipRecords } of findings.values()) {
    for (const { record } of membershipRecords) if (record) leadsOf(record, bases).forEach(read);
  }
  return { given, root, isPerNode, findings };
}

/** Adds the logs of these folders. It pauses after each, because that takes a while. */
export function* readLogs(
  fs: FileSystem,
  survey: Survey,
  directories: readonly string[],
): Generator<void, Survey> {
  const findings = new Map(survey.findings);
  for (const directory of directories) {
    const finding = findingIn(survey, directory);
    const { identity } = finding;
    if (identity === undefined) continue;
    try {
      const contents = readContents(finishedFiles(fs, directory, identity), directory, identity);
      const configuration = configurationOf(contents, identity);
      findings.set(directory, { ...finding, log: { contents, configuration } });
    } catch (error) {
      const logError = storageFailure(error, 'reading it', directory);
      findings.set(directory, { ...finding, logError });
    }
    yield;
  }
  return { ...survey, findings };
}

export function findingIn({ findings }: Survey, directory: string): Finding {
  return (
    findings.get(directory) ?? { directory, place: directory, names: [], membershipRecords: [] }
  );
}

/** The `members.json` of a folder. */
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
    error = storageFailure(cause, 'opening it', directory);
  }
  const isStaging = names.some((name) => name.endsWith('.staged'));
  const staged = isStaging ? orNothing(() => stagedIdentity(fs, directory)) : undefined;
  const files = orNothing(() => finishedFiles(fs, directory, identity)) ?? fs;
  const membershipRecords = (files === fs ? names : files.list(directory))
    .filter(isSignpostName)
    .map((name) => membershipRecordAt(files, join(directory, name)));
  const place = placeOf(directory);
  return { directory, place, names, listError, identity, error, staged, membershipRecords };
}

function membershipRecordAt(fs: FileSystem, path: string): MembersFile {
  try {
    return { path, record: readMembersFile(fs, path) };
  } catch (error) {
    return { path, error: storageFailure(error, 'reading its members', path) };
  }
}

/** Where its nodes are, or would be if the `dataDir` had been moved or copied to one of `bases`. */
function leadsOf(record: StoredMembership, bases: readonly string[]): string[] {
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
  // Members could not change in data format 1, whose snapshots have another header.
  const snapshot = identity.format1Log ? undefined : contents.snapshot;
  let newest = snapshot && membershipIn(snapshot.parts())?.configuration;
  for (const { kind, payload } of contents.entries()) {
    if (kind !== 'configuration') continue;
    newest = decodeConfiguration({ bytes: Buffer.from(payload), start: 0, end: payload.length });
  }
  return newest ?? { voters: identity.nodes, learners: [] };
}
