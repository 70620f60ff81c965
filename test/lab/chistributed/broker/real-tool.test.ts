/**
 * Tests the `balsa-node` executable under the original chistributed, a teaching tool written in
 * Python. The test is skipped unless CHISTRIBUTED_SRC points to the tool's source code:
 *
 *     CHISTRIBUTED_SRC=/path/to/chistributed npx ava test/lab/chistributed/broker/real-tool.test.ts
 *
 * The tool needs the Python packages pyzmq, tornado and colorama. Set CHISTRIBUTED_PYTHON if your
 * Python executable is not `python3`.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify, stripVTControlCharacters } from 'node:util';
import test from 'ava';
import { hangMs } from '../../../support/hang.ts';

const source = process.env['CHISTRIBUTED_SRC'];
const python = process.env['CHISTRIBUTED_PYTHON'] ?? 'python3';

const driver = fileURLToPath(
  new URL('../../../../test/lab/chistributed/broker/fixtures/drive.py', import.meta.url),
);
const executable = fileURLToPath(new URL('../../../../lib/src/cli/balsa-node.js', import.meta.url));

const title = 'the original chistributed can start, query, isolate and restart balsa nodes @slow';

if (source === undefined) {
  test.skip(`${title} (skipped: CHISTRIBUTED_SRC is not set)`, () => {});
} else {
  test.serial(title, async (t) => {
    t.timeout(hangMs);
    const env = { ...process.env, PYTHONPATH: join(source, 'src') };
    const run = promisify(execFile);
    const needed = 'import zmq, tornado, colorama';
    await t.notThrowsAsync(
      run(python, ['-c', needed], { env }),
      `the Python packages of the tool are missing: ${needed}`,
    );

    const words = ['-W', 'ignore', driver, process.execPath, executable];
    const { stdout } = await run(python, words, { env, timeout: hangMs });

    const noQuorum = 'request timed out: no quorum or no leader';
    const expected = [
      ...['# node-1 runs', '# node-2 runs', '# node-3 runs'],
      ...['SET id=1 OK: A = 1', 'GET id=2 OK: A = 1'],
      `ERROR: GET id=3 failed \\(k=foobar\\): No such key: foobar`,
      `ERROR: GET id=4 failed \\(k=A\\): ${noQuorum}`,
      ...['SET id=5 OK: A = 2', 'GET id=6 OK: A = 2'],
      `ERROR: SET id=7 failed \\(A=3\\): ${noQuorum}`,
      ...['# node-3 runs', 'GET id=8 OK: A = 2', '# ended with 0 0 0'],
    ];
    const lines = stripVTControlCharacters(stdout).trimEnd().split('\n');
    for (const [at, line] of expected.entries()) t.regex(lines[at] ?? '', new RegExp(`^${line}$`));
    t.is(lines.length, expected.length);
  });
}
