/**
 * The titles of the last release's tests that cannot pass in a later one, by the reason. Only what
 * the promise excludes is a reason (docs/upgrading.md). Empty the lists after each release.
 */
export const exceptions: Record<string, string[]> = {
  'the way back: a later release may write a later format': [
    'the queue writes the keys and records of version 2 (balsa)',
  ],
  'a wrong result: a command has run, and its result of 4,097 bytes was lost': [
    'what a machine throws fails its own call, and all nodes go on alike',
  ],
};
