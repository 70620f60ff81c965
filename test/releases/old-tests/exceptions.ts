/**
 * The titles of the last release's tests that cannot pass in a later one, by the reason. Only what
 * the promise excludes is a reason (docs/upgrading.md). Empty the lists after each release.
 */
export const exceptions: Record<string, string[]> = {
  'the way back: a later release may write a later format': [
    'the queue writes the keys and records of version 2 (balsa)',
  ],
};
