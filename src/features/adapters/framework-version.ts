/**
 * Checks at run time that the installed version of a framework is one that its adapter supports.
 *
 * The peer dependency ranges in package.json have the same upper limits but no lower ones, because
 * npm will not install balsa alongside a version outside a range, even if the application never
 * uses that adapter.
 */
import { readFileSync } from 'node:fs';
import { type RaftError, tryOrUndefined } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { codeFile } from '../../for-features.ts';

/** The oldest and newest supported major version of each framework. */
export const frameworkMajors = {
  'abstract-level': { min: 3, max: 3 },
  'express-rate-limit': { min: 6, max: 8 },
  'express-session': { min: 1, max: 1 },
  keyv: { min: 1, max: 6 },
  'socket.io-adapter': { min: 2, max: 2 },
} as const;

type Framework = keyof typeof frameworkMajors;

/** Caches the installed versions, because an application may create an adapter per request. */
const versions = new Map<Framework, string | undefined>();

/**
 * Throws `RAFT_INVALID_OPTION` if the installed version is unsupported. Passes if no version can be
 * found, as may happen in a bundled application.
 */
export function checkFramework(name: Framework): void {
  const version = versions.getOrInsertComputed(name, installedVersionOf) ?? '';
  const major = Number.parseInt(version, 10);
  const { min, max } = frameworkMajors[name];
  if (major < min || major > max) throw unsupportedVersionError(name, version);
}

export function unsupportedVersionError(name: Framework, version: string): RaftError {
  const { min, max } = frameworkMajors[name];
  const majors = min === max ? max : `${min} to ${max}`;
  const problem = `balsa's adapter requires ${name} ${majors}, but found version ${version}.`;
  return optionError(name, `${problem} Run "npm install ${name}@${max}".`);
}

/**
 * Searches the `node_modules` directories as Node.js would. The file is read directly because not
 * every framework exports its package.json.
 */
function installedVersionOf(name: Framework): string | undefined {
  for (let directory = codeFile('src/'); ;) {
    const file = new URL(`node_modules/${name}/package.json`, directory);
    const version = tryOrUndefined(() => JSON.parse(readFileSync(file, 'utf8')).version);
    if (typeof version === 'string') return version;
    const parent = tryOrUndefined(() => new URL('..', directory));
    if (parent === undefined || parent.href === directory.href) return undefined;
    directory = parent;
  }
}
