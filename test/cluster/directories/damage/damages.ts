/**
 * Applies random damage, of the kinds that operators and disks cause, to a closed cluster's files.
 */
import type { Prng } from '../../../../src/base/prng.ts';
import type { Files, History } from './history.ts';

interface Target {
  readonly files: Files;
  /** The files of an earlier step. */
  readonly old: Files;
  readonly folder: string;
}

const pathsIn = (files: Files, folder: string): string[] =>
  [...files.keys()].filter((path) => path === folder || path.startsWith(`${folder}/`));

function lose({ files, folder }: Target): void {
  for (const path of pathsIn(files, folder)) files.delete(path);
}

function copy(from: Files, folder: string, files: Files, to: string): void {
  files.delete(to);
  for (const path of pathsIn(from, folder))
    files.set(to + path.slice(folder.length), from.get(path));
}

function ofFile(name: string, change: (bytes: Buffer) => Buffer | undefined) {
  return ({ files, folder }: Target): void => {
    const path = `${folder}/${name}`;
    const changed = files.has(path) ? change(files.get(path)) : undefined;
    if (changed === undefined) files.delete(path);
    else files.set(path, changed);
  };
}

function flipped(bytes: Buffer): Buffer {
  const copied = Buffer.from(bytes);
  copied[40] ^= 1;
  return copied;
}

const ofMembersFiles: Readonly<Record<string, (target: Target) => void>> = {
  'loses its roster': ofFile('members.json', () => undefined),
  'has an empty roster': ofFile('members.json', () => Buffer.alloc(0)),
  'gets an old roster': ({ files, old, folder }) => {
    const path = `${folder}/members.json`;
    if (old.has(path) && files.has(path)) files.set(path, old.get(path));
  },
};

const ofNodes: typeof ofMembersFiles = {
  ...ofMembersFiles,
  'is lost': lose,
  'becomes a file': (target) => {
    lose(target);
    target.files.set(target.folder, Buffer.from('no folder'));
  },
  'is replaced by an old copy': (target) => {
    lose(target);
    copy(target.old, target.folder, target.files, target.folder);
  },
  'gets an old copy on top': ({ files, old, folder }) => copy(old, folder, files, folder),
  'gets an old copy beside it': ({ files, old, folder }) =>
    copy(old, folder, files, `${folder}.bak`),
  'loses its identity': ofFile('identity.json', () => undefined),
  'has a flipped bit in its identity': ofFile('identity.json', flipped),
  'loses its log': ofFile('0000000001.wal', () => undefined),
  'has a flipped bit in its log': ofFile('0000000001.wal', flipped),
};

/** The files of a step after some damage, and what was done in words. */
export function damaged(history: History, at: number, prng: Prng) {
  const { steps, folders, named } = history;
  const files = new Map(steps[at].files);
  const nodes = Object.values(folders);
  const done = Array.from({ length: prng.int(1, 5) }, () => {
    const folder = prng.pick([...new Set([...nodes, ...named])]);
    const [name, damage] = prng.pick(
      Object.entries(nodes.includes(folder) ? ofNodes : ofMembersFiles),
    );
    const from = prng.int(0, at);
    damage({ files, old: steps[from].files, folder });
    return `${folder} ${name}${name.includes('old') ? ` of step ${from}` : ''}`;
  });
  return { files, done };
}
