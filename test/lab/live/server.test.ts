/**
 * Tests the dashboard's HTTP server, mainly its access control. Its URL contains a secret token,
 * and the page sends commands by posting them to `/order`.
 */
import test, { type ExecutionContext } from 'ava';
import type { Viewer } from '../../../src/lab/live/broadcaster.ts';
import { RequestGuard } from '../../../src/lab/live/request-guard.ts';
import { PageServer, type ServerParts } from '../../../src/lab/live/server.ts';
import { until } from '../../support/until.ts';
import { type Asked, ask, begin, pathOf } from './request.ts';

const html =
  '<style>p {}</style><p>page</p><script type="application/json">{}</script><script>1</script>';

/** Starts a server without a cluster, and collects the commands that it receives. */
async function serve(t: ExecutionContext, parts: Partial<ServerParts> = {}) {
  const orders: unknown[] = [];
  const server = await PageServer.open({
    port: 0,
    html,
    show: () => ({ [Symbol.dispose]: () => {} }),
    carryOut: async (order) => {
      orders.push(order);
      return { isDone: true, text: 'done' };
    },
    ...parts,
  });
  t.teardown(() => server[Symbol.asyncDispose]());
  return { server, orders, url: server.url, order: pathOf(server.url, '/order') };
}

test('a request with the token can load the page and send a command', async (t) => {
  const { url, order, orders } = await serve(t);

  const page = await ask(url);
  const response = await ask(order, { method: 'POST', body: '{"order":"check"}' });

  t.like(page, { status: 200, text: html });
  t.like(response, { status: 200, text: '{"isDone":true,"text":"done"}' });
  t.deepEqual(orders, [{ order: 'check' }]);
});

test('a command with a missing or wrong token, a foreign Host or a foreign Origin is rejected with 403', async (t) => {
  const { order, orders } = await serve(t);
  const { host } = order;
  const [noToken, wrongToken] = [new URL(order), new URL(order)];
  noToken.search = '';
  wrongToken.searchParams.set('token', `${order.searchParams.get('token')}x`);
  const attempts: readonly (readonly [URL, Asked['headers']])[] = [
    [noToken, {}],
    [wrongToken, {}],
    [order, { host: 'evil.example' }],
    [order, { host: `evil.example:${order.port}` }],
    [order, { host, origin: 'https://evil.example' }],
    [order, { host, origin: 'null' }],
    [order, { host, 'sec-fetch-site': 'cross-site' }],
  ];

  for (const [url, headers = {}] of attempts) {
    const { status, text } = await ask(url, { method: 'POST', headers, body: '{"order":"check"}' });
    t.is(status, 403, JSON.stringify(headers));
    t.regex(text, /^Forbidden: /);
  }

  t.deepEqual(orders, []);
});

test('same-origin commands are accepted under both 127.0.0.1 and localhost', async (t) => {
  const { order, orders } = await serve(t);

  for (const host of [order.host, `localhost:${order.port}`]) {
    const headers = { host, origin: `http://${host}`, 'sec-fetch-site': 'same-origin' };
    t.is((await ask(order, { method: 'POST', headers, body: '1' })).status, 200);
  }

  t.deepEqual(orders, [1, 1]);
});

test('other paths, other methods and oversized bodies are rejected', async (t) => {
  const { url, order, orders } = await serve(t);

  const found = [
    await ask(pathOf(url, '/favicon.ico')),
    await ask(order),
    await ask(url, { method: 'DELETE' }),
    await ask(order, { method: 'POST', body: `"${'x'.repeat(2 ** 16)}"` }),
  ];

  t.deepEqual(
    found.map(({ status }) => status),
    [404, 405, 405, 413],
  );
  t.deepEqual(orders, []);
});

test("the response headers allow only the page's own script, and forbid embedding it in a frame and sending a referrer", async (t) => {
  const { url } = await serve(t);

  const { headers } = await ask(url);

  const policy = String(headers['content-security-policy']).split('; ');
  t.true(policy.includes("default-src 'none'"));
  // The digest of `1`. Without 'unsafe-inline', nothing else may run.
  t.true(policy.includes("script-src 'sha256-a4ayc/80/OGda4BO/1o/V0etpOqiLx1JwB5S3beHW0s='"));
  t.true(policy.includes("frame-ancestors 'none'"));
  t.is(headers['referrer-policy'], 'no-referrer');
  t.is(headers['access-control-allow-origin'], undefined);
});

test('a page that reads the event stream too slowly is disconnected and unsubscribed @slow', async (t) => {
  let viewer: Viewer | undefined;
  let ends = 0;
  const end = (): void => {
    ends += 1;
  };
  const show = (given: Viewer): Disposable => {
    viewer = given;
    return { [Symbol.dispose]: end };
  };
  const { url } = await serve(t, { show });
  const long = 'x'.repeat(2 ** 20);

  const response = await begin(pathOf(url, '/events'));
  response.on('error', () => {});
  t.is(ends, 0);
  for (let sent = 0; sent < 100; sent += 1) {
    viewer?.([
      { at: 0, kind: 'message', from: 'n1', to: 'n2', type: 'X', text: long, until: null },
    ]);
  }
  await until(() => ends > 0);

  t.is(ends, 1);
});

test('opening a port that is in use fails with an error that names the port', async (t) => {
  const { order } = await serve(t);
  const port = Number(order.port);

  await t.throwsAsync(serve(t, { port }), {
    code: 'RAFT_INVALID_OPTION',
    message: `Port ${port} is already in use. Choose another port, or use 0 to pick a free one.`,
  });
});

test('on port 80, the Host header may omit the port, as browsers do', (t) => {
  const statusOf = (port: number, host: string): number | undefined => {
    const guard = new RequestGuard(port);
    const request = { headers: { host, origin: `http://${host}` } };
    return guard.check(request, new URLSearchParams({ token: guard.token }))?.status;
  };

  for (const host of ['127.0.0.1', 'localhost', 'localhost:80'])
    t.is(statusOf(80, host), undefined);
  t.is(statusOf(80, 'other.example'), 403);
  t.is(statusOf(4_000, 'localhost'), 403);
});
