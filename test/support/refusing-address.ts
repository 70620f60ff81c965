/** Provides an address that refuses connections, for tests of an unreachable server. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { ExecutionContext } from 'ava';

/**
 * Returns a `host:port` that refuses connections until the test ends. The port is the local end of
 * an open connection, so nothing listens on it, and the system gives it to no other test.
 */
export async function refusingAddress(t: ExecutionContext): Promise<string> {
  const host = '127.0.0.1';
  const server = createServer((accepted) => accepted.on('error', () => {}));
  await once(server.listen(0, host), 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host, port, localAddress: host });
  t.teardown(() => {
    socket.destroy();
    server.close();
  });
  await once(socket, 'connect');
  return `${host}:${socket.localPort}`;
}
