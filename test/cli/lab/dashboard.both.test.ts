/** Tests how `balsa dashboard` starts its web server, opens a browser, and rejects bad options. */
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { ask } from '../../lab/live/request.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, lineWith, start } from '../balsa.ts';

for (const words of [
  ['dashboard', '--nodes', '1'],
  ['start', '--open'],
]) {
  test.serial(`balsa ${words.join(' ')} serves the page until Ctrl-C`, async (t) => {
    // The empty PATH ensures that no browser is started.
    const running = start(words, { env: { PATH: '' } });

    const [, url = ''] = /(http:\S+)/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
    const { status, text } = await ask(url);
    running.process.kill('SIGINT');
    const { exitCode, stderr } = await running.ended;

    t.is(status, 200);
    t.true(text.includes('"isLive":true'));
    t.is(exitCode, 130);
    t.is(stderr, '');
    await t.throwsAsync(ask(url), { code: 'ECONNREFUSED' });
  });
}

// Windows has neither file modes nor an opener that a shell script could replace.
for (const hasSnaps of process.platform === 'win32' ? [] : [false, true]) {
  const place = hasSnaps ? 'home' : 'temporary';
  test.serial(
    `--open passes the URL to the browser through a private file in the ${place} directory @slow`,
    async (t) => {
      const root = await mkdtemp(join(tmpdir(), 'balsa-open-'));
      t.teardown(() => rm(root, { recursive: true }));
      const [HOME, TMPDIR, record] = ['home', 'temporary', 'record'].map((name) =>
        join(root, name),
      );
      await mkdir(join(HOME, hasSnaps ? 'snap' : ''), { recursive: true });
      await mkdir(TMPDIR);
      for (const opener of ['xdg-open', 'open']) {
        await writeFile(join(root, opener), `#!/bin/sh\necho "$@" > '${record}'\n`, {
          mode: 0o755,
        });
      }
      const words = ['dashboard', '--nodes', '1', '--open'];
      const running = start(words, { env: { PATH: root, HOME, TMPDIR } });
      t.teardown(() => running.process.kill('SIGKILL'));

      const [, url = ''] = /(http:\S+)/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
      const recorded = () => readFile(record, 'utf8').catch(() => '');
      await until(async () => (await recorded()).endsWith('\n'));
      const file = (await recorded()).trim();

      t.is(dirname(dirname(file)), join(root, place));
      t.true((await readFile(file, 'utf8')).includes(`content="0;url=${url}"`));
      for (const path of [file, dirname(file)]) t.is((await stat(path)).mode & 0o077, 0);
      running.process.kill('SIGINT');
      await running.ended;
      await t.throwsAsync(stat(dirname(file)), { code: 'ENOENT' });
    },
  );
}

test.serial('balsa dashboard rejects --data-dir :memory: @slow', async (t) => {
  const { exitCode, stderr } = await balsa(['dashboard', '--data-dir', ':memory:']);

  t.is(exitCode, 2);
  t.regex(stderr, /':memory:' cannot be used here/);
});

soak('balsa dashboard exits with code 2 if --port is out of range', async (t) => {
  const { exitCode, stderr } = await balsa(['dashboard', '--port', '70000']);

  t.is(exitCode, 2);
  t.is(
    stderr,
    "balsa: RAFT_INVALID_OPTION: --port is '70000'; expected an integer from 0 to 65,535\n",
  );
});

soak('if the port is in use, the command fails and leaves no data directory behind', async (t) => {
  const parent = await mkdtemp(join(tmpdir(), 'balsa-port-'));
  t.teardown(() => rm(parent, { recursive: true }));
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const port = `${(server.address() as AddressInfo).port}`;

  const ended = await balsa(['dashboard', '--port', port, '--data-dir', join(parent, 'data')]);

  t.is(ended.exitCode, 2);
  t.regex(ended.stderr, /port/);
  t.deepEqual(await readdir(parent), []);
});
