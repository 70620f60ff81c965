/**
 * Bugs in the rules for calls inside a transaction or `withLock`. They concern both engines, and are
 * searched for on the simulated etcd because that runs the generated store programs.
 */
import type { Edit, Mutant } from '../mutant.ts';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `api/${file}.ts`, find, replace });
const release = 'balsa 0.8.0';

const bugs: readonly Mutant[] = [
  {
    id: 'write-escapes-transaction',
    title: 'a write on the store inside a transaction is applied instead of refused',
    seen: release,
    edits: [
      editOf('writes/key-writes')('refuseInTransaction(client, name, insteadOf[method]);', ';'),
    ],
  },
  {
    id: 'missing-await-commits',
    title: 'a transaction commits although its callback returned while a read was pending',
    seen: release,
    edits: [editOf('transactions/pending-calls')('{ reason: missingAwait() }', 'undefined')],
  },
  {
    id: 'deleted-range-still-read',
    title: 'a transaction still reads a key after it has deleted a range that contains the key',
    seen: "a risk of balsa's design",
    edits: [editOf('transactions/write-buffer')('return isDeleted ?', 'return false ?')],
  },
];

export const callContext: readonly Mutant[] = bugs.map((bug) => ({ ...bug, etcd: true }));
