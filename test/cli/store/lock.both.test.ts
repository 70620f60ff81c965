/**
 * Tests `balsa lock`, which runs a command while it holds a lock. The lock must be held for as long
 * as the command or any of its descendants is running.
 */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, lineWith, start } from '../balsa.ts';
import { closedPlace, newPlace } from './stores.ts';

const shell = (script: string): string[] => ['--', 'sh', '-c', script];

/** The child keeps standard output open. So `ended` waits for it, too. */
const stubborn = shell('(trap "" TERM; echo ready; sleep 1000) & wait');

test.serial(
  'lock passes the fencing token, arguments, environment and stdin to the command, and returns its exit code',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const script = shell('echo $BALSA_LOCK_TOKEN "$OWN" "$@"; read line; echo $line; exit 7');
    const words = place.words('lock', 'job', ...script, 'sh', '$HOME  *', '--data-dir');
    const running = start(words, { env: { OWN: 'own' } });

    await lineWith(running, 'own');
    const [held] = await cluster.locks();
    running.process.stdin?.end('typed\n');

    const stdout = `${held?.token} own $HOME  * --data-dir\ntyped\n`;
    t.deepEqual(await running.ended, { exitCode: 7, stdout, stderr: '' });
    t.deepEqual(await cluster.locks(), []);
  },
);

soak(
  'five commands under the same lock run one at a time, even on a closed directory',
  async (t) => {
    const place = await closedPlace(t, async () => {});
    const file = join(dirname(place.dataDir), 'turns');
    const script = shell('for word in a b; do echo $BALSA_LOCK_TOKEN >> "$0"; sleep 0.1; done');

    const ended = await Promise.all(
      Array.from({ length: 5 }, () => balsa(place.words('lock', 'job', ...script, file))),
    );

    for (const one of ended) t.deepEqual(one, { exitCode: 0, stdout: '', stderr: '' });
    const tokens = readFileSync(file, 'utf8').trim().split('\n').map(Number);
    const turns = [...new Set(tokens)].toSorted((a, b) => a - b);
    t.deepEqual([turns.length, tokens], [5, turns.flatMap((token) => [token, token])]);
  },
);

soak('lock forwards each signal and holds the lock until the command exits', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const names = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;
  const script = `for (const name of ${JSON.stringify(names)})
      process.on(name, () => console.log(name));
    process.stdin.resume(); console.log('ready');`;
  const running = start(place.words('lock', 'job', '--', process.execPath, '-e', script));
  await lineWith(running, 'ready');

  for (const name of names) {
    running.process.kill(name);
    await lineWith(running, name);
  }
  t.is((await cluster.locks()).length, 1);
  running.process.kill('SIGALRM');

  const stdout = `ready\n${names.join('\n')}\n`;
  t.deepEqual(await running.ended, { exitCode: 142, stdout, stderr: '' });
});

soak('losing the lock terminates the command and its children', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const running = start(place.words('lock', 'job', '--kill-after-ms', '100', ...stubborn));
  await lineWith(running, 'ready');

  await cluster.breakLock('job');

  const stderr = 'balsa: The lock job was lost. Terminating the command.\n';
  t.deepEqual(await running.ended, { exitCode: 5, stdout: 'ready\n', stderr });
});

soak('killing balsa terminates the command and its children, and frees the lock', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const running = start(place.words('lock', 'job', '--ttl-ms', '600000', ...stubborn));
  await lineWith(running, 'ready');
  const sinceMs = performance.now();

  running.process.kill('SIGKILL');

  await running.ended;
  // If a child survived, `ended` would resolve only when the helper gives up after 110 s.
  t.true(performance.now() - sinceMs < 100_000);
  await using _lock = await cluster.lock('job', { timeoutMs: 60_000 });
});

soak(
  'a waiting balsa lock does not run its command if --wait-ms expires or it is interrupted',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    await using _lock = await cluster.lock('job');
    const waiters = async (): Promise<number | undefined> => (await cluster.locks())[0]?.waiters;

    const late = await balsa(place.words('lock', 'job', '--wait-ms', '50', '--', 'echo', 'ran'));
    await until(async () => (await waiters()) === 0);
    const waiting = start(place.words('lock', 'job', '--', 'echo', 'ran'));
    await until(async () => (await waiters()) === 1);
    waiting.process.kill('SIGINT');

    t.like(late, { exitCode: 4, stdout: '' });
    t.deepEqual(await waiting.ended, { exitCode: 130, stdout: '', stderr: '' });
    await until(async () => (await waiters()) === 0);
  },
);

soak(
  'a command that cannot start gives exit code 126 or 127, as in a shell, and frees the lock',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const file = join(dirname(place.dataDir), 'text');
    writeFileSync(file, '');

    t.like(await balsa(place.words('lock', 'job', '--', 'echo a')), { exitCode: 127 });
    t.like(await balsa(place.words('lock', 'job', '--', file)), { exitCode: 126 });
    t.deepEqual(await cluster.locks(), []);
  },
);

soak(
  'a command keeps its lock while the application starts and stops on the same directory',
  async (t) => {
    const place = await closedPlace(t, async () => {});
    const running = start(place.words('lock', 'job', ...shell('echo $BALSA_LOCK_TOKEN; cat')));
    const token = Number(await lineWith(running, ''));

    for (const _start of [1, 2]) {
      await using cluster = await place.open();
      t.deepEqual(await cluster.locks(), [{ name: 'job', token, waiters: 0 }]);
    }
    running.process.stdin?.end();

    t.like(await running.ended, { exitCode: 0, stderr: '' });
  },
);

/** Each script starts its argument as a child that balsa can detect in only one way. */
const escapes = {
  'in the background': 'env -i sh -c "$0" 19>&-',
  'in another group': 'env -i timeout 100 sh -c "$0" 19>&-',
  'in another session': 'setsid sh -c "$0" 19>&-',
  'in another session, without the environment': 'env -i setsid sh -c "$0"',
};

for (const [where, words] of Object.entries(escapes)) {
  const register = where === 'in the background' ? test.serial : soak;
  register(`the lock is held until a child that runs ${where} has exited @slow`, async (t) => {
    const place = newPlace(t, { threads: 0 });
    await using cluster = await place.open();
    const file = join(dirname(place.dataDir), 'work');
    const child = `echo ready; sleep 0.5; echo done > '${file}'`;
    const command = place.words('lock', 'job', '--', 'bash', '-c', `${words} &`, child);
    // bash warns of a locale that is not installed.
    const running = start(command, { env: { LC_ALL: 'C' } });
    await lineWith(running, 'ready');

    await using _next = await cluster.lock('job');

    t.is(readFileSync(file, 'utf8'), 'done\n');
    t.like(await running.ended, { exitCode: 0, stderr: '' });
  });
}

soak(
  'the lock is held while a child cleans up after a signal that terminated its shell',
  async (t) => {
    const place = newPlace(t, { threads: 0 });
    await using cluster = await place.open();
    const file = join(dirname(place.dataDir), 'work');
    const child = `trap 'sleep 0.5; echo done > "${file}"; exit' TERM
    echo ready; while :; do sleep 0.1; done`;
    const running = start(place.words('lock', 'job', ...shell('sh -c "$0"; echo'), child));
    await lineWith(running, 'ready');

    running.process.kill('SIGTERM');
    await using _next = await cluster.lock('job');

    t.is(readFileSync(file, 'utf8'), 'done\n');
    t.like(await running.ended, { exitCode: 143 });
  },
);

soak(
  'a child that left the session is terminated when the lock is lost or balsa exits',
  async (t) => {
    const place = newPlace(t, { threads: 0 });
    await using cluster = await place.open();
    const child = 'while kill -0 $0; do :; done; echo ready; sleep 60; echo survived';
    const words = place.words('lock', 'job', ...shell('setsid sh -c "$0" $$ &'), child);

    for (const [signal, exitCode] of [
      [undefined, 5],
      ['SIGTERM', 143],
      ['SIGKILL', null],
    ] as const) {
      const running = start(words);
      await lineWith(running, 'ready');
      await (signal ? running.process.kill(signal) : cluster.breakLock('job'));

      t.like(await running.ended, { exitCode, stdout: 'ready\n' });
    }
  },
);

soak('--no-wait-children leaves a daemon running', async (t) => {
  const place = await closedPlace(t, async () => {}, { threads: 0 });
  const daemon = shell('sleep 100 >&- 2>&- & echo $!');

  const { stdout } = await balsa(place.words('lock', 'job', '--no-wait-children', ...daemon));

  t.regex(stdout, /^\d+\n$/);
  t.true(process.kill(Number.parseInt(stdout, 10)));
});

soak(
  'after Ctrl-Z and SIGCONT, the command continues only if it still holds the lock',
  async (t) => {
    const place = newPlace(t, { threads: 0 });
    await using cluster = await place.open();
    const script = shell('trap "" TERM; echo ready; read line; echo $line');

    for (const [exitCode, stdout] of [
      [0, 'ready\nwork\n'],
      [5, 'ready\n'],
    ]) {
      const running = start(place.words('lock', 'job', '--kill-after-ms', '300', ...script));
      await lineWith(running, 'ready');
      running.process.kill('SIGTSTP');
      await until(() => readFileSync(`/proc/${running.process.pid}/stat`, 'utf8').includes(') T '));
      await once(running.process.stdin.end('work\n'), 'finish');
      if (exitCode === 5) await cluster.breakLock('job');
      running.process.kill('SIGCONT');

      t.like(await running.ended, { exitCode, stdout });
    }
  },
);
