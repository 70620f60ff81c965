/**
 * Lists the changes and exceptions that the last release's tests need to pass against the current
 * package. Only changes that docs/compatibility.md allows justify an entry. Empty the three lists
 * after each release.
 */
import { wholeStoreEdits } from './whole-store-edits.js';

/** The replacements in each compiled file. A file is named below test/, without its extension. */
type Edits = Record<string, Record<string, string>>;

/** The changelog's upgrade steps, applied to the old tests so that these still run. */
export const upgradeSteps: Record<string, Edits> = {
  'a range includes records only if it starts inside their prefix': wholeStoreEdits,
  'data directories have format 9': {
    'releases/stored-files.both.test': { ', 8, file)': ', 9, file)' },
  },
  'a store on etcd that needs plain writes passes exactlyOnce: false': {
    'etcd/outcomes.test': {
      'await stage(t);\n    for (const [at, forgery]':
        'await stage(t, { exactlyOnce: false });\n    for (const [at, forgery]',
    },
    'features/adapters/late-writes.test': {
      "openStore('etcd://etcd')": "openStore('etcd://etcd', { exactlyOnce: false })",
    },
    'lab/test/etcd-limits.both.test': {
      "simulatedOutcomesOn('etcd://db', {})":
        "simulatedOutcomesOn('etcd://db', { exactlyOnce: false })",
      "[{ faults: ['etcd'] }, 128]": "[{ faults: ['etcd'], exactlyOnce: false }, 128]",
    },
  },
};

/** The titles of the tests that check the very behavior that has changed, by the reason. */
export const exceptions: Record<string, string[]> = {
  'a wrong result: a failed plain write on etcd could undo a later one': [
    'on etcd, a plain store.set() still takes a single Put request*',
  ],
  'a raised limit: a write of 128 keys fits beside the hidden key of exactlyOnce': [
    'with retry, the error for too many operations explains why the limit is 127*',
  ],
  'rewritten history: changed code replayed commands that had no receipt': [
    'a state machine that gains its first version warns when it replays*',
  ],
  "a new name: the old release's manual and source lack RAFT_CLOCK_SKEW": [
    'every error code has a heading in docs/errors.md*',
    'every declared error code is used somewhere in src/',
  ],
};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files, without `.test`.
 */
export const searchedTexts: Edits = {};
