/**
 * Tests that the CLI's `--json` output keeps the fields of earlier releases. json-fields.txt lists
 * each command, followed by its fields. A field is a number unless a type follows its name.
 */
import { readFileSync } from 'node:fs';
import { balsaHere } from '../cli/in-process.ts';
import { isInstalled } from '../etcd/installed.ts';
import { needing } from '../support/slow.ts';
import { soak, test } from '../support/soak.ts';

const list = new URL('../../test/releases/json-fields.txt', import.meta.url);
const hasEtcd = isInstalled('etcd') && isInstalled('h2load');

function fieldsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (value === null) return [`${path}:null`];
  if (typeof value === 'number') return [path];
  if (typeof value !== 'object') return [`${path}:${typeof value}`];
  const prefix = path === '' ? '' : `${path}.`;
  return Object.entries(value).flatMap(([name, part]) => fieldsOf(part, prefix + name));
}

type Parsed = ReturnType<typeof JSON.parse>;

/**
 * Checks the meaning of a command's fields. Each function returns pairs of values that must be
 * equal.
 */
const meanings: Readonly<Record<string, (last: Parsed, all: Parsed[]) => unknown[][]>> = {
  'start --seconds': ({ event, lost, undead, acknowledged }, all) => [
    [
      [event, lost, undead],
      ['summary', 0, 0],
    ],
    [acknowledged > all.find((one) => one.event === 'checked').acknowledged, true],
  ],
  'sim --seeds': ({ range, seeds, operations }) => [
    [
      [range, seeds, operations > 0],
      [{ first: 1, last: 2 }, 2, true],
    ],
  ],
  'bench --seconds': ({ config, rssBytes, rssBytesAtStart }) => [
    [
      [config.warmup, config.syncPolicy],
      [0.1, 'always'],
    ],
    [rssBytesAtStart > 0 && rssBytesAtStart <= rssBytes, true],
  ],
  'bench restart': ({ openedMs, servedMs }) => [
    [openedMs[0] > 0 && openedMs[0] <= servedMs[0], true],
  ],
  'bench recovery': ({ cases: [{ steps }] }) => [
    [
      [steps.read.ms > 0, steps.crc.ms > 0, steps.apply.ms > 0],
      [true, true, true],
    ],
  ],
  'bench catch-up': ({ stages, caughtUpMs }) => [
    [stages.before.seconds >= 0.09 && 1_000 * stages.during.seconds >= caughtUpMs - 1, true],
  ],
  'bench sizes': ({ sizes: [one, two] }) => [
    [
      [one.nodes, two.nodes, one.ratioToFirst],
      [1, 2, 1],
    ],
  ],
  'bench snapshot': ({ saving, verified }) => [
    [
      [saving.turns > 0, verified.lost],
      [true, 0],
    ],
  ],
  'bench backup': ({ fileBytes, exportedMs, verified }) => [
    [
      [fileBytes > 100_000, exportedMs.count, verified.lost],
      [true, 1, 0],
    ],
  ],
};

for (const block of readFileSync(list, 'utf8').trim().split(/\n\n/)) {
  const [command = '', ...lines] = block.split('\n');
  const words = command.split(' ').slice(1);
  const register = /replay|reelection/.test(command) ? test.serial : soak;
  const run = command.includes('etcd') ? needing(hasEtcd, register) : register;
  run(`${command} prints every field that json-fields.txt lists for it @slow`, async (t) => {
    const { exitCode, stdout, stderr } = await balsaHere(words);

    const complaints = stderr.replaceAll(/^(?:Measuring \d+ configurations|run \d+ of) .*\n/gm, '');
    t.deepEqual({ exitCode, complaints }, { exitCode: 0, complaints: '' });
    const all = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    const found = new Set(all.flatMap((one) => fieldsOf(one, one.event ?? '')));
    const promised = lines.join(' ').trim().split(/\s+/);
    t.deepEqual(
      promised.filter((field) => !found.has(field)),
      [],
    );
    const pairs = meanings[words.slice(0, 2).join(' ')]?.(all.at(-1), all) ?? [];
    for (const [actual, expected] of pairs) t.deepEqual(actual, expected);
  });
}
