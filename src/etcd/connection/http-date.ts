/**
 * Reads etcd's wall clock for `EtcdClock`, from the `Date` header of `GET /version`. etcd serves
 * that path on its client port, without a login.
 */
import type { IncomingMessage } from 'node:http';
import type { Target } from '../transport/protocol.js';

/** etcd's response has about 50 characters. */
const bodyLengthMax = 4_096;

/**
 * Resolves to the time in the header. Rejects unless the response is etcd's, because a proxy that
 * responds itself may run on this machine and share its clock.
 */
export async function readHttpDate(
  { address, credentials }: Target,
  proxyUrl: string | undefined,
  signal: AbortSignal,
): Promise<number> {
  const http = process.getBuiltinModule(credentials ? 'node:https' : 'node:http') as Http;
  // The same exceptions apply as in grpc-js.
  const no_proxy = process.env['no_grpc_proxy'] || process.env['no_proxy'];
  const agent = new http.Agent({
    proxyEnv: proxyUrl ? { http_proxy: proxyUrl, https_proxy: proxyUrl, no_proxy } : undefined,
    ca: credentials?.rootCertificate,
    cert: credentials?.certChain,
    key: credentials?.privateKey,
  });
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
  return Date.parse(response.headers.date ?? '');
}

type Http = typeof import('node:https');
