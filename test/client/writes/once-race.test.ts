/** A transaction finds no record of `once`, and then its first call commits in another client. */
import test from 'ava';
import { Simulated } from '../simulated.js';

test('code that throws at what the first call has written gets the first result', async (t) => {
  using cluster = new Simulated();
  const pay = async (tx) => {
    if (await tx.get('paid')) throw new Error('paid before');
    tx.set('paid', true);
    return 'receipt';
  };
  const late = async (tx) => {
    await cluster.writer.transaction(pay, { once: 'order' });
    return await pay(tx);
  };

  t.is(await cluster.run(cluster.reader.transaction(late, { once: 'order' })), 'receipt');
});
