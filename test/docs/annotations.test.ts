/** Users copy their type annotations from the examples, so those must use the complete types. */
import test from 'ava';
import { readSources } from '../tidy/source.js';

const basicImport = /import [^;]*\b(?:Store|Transaction|Atomic)\b[^;]* from 'balsa'/;

test('no guide or example annotates with Store, Transaction or Atomic', (t) => {
  const shown = readSources(new URL('../../../', import.meta.url), /\.(?:md|ts)$/).filter(
    ({ path }) => /^(?:docs\/|examples\/|README)/.test(path),
  );

  const misleading = shown.filter(({ text }) => basicImport.test(text));

  t.true(
    shown.some(({ path, text }) => path.startsWith('docs/guide/') && /: BalsaStore/.test(text)),
  );
  t.deepEqual(
    misleading.map(({ path }) => path),
    [],
    'use BalsaStore, BalsaTransaction or BalsaAtomic',
  );
});
