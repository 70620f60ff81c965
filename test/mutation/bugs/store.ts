/** Bugs in the store's watches, leases, transactions, and reads from shared memory. */
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import type { Mutant } from '../mutant.ts';

export const store: readonly Mutant[] = [
  {
    id: 'watch-from-now',
    pitfall: 45,
    title:
      'a watch resumes at the current revision, and misses the changes since its last response',
    seen: 'etcd3 for Node.js, when a connection breaks; any barrier that reads and then watches',
    edits: [
      {
        file: 'replica/watches/watch-feed.ts',
        find: 'const next = history.after(Math.max(since, available));',
        replace: 'const next = history.end;',
      },
    ],
  },
  {
    id: 'lease-by-own-clock',
    pitfall: 46,
    title: 'each leader expires keys by its own clock instead of a time base that all nodes share',
    seen: 'etcd-io/etcd #2660; Redis keys after a failover',
    edits: [
      {
        file: 'replica/node-clock.ts',
        find: 'return this.#options.startedAtMs + this.#core.ticks',
        replace: 'return this.#core.ticks',
      },
    ],
  },
  {
    id: 'address-kept',
    pitfall: 47,
    title:
      "a reader of shared memory caches a value's address, " +
      'and reads from it after the memory is reused',
    seen: 'any lock-free reader that does not validate what it read',
    edits: [
      {
        file: 'state-machine/reader.ts',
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
    title:
      'each write in a transaction gets its own revision, so readers can see a partial transaction',
    seen: 'any batch of writes without a transaction',
    edits: [
      {
        file: 'state-machine/commands/commit.ts',
        find: 'const code = changeKey(contents, batch, time);',
        replace:
          'if (progress.isChanged) contents.records.revision += 1; ' +
          'const code = changeKey(contents, batch, time);',
      },
      {
        file: 'state-machine/commands/commit.ts',
        find: 'keyEnd, valueEnd, 0);',
        replace: 'keyEnd, valueEnd, 0); if (valueEnd + 8 < batch.batchEnd) records.revision += 1;',
      },
    ],
  },
  {
    id: 'memory-of-the-deposed',
    pitfall: 49,
    title: 'a reader of shared memory trusts the state of a deposed leader',
    seen: 'any leader that serves cached state without confirming its leadership',
    edits: [
      {
        file: 'state-machine/reader.ts',
        find: 'let promised = 0;',
        replace: 'return true; let promised = 0;',
      },
      {
        file: 'state-machine/reader.ts',
        find: '!this.#isAnyNodeAhead(present)',
        replace: 'true',
      },
    ],
  },
  {
    id: 'list-of-two-revisions',
    pitfall: 48,
    title:
      '`getMany` reads its first key at the chosen revision, ' +
      'but the other keys at the latest revision',
    seen: 'slatedb/slatedb #1810; apache/kvrocks #519',
    edits: [
      {
        file: 'client/reads/memory-reads.ts',
        find: 'values.push(this.#decode(reader, key, length));',
        replace: 'values.push(this.#decode(reader, key, length)); reader.begin();',
      },
    ],
  },
  {
    id: 'past-is-present',
    pitfall: 47,
    title:
      "a reader of shared memory returns a key's latest version regardless of " +
      'the requested revision',
    seen: 'facebook/rocksdb #5147',
    edits: [
      {
        file: 'state-machine/reader.ts',
        find: 'version === 0 || revisionOf(leader, version) <= revision',
        replace: 'true',
      },
      // Without this edit, a transaction detects the bug and retries its reads forever.
      {
        file: 'api/transactions/run-reader.ts',
        find: 'if (this.narrowTo(observation))',
        replace: 'if (this.narrowTo(observation) || seen)',
      },
    ],
  },
  {
    id: 'range-of-the-deposed',
    pitfall: 49,
    title:
      'a linearizable range read that skips ReadIndex accepts a stale result from a lagging node',
    seen: 'etcd-io/etcd #741; deventlab/d-engine #381',
    scenario: { ...drawScenario(86), seed: 106 },
    edits: [
      {
        file: 'client/reads/message-reads.ts',
        find: 'read.revision >= present',
        replace: 'true',
      },
    ],
  },
  {
    id: 'range-without-proof',
    pitfall: 49,
    title:
      'a linearizable range read skips ReadIndex even when shared memory cannot prove ' +
      'which revision is current',
    seen: 'etcd-io/etcd #7331',
    edits: [
      {
        file: 'client/reads/memory-reads.ts',
        find: '? reader.present : undefined',
        replace: '? reader.present : 0',
      },
    ],
  },
  {
    id: 'replaced-keeps-lease',
    title: 'the fast path of `set` does not detach the overwritten key from its lease',
    seen: 'any fast path that omits a rule of the slow path',
    edits: [
      {
        file: 'state-machine/keys/records.ts',
        find: 'createRevision <= 0 || memory.words[2 * before + versionWord.lease] !== 0',
        replace: 'createRevision === 0',
      },
    ],
  },
  {
    id: 'heads-not-moved',
    title:
      'a block of the sorted key index assumes a common prefix that a newly ' +
      'added key does not share',
    seen: 'trees with prefix compression',
    edits: [
      {
        file: 'state-machine/keys/key-block.ts',
        find: 'if (first === 0) this.#shared = sharedBytesMax;',
        replace: 'this.#shared = sharedBytesMax; if (first === 0) return;',
      },
    ],
  },
];
