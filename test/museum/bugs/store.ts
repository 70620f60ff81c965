/** What the store promises beyond single keys: watches, leases, transactions, reads of memory. */
import type { Exhibit } from '../exhibit.js';

export const store: readonly Exhibit[] = [
  {
    id: 'watch-from-now',
    pitfall: 45,
    title: 'a watch goes on from the present, and misses what came since the last answer',
    seen: 'etcd3 for Node.js, when a connection breaks; every barrier that watches after its read',
    edits: [
      {
        file: 'replica/watches/watch-feed.js',
        find: 'const next = history.after(Math.max(since, available));',
        replace: 'const next = history.end;',
      },
    ],
  },
  {
    id: 'lease-by-own-clock',
    pitfall: 46,
    title: 'each leader ends keys by a clock of its own',
    seen: 'etcd-io/etcd #2660; Redis keys after a failover',
    edits: [
      {
        file: 'replica/leases/lease-expiry.js',
        find: 'return this.#options.startedAtMs + ticks',
        replace: 'return ticks',
      },
    ],
  },
  {
    id: 'address-kept',
    pitfall: 47,
    title: 'a reader keeps the address of a value, and finds memory that is used again',
    seen: 'readers without a sequence number or a second look',
    edits: [
      {
        file: 'store/reader.js',
        find: 'const version = key === 0 ? 0 : publishedVersion(leader, key);',
        replace:
          'const kept = (this.kept ??= new Map()); ' +
          'const version = kept.get(hash) ?? (key === 0 ? 0 : publishedVersion(leader, key)); ' +
          'if (version !== 0) kept.set(hash, version);',
      },
    ],
  },
  {
    id: 'transaction-in-halves',
    pitfall: 48,
    title: 'each write of a transaction has a revision of its own, so readers can see half of it',
    seen: 'the usual batch of writes without a transaction',
    edits: [
      {
        file: 'store/commands/atomic-batch.js',
        find: 'const code = changeKey(contents, batch, time);',
        replace:
          'if (progress.isChanged) contents.records.revision += 1; ' +
          'const code = changeKey(contents, batch, time);',
      },
    ],
  },
  {
    id: 'memory-of-the-deposed',
    pitfall: 49,
    title: 'a reader trusts the memory of a leader that others have replaced',
    seen: 'every cache of a leader that asks nobody',
    edits: [
      {
        file: 'store/reader.js',
        find: 'let promised = 0;',
        replace: 'return true; let promised = 0;',
      },
      {
        file: 'store/reader.js',
        find: 'this.#isPassed(revision) || ',
        replace: '',
      },
    ],
  },
];
