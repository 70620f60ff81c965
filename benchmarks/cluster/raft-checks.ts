/**
 * Validates the Raft and disk flags of a `balsa bench` configuration (a `Point`), and rejects
 * combinations that contradict each other, such as a heartbeat interval that is too long for the
 * election timeout. The errors name command-line flags rather than cluster options.
 */

import { optionError } from '../../src/base/options/options.ts';
import { inflightBytesMax, inflightEntriesMax } from '../../src/cluster/inflight-window.ts';
import { electionTimeoutOf, heartbeatOf, type Point } from './point.ts';

/** An upper bound for the bytes that the codec adds to a value. */
const encodingBytes = 8;

/** Throws `RAFT_INVALID_OPTION` if the point's flags conflict. */
export function checkRaftFlags(point: Point): void {
  const { readMode, checkQuorum, syncMs, syncPolicy = 'always' } = point;
  const [heartbeatMs, timeoutMs] = [heartbeatOf(point), electionTimeoutOf(point)];
  if (2 * heartbeatMs > timeoutMs) {
    throw optionError(
      '--heartbeat-ms',
      `The heartbeat interval of ${heartbeatMs} ms is more than half of the election timeout ` +
        `of ${timeoutMs} ms. Use a shorter --heartbeat-ms, or --election-timeout-ms ` +
        `${2 * heartbeatMs} or more.`,
    );
  }
  if (readMode === 'lease' && checkQuorum === 'off') {
    throw optionError(
      '--read-mode',
      '--read-mode lease requires CheckQuorum. Use --check-quorum on, or --read-mode ' +
        'read-index.',
    );
  }
  if (syncMs !== undefined && syncPolicy !== 'always') {
    throw optionError(
      '--sync-policy',
      `--sync-ms cannot be combined with --sync-policy ${syncPolicy}, because writes would ` +
        'not wait for the sync. Remove one of these flags.',
    );
  }
  checkSizes(point);
}

function checkSizes(point: Point): void {
  const { valueBytes, entryBytesMax = 2 ** 20 } = point;
  const neededBytes = 2 * (valueBytes + encodingBytes);
  if (neededBytes > entryBytesMax) {
    throw optionError(
      '--value-bytes',
      `--value-bytes ${valueBytes} is too large, because an encoded value must fit into half ` +
        `of a log entry. Use smaller values, or --entry-bytes-max ${neededBytes} or more.`,
    );
  }
  const windows = [
    ['--inflight-entries-max', point.inflightEntriesMax, inflightEntriesMax({ entryBytesMax })],
    ['--inflight-bytes-max', point.inflightBytesMax, inflightBytesMax({ entryBytesMax })],
  ] as const;
  for (const [flag, value, { accept, expected }] of windows) {
    if (value === undefined || accept(value, flag) !== undefined) continue;
    throw optionError(
      flag,
      `${flag} is ${value}, but must be ${expected} when --entry-bytes-max is ` +
        `${entryBytesMax}. Lower it, or raise --entry-bytes-max.`,
    );
  }
}
