/** The store, embedded: node examples/embed.js */
import { createCluster } from 'balsa';

interface Account {
  readonly owner: string;
  readonly credit: number;
}

const cluster = await createCluster({ size: 3 });
const accounts = { prefix: 'account/' };

// Every change that begins from now on is printed, in order, until bob has all ten transfers.
const watch = cluster.watch<Account>(accounts);
const watching = (async () => {
  for await (const { revision, changes } of watch) {
    const now = changes.map(({ key, value }) => `${key} = ${value?.credit ?? 'nothing'}`);
    console.log(`Revision ${revision}: ${now.join(', ')}`);
    if (changes.some(({ value }) => value?.owner === 'bob' && value.credit === 70)) break;
  }
})();

await cluster.setMany([
  ['account/1', { owner: 'ann', credit: 100 }],
  ['account/2', { owner: 'bob', credit: 0 }],
]);

/** Nobody sees the money on both accounts, or on none, although ten transfers begin at once. */
function transfer(from: string, to: string, amount: number): Promise<void> {
  return cluster.transaction(async (tx) => {
    const [source, target] = await tx.getMany<Account>([from, to]);
    if (!source || !target || source.credit < amount)
      throw new Error('An account is missing, or the sender has insufficient funds.');
    tx.set(from, { ...source, credit: source.credit - amount });
    tx.set(to, { ...target, credit: target.credit + amount });
  });
}

// The leader dies meanwhile. Whatever is sent again on the way is done once.
const transfers = Array.from({ length: 10 }, () => transfer('account/1', 'account/2', 7));
await Promise.all([...transfers, cluster.crash('leader')]);
// A watch may be behind, above all after a crash.
await watching;

for await (const { value, version } of cluster.entries<Account>(accounts)) {
  console.log(`${value.owner} has a balance of ${value.credit} after ${version - 1} transfers.`);
}

// A session that nobody uses any more is deleted by itself.
const session = cluster.watch('session/7');
await cluster.set('session/7', 'ann', { ttlMs: 100 });
for await (const { changes } of session) {
  if (changes.some(({ type }) => type === 'delete')) break;
}
console.log('After the session expired, reading it returns:', await cluster.get('session/7'));

await cluster.close();
