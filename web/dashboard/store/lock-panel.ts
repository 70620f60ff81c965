/**
 * The locks panel in the web dashboard's store view. It polls the server and lists the held locks,
 * optionally filtered by prefix, with their holders, their waiters and a button to break each lock.
 */
import type { LockRow, StoreResponses } from '../../../src/lab/recording/store-view.ts';
import { counted } from '../../shared/words.ts';
import { element } from '../elements.ts';
import { countText, escapeInvisible } from './figures.ts';
import { Panel, prefixOfFilter, type StoreContext } from './panel.ts';
import { type Cell, Table } from './table.ts';

export function lockPanel({ sendQuery, change, isShown }: StoreContext): Panel<'locks'> {
  const input = element<HTMLInputElement>('lock-prefix');
  const breakOf = ({ name, token, holder }: LockRow): Cell => {
    const label = `Break lock ${escapeInvisible(name)}`;
    const question = `${label}? Its holder (${escapeInvisible(holder)}) will lose the lock, but its code may keep running.`;
    return [
      { text: 'Break', label, act: () => change({ order: 'break-lock', name, token }, question) },
    ];
  };
  const table = new Table<LockRow>('locks', [
    { head: 'Lock', kind: 'code', of: ({ name }) => escapeInvisible(name) },
    { head: 'Holder', kind: 'wide', of: ({ holder }) => escapeInvisible(holder) },
    { head: 'Waiters', kind: 'wide', of: waitersText },
    { head: 'Actions', kind: 'for-changes', of: breakOf },
  ]);
  const show = ({ rows, count }: StoreResponses['locks']): string => {
    table.show(rows, ({ name }) => name);
    input.hidden = input.value === '' && count === rows.length;
    if (count === 0) return 'No locks are held.';
    const cut = `Showing ${rows.length} of ${counted(count, 'lock')}, most waiters first.`;
    return count > rows.length ? cut : '';
  };
  const question = () => (isShown() ? { prefix: prefixOfFilter(input.value) } : undefined);
  const panel = new Panel(sendQuery, { part: 'locks', question, show });
  input.addEventListener('change', () => panel.reset());
  return panel;
}

/**
 * Formats the number of waiters and the first few names, as in
 * `3: 4121 server.js ×2, 4122 server.js`.
 */
function waitersText({ waiters, waiting }: LockRow): string {
  if (waiters === 0) return '–';
  const names = [...new Set(waiting)].map((name) => {
    const count = waiting.filter((other) => other === name).length;
    return `${escapeInvisible(name)}${count > 1 ? ` ×${count}` : ''}`;
  });
  return `${countText(waiters)}: ${names.join(', ')}${waiters > waiting.length ? ', …' : ''}`;
}
