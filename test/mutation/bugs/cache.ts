/** The cache: its bound, its ledger, tags and loads. */
import type { Edit, Mutant } from '../mutant.js';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `features/cache/${file}.js`, find, replace });
const danger = 'a danger of this design';

const bugs: readonly Mutant[] = [
  {
    id: 'cache-page-unchecked',
    title: 'a writer of a cache uses room that a sweep has taken back',
    seen: danger,
    edits: [editOf('writes/batch')('if (this.spentBytes > 0)', 'if (false)')],
  },
  {
    id: 'cache-state-unchecked',
    title: 'two writers of a cache get the same room',
    seen: danger,
    edits: [editOf('capacity/space-allocator')('keys.taken, wanted)', 'keys.taken, bytes)')],
  },
  {
    id: 'cache-refund-unread',
    title: 'a sweep frees the room of a record that is still there',
    seen: danger,
    edits: [
      editOf('capacity/eviction-pass')(
        'await deleteUnchanged(space, items)',
        'await deleteUnchanged(space, victims)',
      ),
    ],
  },
  {
    id: 'cache-bound-not-lowered',
    title: 'an older handle of a cache ignores the lower bound of a newer one',
    seen: danger,
    edits: [
      editOf('capacity/size-limit')('Math.min(this.bytesMax, state.bytesMax)', 'this.bytesMax'),
    ],
  },
  {
    id: 'cache-fill-unconditional',
    title: 'a load that began before a delete stores its value',
    seen: 'every look-aside cache without leases (stale set)',
    edits: [editOf('loads/load-locks')('tags, condition: isLockWithToken(lock.token)', 'tags')],
  },
  {
    id: 'cache-shares-any-load',
    title: 'a caller shares a load that began before an invalidation',
    seen: 'every map of running promises by key',
    edits: [
      editOf('loads/loader')(
        'const shared = this.#attempts.get(request.key);',
        `const shared = this.#attempts.get(request.key) ??
          [...this.#runs.values()].find((run) => run.key === request.key)?.result;`,
      ),
      editOf('loads/loader')('result: fill(),', 'key: request.key, result: fill(),'),
    ],
  },
  {
    id: 'cache-token-not-compared',
    title: 'an invalidated entry is valid again once its tag is used again',
    seen: danger,
    edits: [editOf('reader')('=== token)', '!== undefined)')],
  },
  {
    id: 'cache-evicts-by-estimate',
    title: 'a sweep evicts for overwrites, although its count shows free space',
    seen: 'balsa 00f78ef',
    edits: [editOf('capacity/eviction-pass')('liveBytes <= fullBytes', 'false')],
  },
  {
    id: 'cache-drops-tags',
    title: 'a load drops the tags of the valid entry that it replaces',
    seen: 'balsa 00f78ef',
    edits: [editOf('reader')('validTags: tags', 'validTags: []')],
  },
];

export const cache: readonly Mutant[] = bugs.map((bug) => ({ ...bug, cache: true }));
