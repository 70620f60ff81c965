/**
 * The titles of the last release's tests that cannot pass in a later one, by the reason. Only what
 * the promise excludes is a reason (docs/upgrading.md). Empty the lists after each release.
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
  'two releases differ, and the later one stands: since 0.6.0, an entry just read may outlast a burst':
    ['keys of version 1 keep their meaning (balsa)'],
  'a wrong result: a command has run, and its result of 4,097 bytes was lost': [
    'what a machine throws fails its own call, and all nodes go on alike',
  ],
};
