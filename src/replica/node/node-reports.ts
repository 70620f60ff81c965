/**
 * Builds the diagnostic reports that tools such as the dashboard and the CLI request from a node:
 * resource usage, write latency, key prefixes, keys, locks, election status and the log entry that
 * contains a given write. Reports are plain JSON and never change the store.
 */

import { systemClock } from '../../base/time/clock.ts';
import type { ElectionStatus, Raft } from '../../raft/index.ts';
import { type LockSurvey, surveyLocks } from '../../state-machine/queries/lock-survey.ts';
import {
  type KeyFacts,
  listKeys,
  type PrefixSurvey,
  surveyPrefixes,
} from '../../state-machine/queries/survey.ts';
import type { StateMachine } from '../../state-machine/state-machine.ts';
import type { Work } from '../../state-machine/work.ts';
import type { StoredLog } from '../../storage/storage.ts';
import { entryOfBatch } from '../log-tail.ts';
import type { Replica } from '../replica.ts';
import type { NodeUsage } from '../usage-monitor.ts';
import type { Latency, WriteLatency } from './write-latency.ts';

/** The result type of each report, by name. */
export interface Reports {
  readonly usage: NodeUsage & { readonly rssBytes: number };
  readonly latency: Latency;
  readonly prefixes: PrefixSurvey;
  /** One page of keys. Pass `next` as `from` to get the next page. */
  readonly keys: { readonly rows: readonly KeyFacts[]; readonly next?: string };
  readonly locks: LockSurvey;
  /**
   * The election timer and recently denied votes. Times are real ms, even if the cluster runs in
   * slow motion.
   */
  readonly election: Pick<ElectionStatus, 'refusals'> & {
    readonly timer?: { readonly timeoutMs: number; readonly leftMs: number };
  };
  /** The log entry that contains the query's batch of commands, if this node has it. */
  readonly write: { readonly entry?: { readonly index: number; readonly term: number } };
}

/**
 * The parameters of a report, which ignores those that it does not need. Keys and prefixes are
 * encoded with one character per byte (Latin-1).
 */
export interface ReportQuery {
  readonly prefix?: string;
  readonly from?: string;
  /** A longer prefix whose keys `prefixes` groups one level further down, and `keys` leaves out. */
  readonly deeper?: string;
  /**
   * With `firstSerial`, identifies the batch that `write` looks for in the entries after
   * `afterIndex`.
   */
  readonly clientId?: number;
  readonly firstSerial?: number;
  readonly afterIndex?: number;
}

/** The parts of a node that reports are built from. */
export interface ReportSources {
  readonly machine: StateMachine;
  readonly replica: Replica;
  readonly raft: Raft;
  readonly log: StoredLog;
  /** Returns the real time in ms until the Raft core has advanced by `ticks`. */
  readonly msUntil: (ticks: number) => number;
  readonly latency: WriteLatency;
  /** The size of the largest response that every link can carry. */
  readonly bytesMax: number;
}

const keysMax = 25;
/** The space in a message that is reserved for everything other than the text of the rows. */
const headBytes = 1_536;

/**
 * Builds the named report, dropping rows that would not fit into one message. The result is a
 * generator (`Work`) that yields during long scans, so that the node can keep running.
 */
export function* reportOf(
  { machine, replica, raft, log, msUntil, latency, bytesMax }: ReportSources,
  name: keyof Reports,
  { prefix = '', from = '', deeper = '', ...batch }: ReportQuery,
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
    case 'write': {
      const entry = entryOfBatch(log, { clientId: 0, firstSerial: 0, afterIndex: 0, ...batch });
      return entry ? { entry } : {};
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
