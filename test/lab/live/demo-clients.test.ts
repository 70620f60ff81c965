/**
 * Tests the dashboard's linearizability check of the calls that its demo clients have made. Demo
 * clients are the clients that the dashboard runs to generate load.
 */
import test from 'ava';
import { DemoClients } from '../../../src/lab/live/demo-clients.ts';
import { verdictText } from '../../../src/lab/recording/headline.ts';

test('the check is reported as inconclusive if no call has succeeded yet', async (t) => {
  let onCall = (): void => {};
  const called = new Promise<void>((resolve) => {
    onCall = resolve;
  });
  const hang = (): Promise<never> => {
    onCall();
    return new Promise(() => {});
  };
  const clients = new DemoClients({ get: hang, set: hang, delete: hang }, () => {});
  clients.start();
  await called;
  clients.stop();

  const result = await clients.check(new AbortController().signal);

  t.is(verdictText(result), 'Check inconclusive: nothing to check: no operation succeeded');
});
