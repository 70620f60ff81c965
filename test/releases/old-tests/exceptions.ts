/**
 * The titles of the last release's tests that cannot pass in a later one, by the reason. Only what
 * the promise excludes is a reason (docs/compatibility.md). Empty the lists after each release.
 */
export const exceptions: Record<string, string[]> = {
  'a wrong result: a cache ignored `toJSON` and warned about it, and now stores its result': [
    'a toJSON that belongs to no class is named when it is lost',
  ],
  'a wrong result: a follower that woke up started an election before its timeout had passed': [
    'the sleep of a follower counts as a tick less than a heartbeat interval of its timeout',
  ],
  'a wrong result: a heartbeat response proves no loss, so resending on it saturated slow links': [
    'an answered heartbeat with a full window lets one empty probe through (etcd)',
    'pitfall 26: a part that was lost is sent again, and not before its time',
  ],
  'the same correction: these transcripts list each message, and retries leave with a heartbeat': [
    'transcript: deposed leader rejoins',
    'transcript: figure 8',
    'transcript: leader removes itself',
    'transcript: snapshot after compaction',
    'transcript: snapshot carries members',
    'transcript: snapshot part lost',
    'transcript: uncommitted change undone',
    'transcript: voter replaced',
    'transcript: window full',
  ],
};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files. Empty this after each release, too.
 */
export const searchedTexts: Record<string, Record<string, string>> = {
  'actor/crash-warnings': {
    'the actor a has crashed': 'Actor a crashed',
    'the actor b has crashed': 'Actor b crashed',
  },
  'cache/simulate.both': {
    "getOrLoad '/', { tags: [ 'price' ] }": "getOrLoad('/', { tags: [ 'price' ] })",
    "get 'price'": "get('price')",
    "invalidate 'price', { tx: '…' }": "invalidate('price', { tx: '…' })",
    "transaction [set 'price', 2]": "transaction() [set('price', 2)]",
    "pages.get '/'": "pages.get('/')",
    "'pages.stats'": "'pages.stats()'",
    "'pages.clear'": "'pages.clear()'",
  },
  'cli/directories/snapshot.both': {
    'other has the state of .*backup: \\d+ bytes, 5 nodes':
      'Restored .*backup to .*other \\(\\d+ bytes, 5 nodes\\)\\.',
  },
  // In the list of transcripts, a description now follows each name.
  'cli/explain': { ".stdout.trim().split('\\n')": '.stdout.match(/^\\S+/gm)' },
  'cli/start.both': {
    "told('writes')": "told('resumed')",
    "'back', 'cut off', 'healed', 'agreed'": "'restarted', 'isolated', 'healed', 'converged'",
    'all are there': 'all present',
  },
  'cli/store/closed.both': {
    'holds no cluster': 'does not contain a cluster',
    '}, which $': '} $',
  },
  'cli/store/queue.both': { '1 to 256 bytes': 'limit is 256', '1 to 128 bytes': 'limit is 128' },
  'cluster/faults/named-clients.both': { 'cut this client off': 'disconnected this client' },
  'lab/check/alike-keys': {
    ': U+0065 and U+00E9, in two forms of Unicode':
      ' (U+0065 vs. U+00E9) because they use different Unicode normalization forms.',
    ': U+0430 and U+0061': ' (U+0430 vs. U+0061).',
    ': U+200B and the end': ' (U+200B vs. end of text).',
    ': U+0032 and U+0031': ' (U+0032 vs. U+0031).',
    "'(line 1)'": `"on line 1. Both events must have the same 'op' and 'key'."`,
  },
  'lab/check/history-page': {
    'there is no place for it; in the order that the dots show':
      'cannot be linearized: after the operations marked with dots,',
    'during crash': 'active faults: crash',
    'The cluster: ': 'Cluster events: ',
    'takes effect as number 2 of 2': 'position 2 of 2 in the linearization',
    'takes effect as number 3 of 3': 'position 3 of 3 in the linearization',
    "'the value is 2'": "'value: 2'",
    "'the value 1 ": "'value: 1 ",
    'What was not placed': 'Go to where the check stopped',
    "'not placed'": "'undecided'",
    'An empty history': 'Empty history',
  },
  'lab/test/failures.both': {
    "set 'key', { text: '</script>' }": "set('key', { text: '</script>' })",
    "increment 'n': ": "increment('n'): ",
    "get 'n': ": "get('n'): ",
  },
  'lab/test/features.both': {
    "schedule 'digest', '0 3 1 1 *'": "schedule('digest', '0 3 1 1 *')",
    "mails.add { to: 'ann' }": "mails.add({ to: 'ann' }",
    'attemptsMax: 1 }"': 'attemptsMax: 1 })"',
    "transaction [set 'order', 7]": "transaction() [set('order', 7)]",
    "mails.retry 'm'": "mails.retry('m')",
    "job.finish [set 'sent', 1]": "job.finish() [set('sent', 1)]",
    'attempt 1 of 1 ends': 'attempt 1 of 1 completes',
    "'worker.close'": "'worker.close()'",
    "'listQueues'": "'listQueues()'",
  },
  'lab/test/machines/machines.both': {
    "split('\\n  ').slice(1, 3)": "split('\\n  ').slice(2, 4)",
    'A new instance restores the snapshot from':
      'The second instance was recreated and restored a snapshot that the first took',
    'Then a further apply': 'Then, on the second instance, an additional apply',
    'returns 1; otherwise it returns 2': 'returned 1, but should have returned 2',
  },
  'lab/test/noted-repeats': { 'repeat, nothing changed': 'duplicate, nothing changed' },
  'queue/attempts.both': { 'this worker no longer has the job': 'This worker no longer owns job' },
  'raft/membership/recovery': { 'must have a configuration': "must have a 'configuration'" },
};
