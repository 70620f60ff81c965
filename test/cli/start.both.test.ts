/** Tests `balsa start`, the demo that injects faults into a cluster and verifies its writes. */
import { soak, test } from '../support/soak.ts';
import { forgetFirstKeys } from './fixtures/forgetful.ts';
import { balsaHere } from './in-process.ts';

test.serial('balsa start prints every step of its demo and ends with a summary', async (t) => {
  const ended = await balsaHere(['start', '--seconds', '0.2', '--seed', '7']);
  t.is(ended.stderr, '');
  t.is(ended.exitCode, 0);

  const lines = ended.stdout.trimEnd().split('\n');
  const told = (verb: string): string[] => lines.filter((line) => line.startsWith(`   ${verb} `));
  const numberIn = (text: string | undefined): number => {
    return Number(/[\d,]+/.exec(text ?? '')?.[0].replaceAll(',', ''));
  };

  t.regex(lines[0] ?? '', /^3 nodes .* seed 7\)$/);
  const chapters = lines.filter((line) => /^\d {2}\S/.test(line)).map((line) => Number(line[0]));
  t.deepEqual(chapters, [1, 2, 3, 4, 5, 6, 7]);
  t.is(told('elected').length, 3);
  t.is(told('resumed').length, 2);
  for (const verb of ['killed', 'restarted', 'isolated', 'healed', 'converged'])
    t.is(told(verb).length, 1);
  t.regex(ended.stdout, /failed with RAFT_TIMEOUT/);
  const [read = ''] = told('read');
  t.regex(read, / acknowledged writes +all present$/);
  t.true(numberIn(told('measured')[0]) > 0);
  const sum = lines.at(-1) ?? '';
  t.true(numberIn(sum) > numberIn(read));
  t.true(Number(/(\d+) elections/.exec(sum)?.[1]) >= 3);
});

soak('balsa without a command runs the demo, in plain text if there is no terminal', async (t) => {
  const ended = await balsaHere(['--seconds', '0.1', '--nodes', '5']);

  t.is(ended.stderr, '');
  t.is(ended.exitCode, 0);
  t.false(ended.stdout.includes('\u001b'));
  t.regex(ended.stdout, /^5 nodes in one process/);
  t.regex(ended.stdout, /killed {5}the thread of n\d/);
  t.regex(ended.stdout, /failed with RAFT_TIMEOUT \(outcome: (rejected|unknown)\)/);
  t.regex(ended.stdout, /[\d,]+ committed writes per second/);
  t.regex(
    ended.stdout,
    /\nNo writes were lost: [\d,]+ acknowledged writes, \d+ elections, [\d.]+ s\.\n$/,
  );
  t.deepEqual(
    ended.stdout.split('\n').filter((line) => line.length > 100),
    [],
  );
});

soak(
  'if an acknowledged write is lost, the demo prints FAILED and exits with code 1',
  async (t) => {
    const args = ['start', '--seconds', '0.1'];
    forgetFirstKeys(t);
    const ended = await balsaHere(args);

    t.is(ended.exitCode, 1);
    t.regex(ended.stdout, /\nFAILED \([1-9][\d,]* acknowledged writes? lost/);
  },
);
