/**
 * Tests the errors of `openStore` when the URL or options are invalid, or the address is not a
 * usable etcd. Also tests the error for calling a `Cluster` method on an etcd store.
 */

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { Server as GrpcServer, ServerCredentials } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import type { RaftError } from '../../src/base/errors.ts';
import { Cluster } from '../../src/cluster/cluster.ts';
import { clusterMethods } from '../../src/etcd/cluster-methods.ts';
import { methods } from '../../src/etcd/protobuf/messages.ts';
import { encode } from '../../src/etcd/protobuf/wire.ts';
import { EtcdStore } from '../../src/etcd/store.ts';
import { type EtcdOptions, openStore } from '../../src/index.ts';
import { directoryOf } from '../support/directory.ts';
import { refusingAddress } from '../support/refusing-address.ts';
import { soak, test } from '../support/soak.ts';

/** A short timeout for servers that never respond. The other cases fail immediately. */
const soon = { requestTimeoutMs: 2_000 };

async function refusal(t: ExecutionContext, url: string, options?: EtcdOptions) {
  const limit = { requestTimeoutMs: 60_000 };
  const error = await t.throwsAsync<RaftError>(openStore(url, { ...limit, ...options }));
  t.is(error?.details.outcome, 'rejected');
  return `${error?.code} ${error?.message}`;
}

/** Listens on a free port until the test finishes, and returns the port. */
async function listen(t: ExecutionContext, server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  // A client that gives up may reset its connection.
  server.on('connection', (socket) => sockets.add(socket.on('error', () => undefined)));
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

/** Starts a gRPC server that only implements `Status`, and reports the given etcd version. */
async function fakeEtcd(
  t: ExecutionContext,
  version: string,
  credentials: ServerCredentials = ServerCredentials.createInsecure(),
): Promise<number> {
  const server = new GrpcServer();
  const [path] = methods.status;
  const asIs = (bytes: Buffer): Buffer => bytes;
  const status = {
    path,
    requestStream: false,
    responseStream: false,
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
  const response = encode('StatusResponse', { version, leader: '1', header: { memberId: '1' } });
  server.addService(
    { status },
    { status: (_: unknown, respond: Respond) => respond(null, response) },
  );
  t.teardown(() => server.forceShutdown());
  return await new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', credentials, (error, port) => {
      if (error) reject(error);
      else resolve(port);
    });
  });
}

type Respond = (error: null, response: Buffer) => void;

soak('if the connection is refused, the RAFT_TIMEOUT error names the address', async (t) => {
  const told = await refusal(t, `etcd://${await refusingAddress(t)}`, soon);

  t.regex(
    told,
    /^RAFT_TIMEOUT .* after 2000 ms\. .* at 127.0.0.1:\d+ failed: no connection: .*REFUSED/,
  );
});

soak(
  'if the server never responds, openStore() fails with RAFT_TIMEOUT and advice on what to check',
  async (t) => {
    const port = await listen(
      t,
      createServer(() => undefined),
    );

    t.regex(
      await refusal(t, `etcd://127.0.0.1:${port}`, soon),
      /^RAFT_TIMEOUT .* failed: no response\. Check that etcd is reachable and not overloaded\.$/,
    );
  },
);

test.serial('a server that speaks another protocol is not accepted as etcd', async (t) => {
  const port = await listen(
    t,
    createServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')),
  );

  t.regex(await refusal(t, `etcd://127.0.0.1:${port}`), /^RAFT_WRONG_SERVER .*client port/);
});

soak('a web server is not accepted as etcd', async (t) => {
  const server = createHttp2Server((_, response) => response.end('hello'));
  const port = await listen(t, server);

  t.regex(await refusal(t, `etcd://127.0.0.1:${port}`, soon), /etcd's client port/);
});

test.serial("a gRPC server without etcd's methods is not accepted as etcd", async (t) => {
  const port = await fakeEtcd(t, '3.5.0');

  t.regex(
    await refusal(t, `etcd://127.0.0.1:${port}`),
    /^RAFT_WRONG_SERVER .*is not etcd 3\.4 or newer/,
  );
});

test.serial('the error for an etcd older than 3.4 includes its version', async (t) => {
  const port = await fakeEtcd(t, '3.3.25');

  t.regex(
    await refusal(t, `etcd://127.0.0.1:${port}`),
    /^RAFT_WRONG_SERVER The etcd member at 127.0.0.1:\d+ runs version 3.3.25, but balsa requires etcd 3.4 or newer\.$/,
  );
});

soak('if several members are unusable, the error names each one with its problem', async (t) => {
  const old = await fakeEtcd(t, '3.3.25');
  const silent = await listen(
    t,
    createServer(() => undefined),
  );

  const told = await refusal(t, `etcd://127.0.0.1:${old},127.0.0.1:${silent}`, soon);

  t.regex(
    told,
    new RegExp(`^RAFT_TIMEOUT .*:${old} runs version 3.3.25.*:${silent} failed: no response`),
  );
});

soak('an untrusted or missing certificate is rejected', async (t) => {
  const { key, certificate } = await certificateIn(directoryOf(t), '127.0.0.1');
  const pair = { private_key: key, cert_chain: certificate };
  const port = await fakeEtcd(t, '3.3.25', ServerCredentials.createSsl(null, [pair]));
  const url = `etcd://127.0.0.1:${port}`;
  const { certificate: other } = await certificateIn(directoryOf(t), '127.0.0.1');

  t.regex(
    await refusal(t, url, { credentials: {} }),
    /^RAFT_WRONG_SERVER .*'credentials' option\.$/,
  );
  t.regex(
    await refusal(t, url, { credentials: { rootCertificate: other } }),
    /^RAFT_WRONG_SERVER .*'credentials' option\.$/,
  );
  t.regex(
    await refusal(t, url, { credentials: { rootCertificate: certificate } }),
    /^RAFT_WRONG_SERVER .*runs version 3.3.25/,
  );
  t.regex(
    await refusal(t, url, soon),
    /'credentials' option if etcd uses TLS, and omit it otherwise/,
  );
});

soak(
  'an IP address must be in the certificate, and is not sent as a server name (RFC 6066)',
  async (t) => {
    const { key, certificate } = await certificateIn(directoryOf(t), '10.0.0.1');
    const names = new Set<string>();
    const server = createTlsServer({
      key,
      cert: certificate,
      SNICallback: (name, goOn) => {
        names.add(name);
        goOn(null);
      },
    });
    const url = `etcd://127.0.0.1:${await listen(t, server)}`;

    const told = await refusal(t, url, { credentials: { rootCertificate: certificate } });

    t.regex(told, /^RAFT_WRONG_SERVER .*127.0.0.1 is not in the cert's list/);
    t.false(names.has('127.0.0.1'));
  },
);

/** Creates a key and a self-signed certificate for an IP address. */
async function certificateIn(directory: string, address: string) {
  const [key, certificate] = [join(directory, 'key.pem'), join(directory, 'certificate.pem')];
  const names = ['-subj', '/CN=etcd', '-addext', `subjectAltName=IP:${address}`];
  const files = ['-keyout', key, '-out', certificate];
  const made = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...files, ...names];
  await promisify(execFile)('openssl', made);
  return { key: readFileSync(key), certificate: readFileSync(certificate) };
}

test.serial('an invalid URL or option is rejected before anything is sent', async (t) => {
  const address = await refusingAddress(t);
  const url = `etcd://${address}`;
  const notUrls = ['', ' ', address, `ann@${address}`, `etcd:/${address}`, 'undefined'];
  const badPorts = ['etcd://127.0.0.1:0', 'etcd://127.0.0.1:65536'];
  const wrong: readonly (() => Promise<unknown>)[] = [
    ...[...notUrls, ...badPorts, `http://${address}`, 'etcd://', `${url},`].map(
      (target) => () => openStore(target),
    ),
    () => openStore(url, { retry: true, exactlyOnce: false }),
    () => openStore(url, { pasword: 'x' } as EtcdOptions),
    () => openStore(url, { password: 'x' }),
    () => openStore(url, { username: 'x' }),
    () => openStore(url, { credentials: { rootCertificate: 'ca.pem' } }),
    () => openStore(url, { credentials: { certChain: '-----BEGIN ', privateKey: '-----BEGIN ' } }),
    () => openStore(undefined, { prefix: 'a' }),
  ];

  for (const open of wrong) {
    t.like(await t.throwsAsync(open), { code: 'RAFT_INVALID_OPTION' }, `${open}`);
  }
});

test.serial('openStore() without a URL opens an embedded store @slow', async (t) => {
  await using store = await openStore();

  await store.set('a', 1);
  t.is(store.peek('a'), 1);
});

test.serial(
  'every Cluster method throws RAFT_WRONG_SERVER on an etcd store, explaining that it needs an embedded cluster',
  (t) => {
    const known = EtcdStore.prototype as unknown as Record<string, () => void>;
    const missing = clusterMethods.filter((method) => !(method in Cluster.prototype));

    t.deepEqual(missing, []);
    for (
      let made = Cluster.prototype;
      made !== Object.prototype;
      made = Object.getPrototypeOf(made)
    ) {
      for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(made))) {
        if (typeof value === 'function') t.true(name in known, name);
      }
    }
    for (const method of clusterMethods) {
      t.throws(() => known[method]?.(), {
        code: 'RAFT_WRONG_SERVER',
        message: /only on an embedded cluster/,
      });
    }
  },
);
