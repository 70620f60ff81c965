import test from 'ava';
import { lazy } from '../support/lazy.js';
import { compareSurface, differenceOf } from './surface.js';

const compared = lazy(compareSurface);

test('every public name of every release is still there @slow', async (t) => {
  const { gone } = await compared();

  t.deepEqual(gone, [], 'Programs use these names. Keep them, and mark them as @deprecated.');
});

test('every public name is listed in surface.txt @slow', async (t) => {
  const { unlisted } = await compared();

  t.deepEqual(unlisted, [], 'If these names are meant to be public for good: npm run surface');
});

test('adding new names keeps those that are gone in the list', (t) => {
  const difference = differenceOf(['c', 'gone'], ['new', 'c', 'new']);

  t.deepEqual(difference, { gone: ['gone'], unlisted: ['new'], merged: ['c', 'gone', 'new'] });
});
