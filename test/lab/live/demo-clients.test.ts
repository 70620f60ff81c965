/** The dashboard says why its check of the demo clients' calls was inconclusive. */
import test from 'ava';
import { DemoClients } from '../../../src/lab/live/demo-clients.js';
import { verdictText } from '../../../src/lab/recording/headline.js';

test('a check while no call has succeeded says that there is nothing to check', async (t) => {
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
