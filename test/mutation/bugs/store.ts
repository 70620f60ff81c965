/** What the store promises beyond single keys: watches, leases, transactions, reads of memory. */
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.js';
import type { Mutant } from '../mutant.js';

export const store: readonly Mutant[] = [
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
        file: 'replica/node-clock.js',
        find: 'return this.#options.startedAtMs + this.#core.ticks',
        replace: 'return this.#core.ticks',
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
        file: 'state-machine/reader.js',
        find: 'versionAt(leader, publishedVersion(leader, key), revision, this.#versionsMax);',
        replace:
          '(this.kept ??= new Map()).get(hash) ?? publishedVersion(leader, key); ' +
          'if (version !== 0) this.kept.set(hash, version);',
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
        file: 'state-machine/commands/commit.js',
        find: 'const code = changeKey(contents, batch, time);',
        replace:
          'if (progress.isChanged) contents.records.revision += 1; ' +
          'const code = changeKey(contents, batch, time);',
      },
      {
        file: 'state-machine/commands/commit.js',
        find: 'keyEnd, valueEnd, 0);',
        replace: 'keyEnd, valueEnd, 0); if (valueEnd + 8 < batch.batchEnd) records.revision += 1;',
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
        file: 'state-machine/reader.js',
        find: 'let promised = 0;',
        replace: 'return true; let promised = 0;',
      },
      {
        file: 'state-machine/reader.js',
        find: '!this.#isAnyNodeAhead(present)',
        replace: 'true',
      },
    ],
  },
  {
    id: 'list-of-two-revisions',
    pitfall: 48,
    title: '`getMany` reads its first key at the chosen revision, and the others at the newest one',
    seen: 'slatedb/slatedb #1810; apache/kvrocks #519',
    edits: [
      {
        file: 'client/reads/memory-reads.js',
        find: 'values.push(this.#decode(reader, key, length));',
        replace: 'values.push(this.#decode(reader, key, length)); reader.begin();',
      },
    ],
  },
  {
    id: 'past-is-present',
    pitfall: 47,
    title: 'a reader of shared memory takes the newest version, whatever revision it reads',
    seen: 'facebook/rocksdb #5147',
    edits: [
      {
        file: 'state-machine/reader.js',
        find: 'version === 0 || revisionOf(leader, version) <= revision',
        replace: 'true',
      },
      // Otherwise a transaction notices it, and reads again for ever.
      {
        file: 'api/transaction-run.js',
        find: 'if (this.#narrowTo(observation))',
        replace: 'if (this.#narrowTo(observation) || seen)',
      },
    ],
  },
  {
    id: 'range-of-the-deposed',
    pitfall: 49,
    title: 'a range without heartbeats is believed, although its node is behind the present',
    seen: 'etcd-io/etcd #741; deventlab/d-engine #381',
    scenario: { ...drawScenario(86), seed: 91 },
    edits: [
      {
        file: 'client/reads/message-reads.js',
        find: 'read.revision >= present',
        replace: 'true',
      },
    ],
  },
  {
    id: 'range-without-proof',
    pitfall: 49,
    title: 'a range needs no heartbeats even if shared memory proves nothing',
    seen: 'etcd-io/etcd #7331',
    edits: [
      {
        file: 'client/reads/memory-reads.js',
        find: '? reader.present : undefined',
        replace: '? reader.present : 0',
      },
    ],
  },
  {
    id: 'replaced-keeps-lease',
    title: 'the short way of a set forgets to take its key from a lease',
    seen: 'every fast path that skips a rule of the slow one',
    edits: [
      {
        file: 'state-machine/keys/records.js',
        find: 'createRevision <= 0 || memory.words[2 * before + versionWord.lease] !== 0',
        replace: 'createRevision === 0',
      },
    ],
  },
  {
    id: 'heads-not-moved',
    title: 'a block of keys skips a beginning that its new key does not share',
    seen: 'trees that leave out common prefixes',
    edits: [
      {
        file: 'state-machine/keys/key-block.js',
        find: 'if (first === 0)\n            this.#shared = sharedBytesMax;',
        replace: 'this.#shared = sharedBytesMax; if (first === 0) return;',
      },
    ],
  },
];
