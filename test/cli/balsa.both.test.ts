/** Tests `lineWith()`, the helper in balsa.ts that waits for a line of a child process's output. */
import { soak, test } from '../support/soak.ts';
import { lineWith, start } from './balsa.ts';

test('an output line is found among others that arrived in the same chunk', async (t) => {
  t.is(await lineWith(start(['--help']), 'Options:'), 'Options:');
});

soak('waiting for an output line that never arrives fails instead of hanging', async (t) => {
  await t.throwsAsync(lineWith(start(['--help']), 'no such line'), { message: /no such line/ });
});
