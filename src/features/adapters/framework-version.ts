/**
 * Which versions of its framework an adapter works with.
 *
 * The peer ranges in package.json have the same upper ends, but no lower ones. npm refuses to
 * install balsa beside a version outside a range, even if the program never uses the adapter.
 */
import { readFileSync } from 'node:fs';
import { orNothing, type RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { builtFile } from '../../built-file.js';

/** The first and the last major version that works. */
export const frameworkMajors = {
  'abstract-level': { min: 3, max: 3 },
  'express-rate-limit': { min: 6, max: 8 },
  'express-session': { min: 1, max: 1 },
  keyv: { min: 1, max: 6 },
  'socket.io-adapter': { min: 2, max: 2 },
} as const;

type Framework = keyof typeof frameworkMajors;

/** A program may make an adapter for each request. */
const versions = new Map<Framework, string | undefined>();

/** Throws `RAFT_INVALID_OPTION` for another version. A bundle may have none that can be found. */
export function checkFramework(name: Framework): void {
  if (!versions.has(name)) versions.set(name, installedVersionOf(name));
  const version = versions.get(name) ?? '';
  const major = Number.parseInt(version, 10);
  const { min, max } = frameworkMajors[name];
  if (major < min || major > max) throw otherVersion(name, version);
}

export function otherVersion(name: Framework, version: string): RaftError {
  const { min, max } = frameworkMajors[name];
  const majors = min === max ? max : `${min} to ${max}`;
  const expected = `version ${majors} for the adapter of balsa: npm install ${name}@${max}`;
  return invalidOption(name, `is version ${version}`, expected);
}

/** It looks where Node.js would. Not every framework exports its package.json. */
function installedVersionOf(name: Framework): string | undefined {
  for (let folder = builtFile('src/'); ; ) {
    const file = new URL(`node_modules/${name}/package.json`, folder);
    const version = orNothing(() => JSON.parse(readFileSync(file, 'utf8')).version);
    if (typeof version === 'string') return version;
    const parent = orNothing(() => new URL('..', folder));
    if (parent === undefined || parent.href === folder.href) return undefined;
    folder = parent;
  }
}
