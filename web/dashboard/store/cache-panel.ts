/**
 * The caches panel in the web dashboard's store view. It polls the server and lists each cache with
 * its size, size limit, hit ratio and evictions, and a button to clear it. The panel is hidden if
 * the store has no caches.
 */
import type { CacheRow, Reads } from '../../../src/lab/recording/store-view.ts';
import { element } from '../elements.ts';
import { bytesText, countText, escapeInvisible } from './figures.ts';
import { Panel, type StoreContext } from './panel.ts';
import { type Cell, Table } from './table.ts';

export function cachePanel({ sendQuery, change, isShown }: StoreContext): Panel<'caches'> {
  const clearOf = ({ name }: CacheRow): Cell => {
    const label = `Clear cache ${escapeInvisible(name)}`;
    const question = `${label}? Your application will have to reload every value.`;
    return [{ text: 'Clear', label, act: () => change({ order: 'clear-cache', name }, question) }];
  };
  const table = new Table<CacheRow>('caches', [
    { head: 'Cache', kind: 'code', of: ({ name }) => escapeInvisible(name) },
    { head: 'Entries', kind: 'number', of: ({ entries }) => countText(entries) },
    { head: 'Size', kind: 'number', of: ({ bytes }) => bytesText(bytes) },
    {
      head: 'Size limit',
      kind: 'number',
      of: (row) => (row.bytesMax ? bytesText(row.bytesMax) : '–'),
    },
    { head: 'Hit ratio', kind: 'number', of: ratioText },
    { head: 'Last minute', kind: 'number', of: ({ recent }) => ratioText(recent) },
    { head: 'Evictions', kind: 'number', of: ({ evictions }) => countText(evictions) },
    { head: 'Actions', kind: 'for-changes', of: clearOf },
  ]);
  return new Panel(sendQuery, {
    part: 'caches',
    question: () => (isShown() ? {} : undefined),
    show: ({ rows }, { isFirst }) => {
      table.show(rows, ({ name }) => name);
      element('store-caches').hidden = isFirst && rows.length === 0;
      return '';
    },
  });
}

function ratioText({ hits, misses }: Reads): string {
  return hits + misses === 0 ? '–' : `${((100 * hits) / (hits + misses)).toFixed(1)}%`;
}
