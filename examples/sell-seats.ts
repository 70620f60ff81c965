/**
 * A program that outgrows one machine. One variable says where its data is:
 *
 *     node examples/sell-seats.js ann bob                                    # in the process
 *     STORE_URL=etcd://10.0.0.1,10.0.0.2 node examples/sell-seats.js ann bob # in a real etcd
 *
 * With an etcd, it may run on many machines at once. Each seat is still sold once.
 */
import { openStore } from 'balsa';
import { reserve } from './seats.ts';

const store = await openStore(process.env['STORE_URL'] ?? ':memory:');

try {
  for (const guest of process.argv.slice(2)) {
    console.log(`${guest}: ${(await reserve(store, guest)) ?? 'sold out'}`);
  }
} finally {
  await store.close();
}
