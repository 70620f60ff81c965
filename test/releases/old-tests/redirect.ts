/**
 * Redirects the imports of an old release's compiled tests to the current package, and finds the
 * tests that need only its public API.
 */

import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { entryFiles } from '../../../build/reference/types/library.ts';
import { filesIn, link, manifest, root } from '../../package/project.ts';
import { copyFixture } from './copy-fixture.ts';
import * as standIns from './fixtures/stand-ins.ts';

/** Internal test utilities that never access a store's internals. They keep their old versions. */
const tools = [
  ...['Prng', 'systemClock', 'sleep', 'ScratchDirectory', 'EtcdMembers', 'createOutput'],
  ...['isRaftError', 'packError', 'unpackError', 'errorFor', 'codecs', 'onceStart', 'symmetric'],
  ...['platform', 'platformOf', 'jobErrorOf', 'methodTable', 'traitsOf', 'poolOptions'],
  ...['markedName', 'encode', 'decode', 'lanesOf', 'unfaked', 'commandsMaxOf', 'resultBytesMax'],
  ...['sayOutcome', 'keyOfWord', 'wordOfKey', 'storedOfInput', 'jsonOfStored', 'ageText', 'tell'],
  ...['changeJobs', 'changeFailedJobs', 'mainProcess', 'withVersion', 'refusalEvents'],
  ...['drawBounds', 'withoutBound', 'drawLimits', 'queueLimits', 'recordKeyOf', 'lockDirectory'],
  ...['lockDirectories', 'EmbeddedClient'],
];

/** Matches imports as the compiler emits them, each on one line. */
const imports = /^(import|export) (?:(.+) from )?'([^']+)';$/gm;

interface Uses {
  /** Other files of the tests. */
  readonly files: string[];
  isPublic: boolean;
  isInternal: boolean;
}

const load = (path: string) => import(pathToFileURL(path).href);

/** Modifies the built checkout `older`. Returns the test files that use only the public API. */
export async function redirectTests(older: string): Promise<string[]> {
  const dist = join(older, 'dist');
  // The release knows where its own entry points are. Today's paths may differ.
  const library = await load(join(dist, 'build/reference/types/library.js'));
  const entries = Object.entries<string>(library.entryFiles).map(([entry, file]) => [
    entry,
    join(dist, `${file}.js`),
  ]);
  // By value, because a test may import a public name from any module.
  const entryOf = new Map<unknown, string>();
  for (const [entry, path] of entries) {
    const module = await load(path);
    for (const value of [module, ...Object.values(module)]) {
      if (!entryOf.has(value)) entryOf.set(value, entry);
    }
  }
  const uses = new Map<string, Uses>();
  const files = filesIn(join(dist, 'test')).filter((file) => file.endsWith('.js'));
  for (const path of files.map((file) => join(dist, 'test', file))) {
    uses.set(path, await redirectFile(path, dist, entryOf));
  }
  // Some tests write programs that import an entry by its path.
  for (const [entry, path] of entries) writeFileSync(path, `export * from '${entry}';\n`);
  copyFixture('stand-ins', dist);
  replacePackage(older);
  return files
    .filter((file) => file.endsWith('.test.js') && isOfPublicNames(join(dist, 'test', file), uses))
    .map((file) => file.replace(/js$/, 'ts'));
}

async function redirectFile(path: string, dist: string, entryOf: Map<unknown, string>) {
  let text = readFileSync(path, 'utf8');
  const uses: Uses = { files: [], isPublic: text.includes('lib/src/cli/'), isInternal: false };
  for (const [line, verb, clause, from] of text.matchAll(imports)) {
    const target = join(path, '..', from);
    uses.isPublic ||= from in entryFiles;
    if (!from.startsWith('.') || !existsSync(target) || clause === undefined) continue;
    const [folder] = relative(dist, target).split(/[/\\]/);
    if (folder === 'test') uses.files.push(target);
    if (folder === 'test' || folder === 'examples') continue;
    const module = folder === 'src' ? await load(target) : {};
    const lines = bindingsOf(clause).map(({ name, binding }) => {
      const placeholder = name in standIns ? pathToFileURL(join(dist, 'stand-ins.js')) : undefined;
      const entry = placeholder ?? entryOf.get(name === '*' ? module : module[name]);
      uses.isPublic ||= entry !== undefined;
      uses.isInternal ||= entry === undefined && !tools.includes(name);
      return `${verb} ${binding} from '${entry ?? from}';`;
    });
    text = text.replace(line, () => lines.join(' '));
  }
  writeFileSync(path, text);
  return uses;
}

/** `a, { b as c }` has the names `default` and `b`. */
function bindingsOf(clause: string): { name: string; binding: string }[] {
  const [whole, named = []] = clause.split(/[{}]/).map((list) => list.match(/[^\s,][^,]*/g) ?? []);
  return [
    ...whole.map((binding) => ({ name: binding.startsWith('*') ? '*' : 'default', binding })),
    ...named.map((binding) => ({ name: binding.split(' ')[0], binding: `{ ${binding} }` })),
  ];
}

function isOfPublicNames(path: string, uses: ReadonlyMap<string, Uses>): boolean {
  const reached = new Set([uses.get(path)]);
  for (const { files } of reached) for (const file of files) reached.add(uses.get(file));
  const all = [...reached];
  return all.some(({ isPublic }) => isPublic) && !all.some(({ isInternal }) => isInternal);
}

/** Within a package, its own name leads to the `exports` of its manifest. */
function replacePackage(older: string): void {
  for (const name of ['lib', 'package.json']) {
    rmSync(join(older, name), { recursive: true });
    cpSync(join(root, name), join(older, name), { recursive: true });
  }
  for (const name of Object.keys(manifest.dependencies)) {
    rmSync(join(older, 'node_modules', name), { recursive: true, force: true });
    link(older, name);
  }
}
