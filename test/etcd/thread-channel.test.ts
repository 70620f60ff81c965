/**
 * Tests the worker thread that carries the gRPC connections of all stores when fake timers or Jest
 * are in use. Each connection is called a channel.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { runInNewContext } from 'node:vm';
import { Metadata, status } from '@grpc/grpc-js';
import test from 'ava';
import { classifyFailure } from '../../src/etcd/failure.ts';
import { ThreadChannel } from '../../src/etcd/transport/thread-channel.ts';
import { hangMs } from '../support/hang.ts';

test('closing one channel does not fail the requests of other channels on the same thread', async (t) => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void silent.close());
  const target = { address: `127.0.0.1:${silent.address().port}`, httpProxy: false };
  const request = { path: '/etcdserverpb.KV/Range', metadata: new Metadata(), timeoutMs: hangMs };
  const [closing, staying] = [new ThreadChannel(target), new ThreadChannel(target)];
  t.teardown(() => staying.close());

  const failure = await new Promise((resolve) => {
    closing.call(request, Buffer.alloc(0), () => {});
    const call = staying.call(request, Buffer.alloc(0), resolve);
    closing.close();
    call.cancel();
  });

  t.like(failure, { code: status.CANCELLED });
});

test('a thread error keeps its message under Jest, where it is an Error from another realm', (t) => {
  const failure = runInNewContext('new Error("out of memory")');

  t.is(
    classifyFailure({ address: 'a' }, failure).error.message,
    'The request to etcd at a failed: out of memory.',
  );
});
