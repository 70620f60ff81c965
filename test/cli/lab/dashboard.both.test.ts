import { once } from 'node:events';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ask } from '../../lab/live/request.js';
import { soak, test } from '../../support/soak.js';
import { balsa, lineWith, start } from '../balsa.js';

for (const words of [
  ['dashboard', '--nodes', '1'],
  ['start', '--open'],
]) {
  test.serial(`balsa ${words.join(' ')} serves the page until Ctrl-C`, async (t) => {
    // No program is found here, so no browser either.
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

soak('balsa dashboard exits with code 2 if its port cannot be used', async (t) => {
  const { exitCode, stderr } = await balsa(['dashboard', '--port', '70000']);

  t.is(exitCode, 2);
  t.is(
    stderr,
    "balsa: RAFT_INVALID_OPTION: --port is '70000'; expected an integer from 0 to 65,535\n",
  );
});

soak('a port that is in use leaves no data directory behind', async (t) => {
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
