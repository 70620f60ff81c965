/** Bugs in the cache: its size limit, space accounting, tags and loads. */
import type { Edit, Mutant } from '../mutant.ts';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `features/cache/${file}.ts`, find, replace });
const danger = "a risk of balsa's design";

const bugs: readonly Mutant[] = [
  {
    id: 'cache-page-unchecked',
    title: 'a cache writer uses allocated space that an eviction pass has already reclaimed',
    seen: danger,
    edits: [editOf('writes/batch')('if (this.spentBytes > 0)', 'if (false)')],
  },
  {
    id: 'cache-state-unchecked',
    title: 'two cache writers are granted the same space',
    seen: danger,
    edits: [editOf('capacity/space-allocator')('keys.taken, wanted)', 'keys.taken, bytes)')],
  },
  {
    id: 'cache-refund-unread',
    title: "an eviction pass counts a record's space as free without deleting the record",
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
    title: 'an older cache handle ignores the lower size limit set by a newer handle',
    seen: danger,
    edits: [
      editOf('capacity/size-limit')('Math.min(this.bytesMax, state.bytesMax)', 'this.bytesMax'),
    ],
  },
  {
    id: 'cache-fill-unconditional',
    title: 'a cache load that began before its key was deleted still stores its stale value',
    seen: 'any look-aside cache without leases (stale set)',
    edits: [editOf('loads/load-locks')('tags, condition: isLockWithToken(lock.token)', 'tags')],
  },
  {
    id: 'cache-shares-any-load',
    title: 'a caller joins a cache load that began before an invalidation, and gets a stale value',
    seen: 'any cache that shares in-flight promises by key',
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
    title: 'an invalidated cache entry becomes valid again when its tag is reused',
    seen: danger,
    edits: [editOf('reader')('=== token)', '!== undefined)')],
  },
  {
    id: 'cache-evicts-by-estimate',
    title: 'overwrites cause cache evictions even though the eviction pass finds enough free space',
    seen: 'balsa 00f78ef',
    edits: [
      editOf('capacity/eviction-pass')('liveBytes <= fullBytesOf(capacity, writeBytes)', 'false'),
    ],
  },
  {
    id: 'cache-drops-tags',
    title: 'a cache load drops the tags of the valid entry that it replaces',
    seen: 'balsa 00f78ef',
    edits: [editOf('reader')('validTags: tags', 'validTags: []')],
  },
];

export const cache: readonly Mutant[] = bugs.map((bug) => ({ ...bug, cache: true }));
