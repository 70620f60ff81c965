/**
 * The titles of the last release's tests that cannot pass in a later one, by the reason. Only what
 * the promise excludes is a reason (docs/compatibility.md). Empty the lists after each release.
 */
export const exceptions: Record<string, string[]> = {
  'the way back: a later release may write a later format': [
    'the queue writes the keys and records of version 2 (balsa)',
  ],
  'a wrong result: lost data was resent only after a heartbeat response, which proves no loss': [
    'an answered heartbeat with a full window lets one empty probe through (etcd)',
    'pitfall 26: a part that was lost is sent again, and not before its time',
  ],
  'text for people: these transcripts list each message, and retries now leave with a heartbeat': [
    'transcript: deposed leader rejoins',
    'transcript: figure 8 old entry committed',
    'transcript: leader removes itself',
    'transcript: snapshot after compaction',
    'transcript: snapshot carries members',
    'transcript: snapshot part lost',
    'transcript: uncommitted change undone',
    'transcript: voter replaced',
    'transcript: window full',
  ],
  'text for people: these compare the labels of the calls on a page, which now have parentheses': [
    'the page of a failed seed has the calls of a cache, and none of its keys',
    'the page has the calls and the jobs of a queue, and none of its keys',
  ],
  'two releases differ, and the later one stands: since 0.6.0, an entry just read may outlast a burst':
    ['keys of version 1 keep their meaning (balsa)'],
  'a wrong result: a command has run, and its result of 4,097 bytes was lost': [
    'what a machine throws fails its own call, and all nodes go on alike',
  ],
};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files. Empty this after each release, too.
 */
export const searchedTexts: Record<string, Record<string, string>> = {
  'cli/start.both': {
    "told('writes')": "told('resumed')",
    "'back', 'cut off', 'healed', 'agreed'": "'restarted', 'isolated', 'healed', 'converged'",
    'all are there': 'all present',
  },
  'cli/store/queue.both': { '1 to 256 bytes': 'limit is 256', '1 to 128 bytes': 'limit is 128' },
  'cluster/faults/named-clients.both': { 'cut this client off': 'disconnected this client' },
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
  'lab/test/noted-repeats': { 'repeat, nothing changed': 'duplicate, nothing changed' },
  'raft/membership/recovery': { 'must have a configuration': "must have a 'configuration'" },
  'queue/attempts.both': { 'this worker no longer has the job': 'This worker no longer owns job' },
};
