/**
 * Stops the tests of an old release from comparing message text, which is not part of the API.
 *
 * A string counts as a message if it is a coded error of the CLI, or contains a phrase that today's
 * package has and the release's package did not. Any other string, such as a value or an
 * application's own error, is still compared exactly.
 * `fixtures/ignore-wording.ts` applies this rule to ava's assertions.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { filesIn, root } from '../../package/project.ts';
import { copyFixture } from './copy-fixture.ts';
import { searchedTexts } from './exceptions.ts';
import { replaceTexts } from './upgrade.ts';

/** Changes the built checkout `older`, while it still has its own package. */
export function ignoreWordingIn(older: string): void {
  for (const [file, pairs] of Object.entries(searchedTexts)) {
    replaceTexts(older, `${file}.test`, pairs);
  }
  const old = phrasesOfPackage(older).join('\n');
  const phrases = phrasesOfPackage(root).filter((phrase) => !old.includes(phrase));
  const ava = join(older, 'node_modules/ava/lib');
  copyFixture('ignore-wording', ava);
  // ava has no hook for its assertions, so this edits the temporary copy.
  const source = readFileSync(join(ava, 'test.js'), 'utf8');
  const anchor = 'testMap.set(this, test);';
  if (!source.includes(anchor)) throw new Error(`ava's lib/test.js no longer has '${anchor}'`);
  writeFileSync(
    join(ava, 'test.js'),
    `import { ignoreWording } from './ignore-wording.js';
const newPhrases = ${JSON.stringify(phrases)};
${source.replace(anchor, `${anchor} ignoreWording(this, newPhrases);`)}`,
  );
}

/** Returns the runs of text between the quotes and placeholders of a package's strings. */
function phrasesOfPackage(checkout: string): string[] {
  const lib = join(checkout, 'lib');
  const pieces = filesIn(lib)
    .filter((file) => file.endsWith('.js'))
    .map((file) => readFileSync(join(lib, file), 'utf8').replace(comments, ''))
    .flatMap((code) => code.split(/[`'"{}\n]|\$(?=\{)|\\n/));
  return [...new Set(pieces)].filter((piece) => piece.length > 6 && / [a-z]{2}|[a-z] /.test(piece));
}

const comments = /^\s*(?:\/\*[\s\S]*?\*\/|\/\/.*)/gm;
