/** Bugs in the etcd-backed store: leases, retries, locks and watches. */
import type { Edit, Mutant } from '../mutant.ts';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `etcd/${file}.ts`, find, replace });
const pool = editOf('leases/ttl-pool');
const danger = "a risk of balsa's design";

const bugs: readonly Mutant[] = [
  {
    id: 'listed-empty-lease-revoked',
    title:
      'a lease is revoked just because etcd lists no keys for it, ' +
      'although keys may still be attached',
    seen: 'balsa 0.4.0',
    edits: [
      pool(
        'this.#empty.add(id, { revoke: () => this.#revoke(lease), forget: () => this.forget(lease) });',
        'await this.#revoke(lease);',
      ),
    ],
  },
  {
    id: 'etcd-write-sent-again',
    title: 'a write that etcd may already have applied is resent without an idempotency key',
    seen: danger,
    edits: [editOf('connection/connection')('write?.isRepeatable ?? true', 'true')],
  },
  {
    id: 'etcd-timeout-rejected',
    title: 'a write that got no response from etcd is reported as rejected',
    seen: danger,
    edits: [editOf('failure')("answer === undefined ? 'open'", "answer === undefined ? 'none'")],
  },
  {
    id: 'idempotency-key-unchecked',
    title: 'a retried write to etcd does not check whether its idempotency key was already used',
    seen: danger,
    edits: [editOf('writes/idempotency-keys')('revisionIs(key, revision), ', '')],
  },
  {
    id: 'watch-resumes-at-present',
    title:
      'after its stream breaks, an etcd watch resumes at the current revision and misses events',
    seen: danger,
    edits: [
      editOf('watches/watch')(
        'this.#overlaps ? Math.max(1, this.#next - 1) : this.#next',
        'this.#atCall ? this.#next : this.#timeline.revision + 1',
      ),
    ],
  },
  {
    id: 'waiter-overlooks-older-key',
    title:
      'on etcd, a waiter acquires a lock when its immediate predecessor leaves, ' +
      'without checking for earlier waiters',
    seen: danger,
    edits: [editOf('locks/wait-queue')('this.forget(before.createRevision);', 'return true;')],
  },
];

export const etcd: readonly Mutant[] = bugs.map((bug) => ({ ...bug, etcd: true }));
