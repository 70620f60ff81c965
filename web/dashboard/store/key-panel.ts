/**
 * The key browser in the web dashboard's store view. For the current key prefix, one table breaks
 * down the space used by sub-prefix, and another lists the keys with their values and buttons to
 * edit and delete them. The user navigates by clicking a prefix, typing one or going up a level.
 */
import type { KeyRow, PrefixRow } from '../../../src/lab/recording/store-view.ts';
import { durationText } from '../../../src/lab/recording/times.ts';
import { counted } from '../../shared/words.ts';
import { element } from '../elements.ts';
import { bytesText, countText, escapeInvisible } from './figures.ts';
import { KeyEditor } from './key-editor.ts';
import { Panel, prefixOfFilter, type StoreContext } from './panel.ts';
import { type Cell, Table } from './table.ts';

export class KeyPanel {
  readonly panels: readonly [Panel<'prefixes'>, Panel<'keys'>];
  readonly #context: StoreContext;
  readonly #editor: KeyEditor;
  readonly #input = element<HTMLInputElement>('key-prefix');
  #prefix = '';
  #bytes = 0;

  readonly #prefixes = new Table<PrefixRow>('prefixes', [
    { head: 'Prefix', kind: 'wide', of: (row) => this.#nameOf(row) },
    { head: 'Share', kind: 'bar', of: ({ bytes }) => ({ share: bytes / this.#bytes }) },
    { head: 'Keys', kind: 'number', of: ({ keys }) => countText(keys) },
    { head: 'Size', kind: 'number', of: ({ bytes }) => bytesText(bytes) },
  ]);

  readonly #keys = new Table<KeyRow>('keys', [
    { head: 'Key', kind: 'code', of: ({ label }) => escapeInvisible(label) },
    { head: 'Value', kind: 'code', of: (row) => this.#valueOf(row) },
    { head: 'Size', kind: 'number', of: ({ valueBytes }) => bytesText(valueBytes) },
    { head: 'TTL', kind: 'number', of: ttlText },
    { head: 'Actions', kind: 'for-changes', of: (row) => this.#changesOf(row) },
  ]);

  constructor(context: StoreContext) {
    this.#context = context;
    this.#editor = new KeyEditor(context);
    const question = () => (context.isShown() ? { prefix: this.#prefix } : undefined);
    this.panels = [
      new Panel(context.sendQuery, {
        part: 'prefixes',
        question,
        show: ({ rows }) => this.#sum(rows),
      }),
      new Panel(context.sendQuery, {
        part: 'keys',
        question,
        show: ({ rows }) => this.#list(rows),
      }),
    ];
    element('key-search').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#choose(prefixOfFilter(this.#input.value));
    });
    element('key-up').addEventListener('click', () => {
      this.#choose(
        this.#prefix
          .replace(/(?<![^/:])[^/:]*[/:]?$/, '')
          .replace(/^balsa-(queue|cache)\/v1\/$/, ''),
      );
    });
  }

  #choose(prefix: string): void {
    this.#prefix = prefix;
    this.#input.value = prefix;
    element('key-up').hidden = prefix === '';
    for (const panel of this.panels) panel.reset();
  }

  #sum(rows: readonly PrefixRow[]): string {
    this.#bytes = rows.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#prefixes.show(rows, ({ kind, prefix }) => `${kind} ${prefix}`);
    const keys = rows.reduce((sum, row) => sum + row.keys, 0);
    return `${counted(keys, 'key')}, ${bytesText(this.#bytes)}`;
  }

  #list(rows: readonly KeyRow[]): string {
    this.#keys.show(rows, ({ key }) => key);
    if (rows.length > 0) return '';
    if (this.#prefix === '') return 'No application keys found.';
    const prefix = escapeInvisible(this.#prefix);
    return `No application keys found. The filter is a prefix, so a key must begin with ${prefix}`;
  }

  #nameOf({ kind, prefix, name = '' }: PrefixRow): Cell {
    if (kind === 'leaves') return 'keys at this level';
    if (kind === 'rest') return 'all other prefixes';
    const texts = {
      prefix,
      queue: `queue ${name}`,
      cache: name ? `cache ${name}` : 'caches',
      once: `idempotency records ${name}`.trimEnd(),
    };
    return { text: escapeInvisible(texts[kind]), act: () => this.#choose(prefix) };
  }

  #valueOf({ key, kind, label, preview }: KeyRow): Cell {
    if (kind === 'once') return 'stored result of a write';
    const { sendQuery, showText } = this.#context;
    const act = async (): Promise<void> => {
      const response = await sendQuery('value', { key });
      showText(escapeInvisible(label), response.isDone ? response.answer : response.text);
    };
    return { text: escapeInvisible(preview ?? 'Show value'), act };
  }

  #changesOf({ key, kind, revision }: KeyRow): Cell {
    if (kind !== 'key') return [];
    const label = `Delete ${escapeInvisible(key)}`;
    const act = () => this.#context.change({ order: 'delete-key', key, revision }, `${label}?`);
    const edit = () => void this.#editor.open(key);
    return [
      { text: 'Edit', label: `Edit ${escapeInvisible(key)}`, act: edit },
      { text: 'Delete', label, act },
    ];
  }
}

function ttlText({ ttlMs, hasLease }: KeyRow): string {
  if (ttlMs !== undefined) return durationText(ttlMs);
  return hasLease ? 'lease' : '–';
}
