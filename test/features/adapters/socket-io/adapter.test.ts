/**
 * Tests the basics of the socket.io adapter. `operations.soak.test.ts` and `faults.soak.test.ts`
 * cover every operation and the store faults.
 */
import test from 'ava';
import { createAdapter } from '../../../../src/features/adapters/socket-io/index.ts';
import { hangMs } from '../../../support/hang.ts';
import { received, siteOf, storeOf } from './sites.ts';

test.serial(
  'broadcasts, acknowledgements and fetchSockets() reach the clients of another socket.io server',
  async (t) => {
    const store = await storeOf(t);
    const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);
    b.socket.join('red');
    b.client.on('ask', (respond) => respond('b'));

    a.io.to('red').emit('user', { password: 'secret', toJSON: () => 'ann' });

    t.deepEqual(await received(a.io, [a, b]), [[], [['user', 'ann']]]);
    t.deepEqual(await a.io.to('red').timeout(hangMs).emitWithAck('ask'), ['b']);
    t.is((await a.io.fetchSockets()).length, 2);
  },
);

test.serial('createAdapter rejects an invalid store or option', (t) => {
  const never = new Promise<never>(() => {});
  const refused = { code: 'RAFT_INVALID_OPTION' };

  t.throws(() => createAdapter({} as never), refused);
  for (const options of [{ namespace: '' }, { timeoutMs: 0 }, { onError: 1 }, { key: 'a' }]) {
    t.throws(() => createAdapter(never, options as never), refused);
  }
});
