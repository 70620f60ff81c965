/**
 * Decodes a node's response to a command for a user-defined state machine into the result of the
 * client's `submit` call, or into the error that the call rejects with.
 */
import type { SubmitResult } from '../../api/store.ts';
import { failureOf } from '../../api/write-outcome.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { outcome } from '../../protocol/outcome.ts';
import { decodeValue, type Value } from '../../protocol/value.ts';
import { machineThrew, resultLost } from '../failure.ts';
import type { CommandResponse } from './batch.ts';

/** Returns the result of a command, or throws the error that `submit` rejects with. */
export function submitResultOf(response: CommandResponse): SubmitResult {
  const { outcome: code, index, bytes, revision, cause } = response;
  if (code === outcome.failed) throw machineThrew(`${machineValue(bytes)}`, cause);
  if (code === outcome.resultLost) throw resultLost(`${machineValue(bytes)}`, revision);
  return decodeResult({ bytes, start: 0, end: bytes.length }, index, revision);
}

/** Decodes a result. If that fails, the error says that the command was applied nevertheless. */
export function decodeResult(encoded: ByteRange, index: number, revision: number): SubmitResult {
  try {
    return { index, result: decodeValue(encoded.bytes, encoded.start, encoded.end) };
  } catch (error) {
    throw undecodable(error, revision);
  }
}

/** Decodes a value or an error message of a custom state machine. */
export function machineValue(bytes: Buffer): Value {
  return decodeValue(bytes, 0, bytes.length);
}

function undecodable(error: unknown, revision: number): unknown {
  return failureOf(error, 'unknown', async () => ({ done: true, revision }));
}
