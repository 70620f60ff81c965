/**
 * The dashboard's key browser. `KeyBrowser` reports which key prefixes take up space in the store,
 * lists keys page by page with value previews, and formats a single value as text.
 *
 * Listings come from diagnostic reports that are requested from a node (`node-reports.ts`), and
 * values from ordinary reads. The keys that balsa uses internally for queues, caches and
 * idempotency records (`once`) are labelled as such. They and the adapters' records are left out of
 * a listing unless its prefix selects them.
 */
import { anyKey, keyBytes, keyText } from '../../../api/key-range.ts';
import { onceRange } from '../../../api/once-records.ts';
import { isRaftError } from '../../../base/errors.ts';
import {
  featurePrefix as cachePrefix,
  rootPrefix as cacheRoot,
} from '../../../features/cache/format/keys.ts';
import { rootPrefix } from '../../../features/queue/keys.ts';
import { nameBelow } from '../../../features/shared/names.ts';
import type { Reports } from '../../../status/status.ts';
import type {
  KeyRow,
  PrefixRow,
  StoreQueries,
  StoreResponses,
} from '../../recording/store-view.ts';
import { ownerOf } from '../../values/internal-keys.ts';
import type { LiveStore } from '../live-cluster.ts';
import type { NodeReports } from './node-reports.ts';
import { QueryCache } from './query-cache.ts';
import { previewOf, textOf } from './value-text.ts';

/** Larger values are not read for a preview in the key list. */
const previewBytesMax = 2 ** 14;
const valueLengthMax = 100_000;

export class KeyBrowser {
  readonly #store: LiveStore;
  readonly #nodes: NodeReports;
  readonly #surveys = new QueryCache<Reports['prefixes']>();

  constructor(store: LiveStore, nodes: NodeReports) {
    this.#store = store;
    this.#nodes = nodes;
  }

  async prefixes(prefix: string): Promise<StoreResponses['prefixes']> {
    const { rows, leaves, total } = await this.#surveys.get(prefix, () => {
      const deeper = prefix.startsWith(cachePrefix) ? cacheRoot : rootPrefix;
      return this.#nodes.prefixes({ prefix: bytesOfKey(prefix), deeper });
    });
    const shown = [...rows, leaves];
    const sum = (of: 'keys' | 'bytes'): number => shown.reduce((all, row) => all + row[of], 0);
    const rest = { keys: total.keys - sum('keys'), bytes: total.bytes - sum('bytes') };
    const all: PrefixRow[] = [
      ...rows.map((row) => ({ ...row, ...meaningOf(keyOfBytes(row.prefix)) })),
      { kind: 'leaves', prefix, ...leaves },
      { kind: 'rest', prefix, ...rest },
    ];
    return { rows: all.filter(({ keys }) => keys > 0) };
  }

  async page({ prefix, from = '' }: StoreQueries['keys']): Promise<StoreResponses['keys']> {
    const { rows, next } = await this.#list(prefix, from);
    const shown = rows.map(async (facts): Promise<KeyRow> => {
      const key = keyOfBytes(facts.key);
      const kind: KeyRow['kind'] = ownerOf(key) ?? 'key';
      const row = { ...facts, key, kind, label: key };
      if (kind === 'once') return { ...row, label: key.slice(onceRange.prefix.length) };
      if (facts.valueBytes > previewBytesMax) return row;
      return { ...row, preview: await this.#read(key, previewOf) };
    });
    return { rows: await Promise.all(shown), next: next && keyOfBytes(next) };
  }

  value(key: string): Promise<string> {
    return this.#read(key, (value) => textOf(value, valueLengthMax));
  }

  /**
   * Reads and formats a value. A decoding error is returned as text, so that one unreadable value
   * does not fail the whole list.
   */
  async #read(key: string, show: (value: unknown) => string): Promise<string> {
    try {
      const value = await this.#store.get(keyBytes(key, anyKey));
      return value === undefined ? '(deleted)' : show(value);
    } catch (error) {
      const codes = ['RAFT_VALUE_UNREADABLE', 'RAFT_INVALID_OPTION'] as const;
      if (codes.some((code) => isRaftError(error, code))) return `(${(error as Error).message})`;
      throw error;
    }
  }

  /** Fetches one page of keys. The keys of single queues and caches are listed one level deeper. */
  #list(prefix: string, from: string): Promise<Reports['keys']> {
    const deeper = prefix.startsWith(cachePrefix) ? cacheRoot : rootPrefix;
    const query = { prefix: bytesOfKey(prefix), from: bytesOfKey(from), deeper };
    return this.#nodes.fromLeader('keys', query);
  }
}

/** Encodes a key as node reports expect it: one Latin-1 character per byte. */
export function bytesOfKey(key: string): string {
  return Buffer.from(keyBytes(key, anyKey)).toString('latin1');
}

function keyOfBytes(latin1: string): string {
  return keyText(Buffer.from(latin1, 'latin1'));
}

function meaningOf(prefix: string): Pick<PrefixRow, 'kind' | 'prefix' | 'name'> {
  if (ownerOf(prefix) === 'once') {
    return { kind: 'once', prefix, name: prefix.slice(onceRange.prefix.length) };
  }
  if (prefix === cachePrefix) return { kind: 'cache', prefix };
  for (const [kind, root] of [
    ['queue', rootPrefix],
    ['cache', cacheRoot],
  ] as const) {
    const isOne = prefix.startsWith(root) && /^[^/]+\/$/.test(prefix.slice(root.length));
    if (isOne) return { kind, prefix, name: nameBelow(root, prefix) };
  }
  return { kind: 'prefix', prefix };
}
