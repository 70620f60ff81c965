/**
 * Tests `Backlog`, with which the client tracks a node's progress. Attempts are numbered from 1, and
 * times are in milliseconds.
 */
import test from 'ava';
import { Backlog } from '../../src/client/batches/backlog.ts';

const resendMs = 500;

test('a node is congested once an abandoned attempt has had no response for resendMs', (t) => {
  const backlog = new Backlog(1);
  t.false(backlog.isCongested(10_000, resendMs));

  backlog.abandon(1, 1_000);
  backlog.abandon(2, 1_200);

  t.false(backlog.isCongested(1_499, resendMs));
  t.true(backlog.isCongested(1_500, resendMs));
});

test('a congestion ends with the response to the newest abandoned attempt, and the next one is timed afresh', (t) => {
  const backlog = new Backlog(1);
  backlog.abandon(1, 1_000);
  backlog.abandon(2, 1_000);

  backlog.recordResponse(1, 2_000);
  t.true(backlog.isCongested(2_000, resendMs));
  backlog.recordResponse(2, 2_100);
  t.false(backlog.isCongested(2_100, resendMs));

  backlog.abandon(3, 3_000);
  t.false(backlog.isCongested(3_499, resendMs));
});

test('an attempt that a later response has overtaken was lost, and causes no congestion', (t) => {
  const backlog = new Backlog(1);
  backlog.recordResponse(2, 1_010);
  backlog.abandon(3, 2_000);

  backlog.abandon(1, 1_000);
  backlog.abandon(2, 1_000);

  t.false(backlog.isCongested(2_499, resendMs));
});

test('a response counts as progress only towards later attempts', (t) => {
  const backlog = new Backlog(1);

  backlog.recordResponse(2, 1_000);
  backlog.recordResponse(1, 1_100);

  const progress = [1, 2, 3].map((attempt) => backlog.progressAtMs(attempt));
  t.deepEqual(progress, [-Infinity, -Infinity, 1_100]);
});

test('a node is silent after an interval without a response, and gets one probe per interval', (t) => {
  const backlog = new Backlog(1);
  backlog.recordResponse(1, 1_000);

  t.false(backlog.isSilent(1_499, resendMs));
  t.true(backlog.isSilent(1_500, resendMs));
  const probes = [1_500, 1_999, 2_000].map((nowMs) => backlog.takeProbe(nowMs, resendMs));
  t.deepEqual(probes, [true, false, true]);
});
