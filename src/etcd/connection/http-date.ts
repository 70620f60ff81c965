/**
 * Reads etcd's wall clock for `EtcdClock`, from the `Date` header of `GET /version`. etcd serves
 * that path on its client port, without a login.
 *
 * A proxy may run on this machine and share its clock, so a time that a proxy has set never counts.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Target } from '../transport/protocol.ts';

/** etcd's response has about 50 characters. */
const bodyLengthMax = 4_096;

/** Resolves to etcd's time, or to `NaN` if a proxy has replaced it. Rejects if etcd did not respond. */
export async function readHttpDate(
  { address, credentials }: Target,
  proxyUrl: string | undefined,
  signal: AbortSignal,
): Promise<number> {
  const http = process.getBuiltinModule(credentials ? 'node:https' : 'node:http') as Http;
  const proxy = proxyFor(address, proxyUrl);
  const tunnel = proxy && (await openTunnel(proxy, address, signal));
  const agent = new http.Agent({
    ...(tunnel && { socket: tunnel }),
    ca: credentials?.rootCertificate,
    cert: credentials?.certChain,
    key: credentials?.privateKey,
  });
  if (tunnel && !credentials) agent.createConnection = () => tunnel;
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      http
        .get(`${credentials ? 'https' : 'http'}://${address}/version`, { agent, signal }, resolve)
        .on('socket', (socket) => socket.unref())
        .on('error', reject);
    });
    let body = '';
    for await (const part of response) {
      body += part;
      if (body.length > bodyLengthMax) break;
    }
    if (!body.includes('"etcdserver"')) throw new Error('the response did not come from etcd');
    // etcd sends no `Server` header. A proxy that adds one, such as nginx, also sets its own `Date`.
    const { server, date, 'etcd-date': forwarded } = response.headers;
    return Date.parse(String(forwarded ?? (server === undefined ? date : '')));
  } finally {
    tunnel?.destroy();
  }
}

/** Returns the proxy that grpc-js uses for this address, if any. */
function proxyFor(address: string, proxyUrl: string | undefined): URL | undefined {
  const proxy = URL.parse(proxyUrl ?? '');
  if (proxy?.protocol !== 'http:') return undefined;
  const { BlockList, isIPv4 } = process.getBuiltinModule('node:net');
  const host = address.replace(/^\[|\]?:\d+$/g, '');
  const isListed = (entry: string): boolean => {
    const [, network = '', bits] = /^(.*)\/(\d+)$/.exec(entry) ?? [];
    if (!isIPv4(network) || Number(bits) > 32) return host.endsWith(entry);
    const subnet = new BlockList();
    subnet.addSubnet(network, Number(bits));
    return subnet.check(host);
  };
  const exceptions = process.env['no_grpc_proxy'] || process.env['no_proxy'];
  const entries = exceptions ? exceptions.split(',') : [];
  return entries.some(isListed) ? undefined : proxy;
}

/**
 * Connects with `CONNECT`, as grpc-js does. Without TLS, an agent of Node.js would hand the request
 * to the proxy instead, which may refuse it or change the response.
 */
function openTunnel(proxy: URL, address: string, signal: AbortSignal): Promise<Socket> {
  const user = decodeURIComponent(proxy.username + (proxy.password && `:${proxy.password}`));
  const login = user && { 'proxy-authorization': `Basic ${Buffer.from(user).toString('base64')}` };
  const headers = { host: address, ...login };
  return new Promise((resolve, reject) => {
    process
      .getBuiltinModule('node:http')
      .request(proxy.origin, { method: 'CONNECT', path: address, headers, agent: false, signal })
      .on('socket', (socket) => socket.unref())
      .on('connect', ({ statusCode }, socket) => {
        if (statusCode === 200) return resolve(socket.on('error', reject));
        socket.destroy();
        reject(new Error(`the proxy responded with the status ${statusCode}`));
      })
      .on('error', reject)
      .end();
  });
}

type Http = typeof import('node:https');
