/** Tests that no command blocks on a FIFO in place of a file, whose other end might never open. */

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { directoryOf } from '../support/directory.ts';
import { balsa } from './balsa.ts';

const onUnix = process.platform === 'win32' ? test.serial.skip : test.serial;

for (const [fifo, args] of [
  ['history', ['check', 'history']],
  ['script.chi', ['run', 'script.chi']],
  ['nodes.yml', ['run', 'script.chi', '--config-file', 'nodes.yml']],
  ['inputs/n1.1.tape', ['sim', 'playback', 'inputs']],
  ['backup', ['snapshot', 'import', 'backup', '--data-dir', 'new']],
  ['data/n1/identity.json', ['snapshot', 'export', 'backup', '--data-dir', 'data']],
  ['data/n1/identity.json', ['log', 'rebuild', 'data/n2', 'data/n1']],
  ['data/n1/0000000001.wal', ['log', 'verify', 'data/n1']],
  ['data/n1/0000000001.wal', ['log', 'inspect', 'data/n1']],
  ['page', ['check', 'empty.jsonl', '--html', 'page']],
  ['page', ['chaos', '--html', 'page']],
] as const) {
  onUnix(`balsa ${args.join(' ')} exits instead of hanging when ${fifo} is a FIFO`, async (t) => {
    const cwd = directoryOf(t);
    writeFileSync(join(cwd, 'script.chi'), 'start -n a\n');
    writeFileSync(join(cwd, 'empty.jsonl'), '');
    const path = join(cwd, fifo);
    mkdirSync(dirname(path), { recursive: true });
    execFileSync('sh', ['-c', 'rm -f "$1" && mkfifo "$1"', 'sh', path]);

    const { exitCode, stdout, stderr } = await balsa([...args], { cwd });

    t.true(Number(exitCode) > 0, stderr);
    t.regex(stdout + stderr, /not a (?:regular )?file|Cannot (?:read|write)|cannot be read/);
    t.notRegex(stderr, /\n +at /, 'no stack');
  });
}
