/**
 * Tests that the list of mutants is consistent with the source and the documentation. A mutant is a
 * known bug that the mutation tests inject into a copy of the source, and a pitfall is a
 * category of such bugs (see pitfalls.ts). CI divides the mutants into shards, which run as
 * separate jobs.
 */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { readScore } from '../../src/cli/report/mutation-score.ts';
import { editedFiles } from './copy.ts';
import { mutants, shardOf } from './mutants.ts';
import { pageFile, pageOf } from './page.ts';
import { pitfalls } from './pitfalls.ts';

test('there are at least 30 mutants, and their ids are unique', (t) => {
  t.true(mutants.length >= 30);
  t.is(new Set(mutants.map(({ id }) => id)).size, mutants.length);
});

test('the shards together contain every mutant exactly once, and shardOf() rejects an invalid shard', (t) => {
  const ids = mutants.map(({ id }) => id);

  t.deepEqual(['1/3', '2/3', '3/3'].flatMap((shard) => shardOf(ids, shard)).sort(), ids.toSorted());
  for (const shard of ['0/3', '4/3', '1/0', '1', '']) {
    t.throws(() => shardOf(ids, shard), { message: /expected NUMBER\/COUNT/ });
  }
});

test('every pitfall has either a mutant or a stated reason for having none', (t) => {
  const shown = new Set(mutants.map(({ pitfall }) => pitfall));

  for (const [place, { title, absent }] of pitfalls.entries()) {
    t.is(shown.has(place + 1), absent === undefined, title);
  }
  t.true(pitfalls.filter(({ absent }) => absent === undefined).length >= 30);
});

test('every mutant can be applied: the text that each edit replaces occurs exactly once in its file', async (t) => {
  const edited = await Promise.allSettled(mutants.map(editedFiles));

  t.deepEqual(
    edited.flatMap((result) => (result.status === 'rejected' ? String(result.reason) : [])),
    [],
  );
});

test('docs/internals/mutation-tests.md is up to date with the results in mutation-tests.json', (t) => {
  // A formatter may align the tables.
  const unaligned = (page: string): string => page.replaceAll(/([ -])\1+/g, '$1');

  t.is(unaligned(readFileSync(pageFile, 'utf8')), unaligned(pageOf(readScore())));
});
