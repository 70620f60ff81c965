/** The keys of a store for the page: what fills it, pages of keys, and their values as text. */
import { anyKey, keyBytes, keyText } from '../../../api/key-range.js';
import { onceRange } from '../../../api/once-records.js';
import { isRaftError } from '../../../errors.js';
import { inspectText } from '../../../print/inspect-text.js';
import { nameIn, rootPrefix, rulesKeyOf } from '../../../queue/keys.js';
import type { Reports } from '../../../status/status.js';
import { systemClock } from '../../../time/clock.js';
import type { Answers, KeyRow, PrefixRow, Questions } from '../../recording/store-view.js';
import type { LiveStore } from '../live-cluster.js';
import type { NodeReports } from './node-reports.js';

/** A list reads no longer value. */
const previewBytesMax = 2 ** 14;
const previewLengthMax = 200;
const valueLengthMax = 100_000;
/** The sizes of prefixes are kept so many times as long as it took to count them. */
const keptFactor = 20;
const keptMax = 32;

interface Kept {
  readonly survey: Promise<Reports['prefixes']>;
  untilMs: number;
}

export class KeyBrowser {
  readonly #store: LiveStore;
  readonly #nodes: NodeReports;
  /** By prefix. So the share of its time that a node spends counting is the same for any store. */
  readonly #kept = new Map<string, Kept>();

  constructor(store: LiveStore, nodes: NodeReports) {
    this.#store = store;
    this.#nodes = nodes;
  }

  async prefixes(prefix: string): Promise<Answers['prefixes']> {
    const { rows, leaves, total } = await this.#survey(prefix);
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

  async page({ prefix, from = '' }: Questions['keys']): Promise<Answers['keys']> {
    const query = { prefix: bytesOfKey(prefix), from: bytesOfKey(from), deeper: rootPrefix };
    const { rows, next } = await this.#nodes.ofLeader('keys', query);
    const shown = rows.map(async (facts): Promise<KeyRow> => {
      const key = keyOfBytes(facts.key);
      const kind = kindOf(key);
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

  /** A value that cannot be decoded must not hide the others. */
  async #read(key: string, show: (value: unknown) => string): Promise<string> {
    try {
      const value = await this.#store.get(key);
      return value === undefined ? '(deleted)' : show(value);
    } catch (error) {
      const codes = ['RAFT_VALUE_UNREADABLE', 'RAFT_INVALID_OPTION'] as const;
      if (codes.some((code) => isRaftError(error, code))) return `(${(error as Error).message})`;
      throw error;
    }
  }

  #survey(prefix: string): Promise<Reports['prefixes']> {
    const beganMs = systemClock.nowMs();
    const known = this.#kept.get(prefix);
    if (known !== undefined && known.untilMs > beganMs) return known.survey;
    const survey = this.#nodes.prefixes({ prefix: bytesOfKey(prefix), deeper: rootPrefix });
    const kept = { survey, untilMs: Number.POSITIVE_INFINITY };
    if (this.#kept.size === keptMax) this.#kept.clear();
    this.#kept.set(prefix, kept);
    survey.then(
      () => {
        kept.untilMs = beganMs + keptFactor * (systemClock.nowMs() - beganMs);
      },
      () => this.#kept.delete(prefix),
    );
    return survey;
  }
}

/** One line. */
export function previewOf(value: unknown): string {
  const limits = { maxArrayLength: 30, maxStringLength: previewLengthMax };
  const layout = { breakLength: Infinity, compact: true };
  return inspectText(value, { lengthMax: previewLengthMax, depth: 3, ...layout, ...limits });
}

export function textOf(value: unknown, lengthMax: number): string {
  const limits = { maxArrayLength: 1_000, maxStringLength: lengthMax };
  return inspectText(value, { lengthMax, depth: 20, ...limits });
}

export function kindOf(key: string): KeyRow['kind'] {
  if (key.startsWith(onceRange.prefix)) return 'once';
  return key.startsWith(rootPrefix) || key.startsWith(rulesKeyOf('')) ? 'queue' : 'key';
}

/** A key as the reports of a node have it. */
export function bytesOfKey(key: string): string {
  return Buffer.from(keyBytes(key, anyKey)).toString('latin1');
}

function keyOfBytes(latin1: string): string {
  return keyText(Buffer.from(latin1, 'latin1'));
}

function meaningOf(prefix: string): Pick<PrefixRow, 'kind' | 'prefix' | 'name'> {
  if (kindOf(prefix) === 'once') {
    return { kind: 'once', prefix, name: prefix.slice(onceRange.prefix.length) };
  }
  const isQueue =
    prefix.startsWith(rootPrefix) && /^[^/]+\/$/.test(prefix.slice(rootPrefix.length));
  return isQueue ? { kind: 'queue', prefix, name: nameIn(prefix) } : { kind: 'prefix', prefix };
}
