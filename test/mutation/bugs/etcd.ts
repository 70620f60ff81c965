/** The store on etcd: its leases, its repeats, its locks and its watches. */
import type { Edit, Mutant } from '../mutant.js';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `etcd/${file}.js`, find, replace });
const pool = editOf('leases/ttl-pool');
const danger = 'a danger of this design';

const bugs: readonly Mutant[] = [
  {
    id: 'listed-empty-lease-revoked',
    title: 'a lease is revoked because etcd lists no key for it',
    seen: 'balsa 0.4.0',
    edits: [
      pool(
        'this.#empty.add(id, () => this.forget(lease));',
        'await revokeLease(this.#connection, id);',
      ),
    ],
  },
  {
    id: 'etcd-write-sent-again',
    title: 'a write that etcd may have done is sent again without an idempotency key',
    seen: danger,
    edits: [editOf('connection/connection')('write?.isRepeatable ?? true', 'true')],
  },
  {
    id: 'etcd-timeout-rejected',
    title: 'a write that etcd has not answered counts as rejected',
    seen: danger,
    edits: [editOf('failure')("answer === undefined ? 'open'", "answer === undefined ? 'none'")],
  },
  {
    id: 'idempotency-key-unchecked',
    title: 'a repeated write does not compare its idempotency key',
    seen: danger,
    edits: [editOf('writes/idempotency-keys')('revisionIs(key, idempotencyKey.revision), ', '')],
  },
  {
    id: 'watch-resumes-at-present',
    title: 'a watch whose stream has broken goes on at the present',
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
    title: 'a waiter takes the lock as soon as the key right before its own is gone',
    seen: danger,
    edits: [editOf('locks/wait-queue')('this.forget(before.createRevision);', 'return true;')],
  },
];

export const etcd: readonly Mutant[] = bugs.map((bug) => ({ ...bug, etcd: true }));
