/**
 * Tests `Relay`, with which a shared store's host tracks the requests that it forwards to the
 * nodes. A request expires if it gets no response for too long, but a node can extend a write's
 * time by reporting that it is still pending.
 */
import test from 'ava';
import { clientFrame } from '../../../src/protocol/frames.ts';
import { Relay } from '../../../src/sharing/gateway/relay.ts';

test('a write whose time was extended does not keep a later, unanswered request from expiring', (t) => {
  let nowMs = 0;
  const link = { begin: () => true, end() {}, bytes: Buffer.alloc(8), offset: 0 };
  const limits = { relayedMax: 10, relayedReadsMax: 10 };
  const relay = new Relay({ link: () => link }, { nowMs: () => nowMs }, limits);
  const connection = { reads: 0, send() {} };
  const frame = { actor: 1, incarnation: 1, bytes: Buffer.alloc(8), start: 0, end: 8 };
  relay.forward(connection, { ...frame, kind: clientFrame.write, correlationId: 1 });
  relay.forward(connection, { ...frame, kind: clientFrame.read, correlationId: 2 });

  nowMs = 5_000;
  relay.routeResponse({ ...frame, kind: clientFrame.writePending, correlationId: 1 });

  t.is(relay.oldestPendingMs, 5_000);
  relay.expire(nowMs);
  t.is(connection.reads, 0);
  t.is(relay.oldestPendingMs, 0);
});
