/**
 * Tests `balsa check`, which checks recorded histories of operations for linearizability. It exits
 * with 0 if they are linearizable, 1 for a violation, 2 for bad input, and 3 if it cannot decide.
 *
 * A history that is not linearizable is reported as "illegal". `--html` draws a history, together
 * with the faults that are listed in HISTORY.faults. The command also reads the histories of
 * Jepsen, whose own checker is Knossos.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Prng } from '../../../src/base/prng.ts';
import { formatEvent, type HistoryEvent } from '../../../src/lab/check/event.ts';
import { Recorder } from '../../lab/check/recorder.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';
import { balsa, lineWith, pathOf, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

const text = (events: readonly HistoryEvent[]): string =>
  events.map((event) => `${formatEvent(event)}\n`).join('');

const good = text(new Recorder().set([0, 1], 1).get([2, 3], 1).events);
const stale = text(new Recorder().set([0, 1], 1).set([2, 3], 2).get([4, 5], 1).events);

async function withFiles<T>(
  contents: readonly string[],
  use: (files: string[]) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'balsa-check-'));
  try {
    const files = contents.map((_, at) => join(folder, `${at}.jsonl`));
    await Promise.all(files.map((file, at) => writeFile(file, contents[at] ?? '')));
    return await use(files);
  } finally {
    await rm(folder, { recursive: true });
  }
}

const firstWords = (stdout: string): string[] =>
  stdout
    .trimEnd()
    .split('\n')
    .map((line) => line.split(' ')[0] ?? '');

test('linearizable histories give exit code 0', async (t) => {
  await withFiles([good, good], async (files) => {
    const ended = await balsaHere(['check', ...files]);

    t.is(ended.stderr, '');
    t.is(ended.exitCode, 0);
    t.deepEqual(firstWords(ended.stdout), ['linearizable', 'linearizable']);
  });
});

test('a violation gives exit code 1 and names the operation that cannot be linearized', async (t) => {
  const ended = await balsa(['check', '-'], { input: stale });

  t.is(ended.exitCode, 1);
  t.is(ended.stderr, '');
  t.regex(
    ended.stdout,
    /^illegal -: key "x": 'get = 1' by process 2 \(line 5\) cannot be linearized/,
  );
});

test('bad input gives exit code 2 and one error with the line, and other files are still checked', async (t) => {
  await withFiles([good, `${good}nonsense\n`], async ([fine = '', bad = '']) => {
    const ended = await balsaHere(['check', bad, fine]);

    t.is(ended.exitCode, 2);
    t.deepEqual(firstWords(ended.stdout), ['linearizable']);
    t.is(ended.stderr.trimEnd().split('\n').length, 1);
    t.regex(ended.stderr, /^balsa: RAFT_INVALID_HISTORY: Line 5 is not valid JSON/);
  });
  const absent = await balsaHere(['check', '/nowhere/at/all']);
  t.is(absent.exitCode, 2);
  t.regex(absent.stderr, /ENOENT/);
  t.is((await balsaHere(['check'])).exitCode, 2);
});

test('a violation in one file gives exit code 1 even if another file is unreadable', async (t) => {
  await withFiles([stale, 'nonsense'], async (files) => {
    t.is((await balsaHere(['check', ...files])).exitCode, 1);
  });
});

test('an unwritable --html file is reported, and does not hide a violation', async (t) => {
  await withFiles([stale, good], async ([bad = '', fine = '']) => {
    for (const [file, exitCode] of [
      [bad, 1],
      [fine, 2],
    ] as const) {
      const ended = await balsaHere(['check', '--html', '/nowhere/page.html', file]);

      t.is(ended.exitCode, exitCode);
      t.is(firstWords(ended.stdout).length, 1);
      t.regex(ended.stderr, /^balsa: RAFT_INVALID_OPTION: Cannot write the --html output: ENOENT/);
    }
  });
});

test('--html overwrites an earlier HTML page, but never another kind of file such as a history', async (t) => {
  await withFiles([good, good, ''], async ([first = '', second = '', page = '']) => {
    for (const input of [first, second]) {
      const ended = await balsaHere(['check', '--html', first, input]);

      t.is(ended.exitCode, 2);
      t.regex(
        ended.stderr,
        /Cannot write the --html output: .* a different kind of data\. Choose another path/,
      );
      t.is(await readFile(first, 'utf8'), await readFile(second, 'utf8'));
    }
    for (let time = 0; time < 2; time += 1) {
      t.is((await balsaHere(['check', '--html', page, first])).exitCode, 0);
    }
  });
});

soak(
  "a check that exceeds --timeout on several keys reports 'unknown' with exit code 3",
  async (t) => {
    const prng = new Prng(1);
    const events = ['a', 'b'].flatMap((key, at) => {
      const recorder = new Recorder(key).set([0, 1], 2);
      // A random walk over 12 values with 30 concurrent steps. The final read sees a wrong value.
      let value = 2;
      for (let turn = 0; turn < 200; turn++) {
        const next = (value + prng.int(1, 11)) % 12;
        recorder.cas([2 + turn, 32 + turn], value, next);
        value = next;
      }
      recorder.get([1_001, 1_002], (value + 1) % 12);
      return recorder.events.map((event) => ({ ...event, process: event.process + 1_000 * at }));
    });

    const ended = await balsa(['check', '--timeout', '0.5', '-'], { input: text(events) });

    t.is(ended.stderr, '');
    t.is(ended.exitCode, 3);
    t.regex(
      ended.stdout,
      /^unknown -: key "a" \(and 1 other key\): the checker ran out of time after ordering \d+ of 202/,
    );
  },
);

test('an invalid line in the .faults file is reported and skipped, while the other faults are drawn and the check still passes', async (t) => {
  await withFiles([good, ''], async ([file = '', page = '']) => {
    for (const faults of [
      '[{',
      '{"name":"x","at":1,"untill":2}',
      '{"leader":"n1","at":1}',
      'null',
      '{"name":"x","at":1.5}',
      '{"name":"x","at":1,"until":"2"}',
    ]) {
      await writeFile(`${file}.faults`, `\n${faults}\n{"name":"power cut","at":0}\n`);

      const ended = await balsaHere(['check', '--html', page, file]);

      t.regex(ended.stderr, /^balsa: Skipped an invalid line in .*\.faults: Line 2 .*\n$/, faults);
      t.true((await readFile(page, 'utf8')).includes('power cut'));
      t.is(ended.exitCode, 0);
    }
  });
});

test("a history without a successful operation reports 'unknown' with exit code 3", async (t) => {
  const timedOut = text(new Recorder().set([0, 1], 1).ending('info', 'timeout').events);
  const nemesis = '{:process :nemesis, :type :info, :f :start}';

  await withFiles(['', '[]', nemesis, timedOut], async (files) => {
    const ended = await balsaHere(['check', '--initial', '0', ...files]);

    t.is(ended.exitCode, 3);
    t.deepEqual(firstWords(ended.stdout), ['unknown', 'unknown', 'unknown', 'unknown']);
    t.regex(ended.stdout, /^unknown .*: nothing to check: the history is empty/);
    t.regex(ended.stdout, /3.jsonl: nothing to check: no operation succeeded/);
  });
});

test('--initial sets the initial value of every key', async (t) => {
  const reads = '0 :invoke :read [1 nil]\n0 :ok :read [1 0]\n0 :invoke :read [2 nil]\n';

  await withFiles([`${reads}0 :ok :read [2 0]`], async (files) => {
    t.is((await balsaHere(['check', ...files])).exitCode, 1);
    t.is((await balsaHere(['check', '--initial', '0', ...files])).exitCode, 0);
    t.is((await balsaHere(['check', '--initial', '1', ...files])).exitCode, 1);
    t.is((await balsaHere(['check', '--initial', 'zero', ...files])).exitCode, 2);
  });
});

test('if a Jepsen history is illegal only because of reads that returned nil, a hint explains how Knossos treats them', async (t) => {
  const rows = (...reads: string[]): string =>
    ['0 :invoke :write 1\n0 :ok :write 1']
      .concat(reads.map((read) => `0 :invoke :read nil\n0 :ok :read ${read}`))
      .join('\n');
  const ours = text(new Recorder().set([0, 1], 1).get([2, 3], null).events);

  await withFiles([rows('nil'), rows('nil', '2'), rows('2'), ours], async (files) => {
    const ended = await balsaHere(['check', ...files]);

    t.is(ended.exitCode, 1);
    t.deepEqual(firstWords(ended.stdout), ['illegal', 'illegal', 'illegal', 'illegal']);
    t.regex(ended.stderr, /^balsa: .* read that returned nil.* Knossos .*0\.jsonl\)\n$/);
  });
});

for (const [failure, code] of Object.entries({ throw: 3, uncaught: 3, output: 2 })) {
  soak(
    `an internal failure of the command (${failure}) gives exit code ${code}, not 1`,
    async (t) => {
      const env = { FAILURE: failure };
      const ended = await balsa(['check', '-'], { input: good, preload: 'failing-check', env });

      t.regex(ended.stderr, /a planted failure/);
      t.is(ended.exitCode, code);
    },
  );
}

soak(
  'a history that exhausts the heap is reported by name, and does not hide a violation in another file',
  async (t) => {
    const huge = good.replace('{', `{"meta":[${'{},'.repeat(5_000_000)}{}],`);
    const env = { NODE_OPTIONS: '--max-old-space-size=64' };

    await withFiles([good, stale, huge], async ([first, second, last]) => {
      for (const [file, code] of [
        [first, 3],
        [second, 1],
      ] as const) {
        const ended = await balsa(['check', file, last], { env });

        t.regex(ended.stderr, /\nbalsa: .* ran out of memory.* NODE_OPTIONS=.*2\.jsonl\)\n$/);
        t.is(ended.exitCode, code);
      }
    });
  },
);

if (process.platform !== 'win32') {
  soak("a history is read from a shell's process substitution", async (t) => {
    const words = ['-c', '"$0" "$1" check <(echo "$2")', process.execPath, pathOf('main'), good];

    const { stdout } = await promisify(execFile)('bash', words, { timeout: hangMs });

    t.deepEqual(firstWords(stdout), ['linearizable']);
  });

  for (const [signal, code] of [
    ['SIGINT', 130],
    ['SIGKILL', null],
  ] as const) {
    soak(`${signal} stops every process of a check that is waiting for input`, async (t) => {
      await withFiles([good], async (files) => {
        const running = start(['check', ...files, '-']);
        await lineWith(running, 'linearizable');

        running.process.kill(signal);

        // The command counts as ended only once no process holds its output.
        t.like(await running.ended, { exitCode: code, stderr: '' });
      });
    });
  }
}
