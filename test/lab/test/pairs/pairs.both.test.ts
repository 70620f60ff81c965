/**
 * Tests `simulate()` on pairs of programs, each consisting of a buggy program and its corrected
 * version. The bug must be found within 50 seeds and for the expected reason, and the corrected
 * program must pass.
 */
import { openCache } from '../../../../src/features/cache/index.ts';
import { openQueue } from '../../../../src/features/queue/index.ts';
import { openStore } from '../../../../src/index.ts';
import { simulate } from '../../../../src/lab/test/index.ts';
import { sized, test, times } from '../../../support/soak.ts';
import { judge, pairs } from './catalogue.ts';

const balsa = { simulate, openStore, openQueue, openCache };

for (const pair of pairs) {
  test.serial(`the bug is found within 50 seeds (${pair.name}) @slow`, async (t) => {
    const { failure = 'No seed failed.', report } = await judge(balsa, pair, 'wrong', {
      seeds: 50,
    });

    t.regex(failure, pair.symptom, report);
  });

  sized(`the corrected program passes (${pair.name}) @slow`, async (t) => {
    const seeds = times(3, 100);

    t.deepEqual(await judge(balsa, pair, 'correct', { seeds }), { seeds });
  });
}
