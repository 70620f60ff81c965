/**
 * Tests `balsa bench queue`. The tests are slow, because each queue worker is a separate process.
 * The benchmark compares balsa's job queue with BullMQ.
 */
import { readdirSync } from 'node:fs';
import test from 'ava';
import { queue } from '../../../benchmarks/queue.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsa } from '../balsa.ts';
import { checkFigures } from './figures.ts';

test.serial(
  'without BullMQ, bench queue reports all of its own figures and marks BullMQ as not installed',
  async (t) => {
    const env = { PATH: directoryOf(t), TMPDIR: directoryOf(t) };

    const ended = await balsa(['bench', 'queue', ...queue.tiny.split(' '), '--json'], { env });

    checkFigures(t, queue, ended);
    const report = JSON.parse(ended.stdout);
    t.true(report.ratios.every(({ figure }: { figure: number }) => figure > 0));
    t.deepEqual(
      queue.table([report]).rows.map(([what, , reference, its, ratio]) => {
        return [what, reference, ratio ? '' : its].filter(Boolean).join(' / ');
      }),
      [
        'jobs a second, 4 × 2 / BullMQ / not installed',
        'commits for a job, 4 × 2',
        'jobs a second, 4 × 16 / BullMQ / not installed',
        'commits for a job, 4 × 16',
        'from add to the handler, p50 / BullMQ / not installed',
        'from add to the handler, p99 / BullMQ / not installed',
        'jobs a second, 4 × 16, with results / plain jobs',
        'jobs a second, 4 × 16, in 100 groups / plain jobs',
        'jobs a second, 4 × 16, under limits that are not reached / plain jobs',
        'jobs a second, 4 × 16, 300 waiting / 100 waiting',
        'counts(), 300 waiting / 100 waiting',
        'jobs a second, 4 × 16, 300 delayed / 100 waiting',
        'counts(), 300 delayed / 100 waiting',
        'jobs a second, 4 × 16, 300 in a busy group / 100 waiting',
        'counts(), 300 in a busy group / 100 waiting',
      ],
    );
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);

for (const [part, expected] of Object.entries({
  bullmq: /^(?:(?:jobs a second|commits for a job), 4 × \d+\n){4}(?:from add .*\n){2}$/,
  backlog:
    /^.* with results\n.* in 100 groups\n.* not reached\n(?:.*, 300 (?:waiting|delayed|in a busy group)\n){6}$/,
})) {
  test.serial(
    `bench queue --only ${part} reports only the rows of that part, with a single node`,
    async (t) => {
      const words = [...queue.tiny.split(' '), '--only', part, '--nodes', '1', '--json'];

      const ended = await balsa(['bench', 'queue', ...words]);

      checkFigures(t, queue, ended);
      const { rows } = queue.table([JSON.parse(ended.stdout)]);
      t.regex(rows.map(([what]) => `${what}\n`).join(''), expected);
    },
  );
}
