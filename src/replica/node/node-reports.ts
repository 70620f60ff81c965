/** What a node tells an operator about its store and its elections. Reports are JSON, and change nothing. */

import { systemClock } from '../../base/time/clock.js';
import type { ElectionStatus, Raft } from '../../raft/index.js';
import { type LockSurvey, surveyLocks } from '../../state-machine/queries/lock-survey.js';
import {
  type KeyFacts,
  listKeys,
  type PrefixSurvey,
  surveyPrefixes,
} from '../../state-machine/queries/survey.js';
import type { StateMachine } from '../../state-machine/state-machine.js';
import type { Work } from '../../state-machine/work.js';
import type { Replica } from '../replica.js';
import type { NodeUsage } from '../usage-monitor.js';
import type { Latency, WriteLatency } from './write-latency.js';

export interface Reports {
  readonly usage: NodeUsage & { readonly rssBytes: number };
  readonly latency: Latency;
  readonly prefixes: PrefixSurvey;
  /** `next` is the `from` of the next page. */
  readonly keys: { readonly rows: readonly KeyFacts[]; readonly next?: string };
  readonly locks: LockSurvey;
  /** The timer is in real time, also in slow motion. */
  readonly election: Pick<ElectionStatus, 'refusals'> & {
    readonly timer?: { readonly timeoutMs: number; readonly leftMs: number };
  };
}

/** Each is a key, with one character for each of its bytes. A report reads those that it needs. */
export interface ReportQuery {
  readonly prefix?: string;
  readonly from?: string;
  readonly deeper?: string;
}

export interface Reporter {
  readonly machine: StateMachine;
  readonly replica: Replica;
  readonly raft: Raft;
  /** The real time until so many more ticks of the core have passed. */
  readonly msUntil: (ticks: number) => number;
  readonly latency: WriteLatency;
  /** The longest answer that every link carries. */
  readonly bytesMax: number;
}

const keysMax = 25;
/** Room in a message for what is not a row, and in a row for what is not its text. */
const headBytes = 1_536;

export function* reportOf(
  { machine, replica, raft, msUntil, latency, bytesMax }: Reporter,
  name: keyof Reports,
  { prefix = '', from = '', deeper = '' }: ReportQuery,
): Work<Reports[keyof Reports]> {
  const fitting = <Row>(rows: readonly Row[]): Row[] => {
    let left = bytesMax - headBytes;
    return rows.filter((row, at) => {
      left -= 2 * JSON.stringify(row).length;
      return left >= 0 || at === 0;
    });
  };
  switch (name) {
    case 'usage':
      return { ...replica.usage.report, rssBytes: process.memoryUsage.rss() };
    case 'latency':
      return latency.take(systemClock.nowMs());
    case 'election': {
      const { timer, refusals } = raft.election;
      if (timer === undefined) return { refusals };
      const timeoutMs = msUntil(timer.timeoutTicks) - msUntil(0);
      return { timer: { timeoutMs, leftMs: msUntil(timer.leftTicks) }, refusals };
    }
    case 'prefixes': {
      const survey = yield* surveyPrefixes(machine, { prefix, deeper });
      return { ...survey, rows: fitting(survey.rows) };
    }
    case 'keys': {
      const query = { prefix, from, deeper, limit: keysMax + 1 };
      const found = yield* listKeys(machine, query, systemClock.nowMs());
      const rows = fitting(found.slice(0, keysMax));
      const next = found[rows.length]?.key;
      return { rows, ...(next !== undefined && { next }) };
    }
    case 'locks': {
      const survey = yield* surveyLocks(machine, Buffer.from(prefix, 'latin1').toString());
      return { ...survey, rows: fitting(survey.rows) };
    }
  }
}
