/**
 * Which test files share a process.
 *
 * A process needs a second to load and compile balsa, which is more than most files need for their
 * tests. So ava gets one generated file for each folder, and that file loads the others.
 */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));

const kinds = {
  quick: /(?<!\.soak)\.test\.ts$/,
  soak: /\.(?:soak|both)\.test\.ts$/,
  all: /\.test\.ts$/,
};

/** In the soak, these take so long that each of their sub-folders is a group. */
const largeFolders = ['cli', 'cluster', 'lab'];

/**
 * Outside the soak, these folders share a process. They run the same code, or their tests take less
 * time than a start.
 */
const joinedFolders = {
  core: ['network', 'protocol', 'raft', 'replica'],
  features: ['features', 'generated'],
  store: ['api', 'state-machine'],
  modules: [
    'base',
    'benchmarks',
    'docs',
    'host',
    'mutation',
    'old-formats',
    'package',
    'runner',
    'support',
    'tidy',
    'web',
  ],
};

/** Files that have a process of their own. */
const alone = [
  // They change their process for good.
  /^docs\/reference\./,
  /^cli\/directories\/node-directory\./,
  // They measure the memory of their process, which the rests of other tests would move.
  /^client\/removed-nodes\./,
  /^cluster\/limits\/(?:resident|writable-memory)\./,
  // They work, or keep an etcd, until their process ends.
  /^api\/virtual-store\./,
  /^(?:etcd\/.*|generated\/etcd)\.soak\./,
  // It keeps a core busy for long, in other processes.
  /^state-machine\/get-model\//,
  // It runs the store's suite four times, and keeps an etcd.
  /^host\/runtimes\//,
  // Each builds whole applications, so CI can give it to another part.
  /^package\/(?:next|next-example|nitro)\./,
];

/** These have one only in the soak. */
const aloneInSoak = [
  // They would share the stores of features/adapters/stores.ts.
  /^features\/adapters\/.*\.both\./,
  // It would make its group the last one to end.
  /^package\/package\./,
];

/**
 * Throws unless this is a mode of the soak, or none. A typing error must not choose other tests.
 * @param {string | undefined} mode
 * @returns {string | undefined}
 */
export function checkMode(mode) {
  if (mode === undefined || ['1', 'full', 'failed', 'short'].includes(mode)) return mode;
  throw new RangeError(
    `BALSA_SOAK is '${mode}'; expected 1, full, failed or short. Else unset it.`,
  );
}

/**
 * The name of the group of a file.
 * @param {string} path Below test/.
 * @param {string} [mode] That of the soak.
 * @returns {string}
 */
export function groupOf(path, mode) {
  const patterns = mode === undefined ? alone : [...alone, ...aloneInSoak];
  if (patterns.some((pattern) => pattern.test(path))) return path.replace(/\.test\.ts$/, '');
  const [top, next] = path.split('/');
  if (mode !== undefined && top === 'features') return `${top}/${next}`;
  if (mode !== undefined) return largeFolders.includes(top) ? dirname(path) : top;
  const joined = Object.keys(joinedFolders).find((name) => joinedFolders[name].includes(top));
  return joined ?? /^lab\/(?:sim|test)\b/.exec(path)?.[0] ?? top;
}

/**
 * The files of a command. Throws if a part of `only` fits none, which would pass without a test.
 * @param {readonly string[]} paths Below test/.
 * @param {{ mode?: string, only?: string }} command
 * @returns {string[]}
 */
export function filesOf(paths, { mode, only = '' }) {
  const kind = mode === undefined ? kinds.quick : mode === 'short' ? kinds.all : kinds.soak;
  const files = paths.filter((path) => kind.test(path));
  const starts = only.split(',');
  const stranger = starts.find((start) => !files.some((path) => path.startsWith(start)));
  if (stranger !== undefined) {
    throw new RangeError(`BALSA_ONLY: this command runs no file in test/${stranger}`);
  }
  return files.filter((path) => starts.some((start) => path.startsWith(start))).sort();
}

/**
 * All paths below test/.
 * @returns {string[]}
 */
export function testPaths() {
  const paths = readdirSync(`${root}test`, { recursive: true, encoding: 'utf8' });
  return paths.map((path) => path.replaceAll('\\', '/'));
}

/**
 * The files of a command, by their groups.
 * @param {readonly string[]} paths Below test/.
 * @param {{ mode?: string, only?: string }} command
 * @returns {Map<string, string[]>}
 */
export function groupsOf(paths, command) {
  const groups = new Map();
  for (const path of filesOf(paths, command)) {
    const group = groupOf(path, command.mode);
    groups.set(group, [...(groups.get(group) ?? []), path]);
  }
  return groups;
}

/**
 * Writes the file of each group. Returns their paths.
 * @param {{ mode?: string, only?: string }} command
 * @returns {string[]}
 */
export function writeGroups(command) {
  const groups = groupsOf(testPaths(), command);
  // Another command may run at the same time, with other files in the same groups.
  const folder = `dist/groups/${hash('sha1', JSON.stringify(command)).slice(0, 12)}`;
  return Array.from(groups, ([name, files]) => {
    const path = `${folder}/${name}.cjs`;
    const runner = JSON.stringify(`${root}dist/test/runner/shared-process.js`);
    const text = `module.exports = require(${runner}).load(${JSON.stringify(files)});\n`;
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text);
    return path;
  });
}
