/**
 * Tests that the public names of the package are exactly those listed in `surface.txt`. That file
 * lists every export, method, option, CLI command and flag, so that none is added or removed by
 * accident.
 */
import test from 'ava';
import { lazy } from '../support/lazy.ts';
import { compareSurface, differenceOf } from './surface.ts';

const compared = lazy(compareSurface);

test('every name in surface.txt is still public @slow', async (t) => {
  const { gone } = await compared();

  t.deepEqual(
    gone,
    [],
    'Programs may use these names. To remove one, give its upgrade step in the changelog, and delete its lines from surface.txt.',
  );
});

test('every public name is listed in surface.txt @slow', async (t) => {
  const { unlisted } = await compared();

  t.deepEqual(unlisted, [], 'If these names are meant to be public for good: npm run surface');
});

test('updating surface.txt adds new names, and never drops a name that is no longer public', (t) => {
  const difference = differenceOf(['c', 'gone'], ['new', 'c', 'new']);

  t.deepEqual(difference, { gone: ['gone'], unlisted: ['new'], merged: ['c', 'gone', 'new'] });
});
