/**
 * Tests sessions in a real Fastify application that runs in two processes, without express-session
 * installed.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { addPackages, link, root, run, unpacked } from '../../package/project.ts';

/** A request with `?hold` notifies the test after reading its session, and waits for a reply. */
const app = `
  import { once } from 'node:events';
  import cookie from '@fastify/cookie';
  import session from '@fastify/session';
  import { openStore } from 'balsa';
  import { FastifySessionStore } from 'balsa/fastify-session';
  import Fastify from 'fastify';

  declare module 'fastify' {
    interface Session { user?: string | undefined; [name: \`tag\${string}\`]: boolean }
  }
  const store = new FastifySessionStore(openStore('data', { shared: true, size: 1, retry: true }));
  const app = Fastify();
  await app.register(cookie);
  const options = { secure: false, maxAge: 3_600_000 };
  await app.register(session, { store, secret: 's'.repeat(32), cookie: options });
  app.get<{ Params: { action: string } }>('/:action', async (request) => {
    const { action } = request.params;
    if (request.url.endsWith('?hold')) {
      process.send?.('held');
      await once(process, 'message');
    }
    if (action === 'login' || action === 'regenerate') await request.session.regenerate();
    if (action === 'login') request.session.user = 'ann';
    if (action === 'forget') request.session.user = undefined;
    if (action === 'destroy') await request.session.destroy();
    if (action === 'clear') await store.clear();
    if (action.startsWith('tag')) request.session[action as 'tag'] = true;
    return JSON.stringify(request.session);
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  process.send?.(url);
`;

/** Checks that the express-session adapter also satisfies Fastify's store type. */
const withExpress = `
  import session from '@fastify/session';
  import { openStore } from 'balsa';
  import { SessionStore } from 'balsa/express-session';
  import Fastify from 'fastify';
  Fastify().register(session, { secret: 's', store: new SessionStore(openStore()) });
`;

interface Server {
  readonly child: ChildProcess;
  readonly url: string;
}

async function start(t: ExecutionContext, cwd: string): Promise<Server> {
  const child = fork('app.js', { cwd, execArgv: [] });
  t.teardown(() => child.kill('SIGKILL'));
  const [url] = await Promise.race([once(child, 'message'), once(child, 'exit')]);
  if (typeof url !== 'string') throw new Error(`the server has ended with ${url}`);
  return { child, url };
}

async function ask({ url }: Server, path: string, cookie = '') {
  const response = await fetch(`${url}/${path}`, { headers: { cookie } });
  if (!response.ok) throw new Error(await response.text());
  const [given] = response.headers.getSetCookie();
  return { session: await response.json(), cookie: given?.split(';')[0] };
}

test.serial(
  'two Fastify processes lose no session changes, and a slow request never undoes a logout',
  async (t) => {
    t.timeout(300_000);
    const cwd = await unpacked(t, { 'app.ts': app, 'express.ts': withExpress });
    await addPackages(cwd, 'frameworks');
    link(cwd, '@types');
    const flags = '--strict --target es2022 --types node --module nodenext';
    const compiler = join(root, 'node_modules/typescript/bin/tsc');
    for (const file of ['app.ts', 'express.ts']) {
      await run(cwd, process.execPath, compiler, ...flags.split(' '), file);
    }
    const [host, guest] = [await start(t, cwd), await start(t, cwd)];

    for (const logout of ['destroy', 'regenerate', 'forget', 'clear']) {
      for (const slow of ['read', 'tag']) {
        const { cookie } = await ask(host, 'login');
        const responded = ask(guest, `${slow}?hold`, cookie);
        await once(guest.child, 'message');
        const after = await ask(host, logout, cookie);
        guest.child.send('continue');

        t.is((await responded).session.user, 'ann');
        for (const one of [cookie, after.cookie]) {
          t.is((await ask(host, 'read', one)).session.user, undefined, `${logout}, ${slow}`);
        }
      }
    }

    const { cookie } = await ask(guest, 'login');
    const tags = Array.from({ length: 40 }, (_, at) => `tag${at}`);
    await Promise.all(tags.map((tag, at) => ask(at % 2 ? host : guest, tag, cookie)));
    host.child.kill('SIGKILL');

    const { session } = await ask(guest, 'read', cookie);
    const names = ['__fastifySessionMetadata', 'cookie', 'user', ...tags];
    t.deepEqual(Object.keys(session).sort(), names.sort());
  },
);
