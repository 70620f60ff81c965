/**
 * Validates the Raft and disk flags of a `balsa bench` configuration (a `Point`), and rejects
 * combinations that contradict each other, such as a heartbeat interval that is too long for the
 * election timeout. The errors name command-line flags rather than cluster options.
 */

import { invalidOption, invalidValue } from '../../src/base/options/options.js';
import { inflightBytesMax, inflightEntriesMax } from '../../src/cluster/inflight-window.js';
import { electionTimeoutOf, heartbeatOf, type Point } from './point.js';

/** An upper bound for the bytes that the codec adds to a value. */
const encodingBytes = 8;

/** Throws `RAFT_INVALID_OPTION` if the point's flags conflict. */
export function checkRaftFlags(point: Point): void {
  const { readMode, checkQuorum, syncMs, syncPolicy = 'always' } = point;
  const [heartbeatMs, timeoutMs] = [heartbeatOf(point), electionTimeoutOf(point)];
  if (2 * heartbeatMs > timeoutMs) {
    const expected = `at most half of the election timeout of ${timeoutMs} ms, or --election-timeout-ms ${2 * heartbeatMs} or more`;
    throw invalidValue('--heartbeat-ms', heartbeatMs, expected);
  }
  if (readMode === 'lease' && checkQuorum === 'off') {
    const expected = '--check-quorum on, or --read-mode read-index';
    throw invalidOption('--read-mode', "is 'lease', which requires CheckQuorum", expected);
  }
  if (syncMs !== undefined && syncPolicy !== 'always') {
    const found = `is '${syncPolicy}', so writes would not wait for --sync-ms`;
    throw invalidOption('--sync-policy', found, 'only one of these flags');
  }
  checkSizes(point);
}

function checkSizes(point: Point): void {
  const { valueBytes, entryBytesMax = 2 ** 20 } = point;
  const neededBytes = 2 * (valueBytes + encodingBytes);
  if (neededBytes > entryBytesMax) {
    const found = `is ${valueBytes}, but an encoded value must fit into half of a log entry`;
    throw invalidOption('--value-bytes', found, `--entry-bytes-max ${neededBytes} or more`);
  }
  const windows = [
    ['--inflight-entries-max', point.inflightEntriesMax, inflightEntriesMax({ entryBytesMax })],
    ['--inflight-bytes-max', point.inflightBytesMax, inflightBytesMax({ entryBytesMax })],
  ] as const;
  for (const [flag, value, { accept, expected }] of windows) {
    if (value === undefined || accept(value, flag) !== undefined) continue;
    throw invalidValue(flag, value, `${expected}, or an --entry-bytes-max above ${entryBytesMax}`);
  }
}
