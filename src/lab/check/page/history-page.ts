/**
 * A page of histories, similar to Porcupine's: one file that needs no network.
 *
 * Operations are bars, in one row for each client. A dot on a bar shows when the operation takes
 * effect in the linearization. An operation that has no place is red. Above them stand the leaders
 * of the cluster and its faults.
 */

import { checkOption, listOf, type Option } from '../../../base/options/options.js';
import { type Nanoseconds, shown } from '../event.js';
import type { HistoryResult, KeyResult } from '../history-check.js';
import type { Json } from '../json.js';
import { clientOf, fullLabelOf, labelOf } from '../label.js';
import { compare, type Operation } from '../operation.js';
import type { PageKey } from './page-key.js';
import { webPage } from './web-page.js';

/** A fault, or anything else that happened meanwhile. */
export interface Band {
  /** Its label on the page. */
  readonly name: string;
  /** When it began. */
  readonly at: Nanoseconds;
  /** `undefined`: to the end. */
  readonly until?: Nanoseconds | undefined;
}

/** Who led the cluster in a term. */
export interface PageLeader {
  /** The name of the node. */
  readonly leader: string;
  /** The term in which it led. */
  readonly term: number;
  /** When it began to lead. */
  readonly at: Nanoseconds;
  /** `undefined`: to the end. */
  readonly until?: Nanoseconds | undefined;
}

/** One history on the page. */
export interface PageHistory {
  /** The name on the page, such as the file. */
  readonly name: string;
  /** What `checkHistory` resolved to. */
  readonly result: HistoryResult;
  /** Faults to draw along the time axis. */
  readonly bands?: readonly Band[];
  /** Leaders to draw along the time axis. */
  readonly leaders?: readonly PageLeader[];
}

const historyOption: Option<PageHistory> = {
  expected: 'a history with the result of checkHistory',
  accept: (history) => {
    const { result } = history as PageHistory;
    return Array.isArray(result.keys) ? (history as PageHistory) : undefined;
  },
};

/** The whole page as HTML. Throws `RAFT_INVALID_OPTION`. */
export function historyPage(histories: readonly PageHistory[]): string {
  const list = checkOption(listOf(historyOption, 'histories'), 'histories', histories);
  const keys = list.flatMap((history) => history.result.keys.map((key) => keyOf(history, key)));
  const order = { illegal: 0, unknown: 1, linearizable: 2 } as const;
  keys.sort((a, b) => order[a.verdict] - order[b.verdict]);
  const title = list.map(({ name }) => name).join(', ');
  return webPage('history', { title: `${title}: history`, data: { keys } as unknown as Json });
}

function keyOf({ name, bands = [], leaders = [] }: PageHistory, result: KeyResult): PageKey {
  const { key = null, verdict, exhausted, operations, linearization, stuck, reason } = result;
  const isOfKey = key !== null;
  const first = firstTime(operations, [...bands, ...leaders]);
  const micros = (time: Nanoseconds): number => Number(BigInt(time) - BigInt(first)) / 1_000;
  const numbers = new Map(operations.map((operation, at) => [operation, at]));
  const numberOf = (operation: Operation): number => numbers.get(operation) ?? -1;
  return {
    history: name,
    key,
    verdict,
    exhausted: exhausted ?? null,
    operations: operations.map((operation) => [
      clientOf(operation),
      micros(operation.invokedAt),
      operation.completedAt === undefined ? null : micros(operation.completedAt),
      operation.outcome,
      isOfKey ? labelOf(operation) : fullLabelOf(operation),
      operation.line,
      operation.error ?? null,
      isOfKey ? leftBy(operation) : null,
    ]),
    linearization: linearization.map(numberOf),
    stuck: stuck.map(numberOf),
    reason: reason ?? null,
    bands: bands.map(({ name: band, at, until }) => [
      band,
      micros(at),
      until === undefined ? null : micros(until),
    ]),
    reigns: leaders.map(({ leader, term, at, until }) => [
      leader,
      term,
      micros(at),
      until === undefined ? null : micros(until),
    ]),
  };
}

function firstTime(
  operations: readonly Operation[],
  others: readonly Pick<Band, 'at'>[],
): Nanoseconds {
  const times = others.map(({ at }) => at).concat(operations[0]?.invokedAt ?? []);
  return times.sort(compare)[0] ?? 0;
}

function leftBy({ op, value, outcome }: Operation): string | null {
  if (op === 'get' || outcome === 'fail') return null;
  return op === 'delete' ? 'absent' : value === null ? 'absent' : shown(value);
}
