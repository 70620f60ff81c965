/** Tests that the examples run from an installed package. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { run, unpacked } from './project.ts';

/** The last line that each example prints. It is empty for modules that other examples import. */
const lastLines: Readonly<Record<string, string>> = {
  'bring-your-own-actor': 'counter is down (reason: normal).',
  'bring-your-own-state-machine': 'All nodes have the same queue.',
  embed: 'After the session expired, reading it returns: undefined',
  'job-queue-machine': '',
  'order-book': '',
  orders: '',
  seats: '',
  'sell-seats': 'ann: seat/1',
};

test('each example runs from the installed package with only Node.js, and prints the expected last line', async (t) => {
  const cwd = await unpacked(t);
  const folder = join(cwd, 'node_modules/balsa/examples');
  const examples = readdirSync(folder).filter((name) => name.endsWith('.ts'));

  const found: Record<string, string | undefined> = {};
  for (const name of examples.map((file) => file.slice(0, -3))) {
    const { stdout } = await run(cwd, process.execPath, join(folder, `${name}.js`), 'ann');
    found[name] = stdout.trimEnd().split('\n').at(-1);
  }

  t.deepEqual(found, lastLines);
});

test('the Raft over TCP example runs from the installed package, and transfers a snapshot', async (t) => {
  const cwd = await unpacked(t);
  const demo = 'node_modules/balsa/examples/raft-over-tcp/demo.js';

  const { stdout } = await run(cwd, process.execPath, demo);

  t.regex(stdout, /installed a snapshot/);
  t.regex(stdout, /read the last value written: KEY-249\n.*All 250 keys survived the restart\.\n/s);
});
