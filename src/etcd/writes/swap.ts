/** `cas` on etcd. etcd compares bytes, but one value may be stored in more than one encoding. */

import type { CheckedCall } from '../../api/call-options.js';
import type { Codec } from '../../api/codec.js';
import { areEqual } from '../../api/writes/plans.js';
import type { Connection } from '../connection/connection.js';
import { revisionIs, valueIs } from '../connection/request.js';
import type { Given, Received } from '../protobuf/messages.js';
import { withAttempts } from './attempts.js';
import type { Writer } from './writer.js';

/** The values are encoded. `undefined` stands for a key that does not exist. */
interface Swap {
  readonly key: Uint8Array;
  readonly expected: Uint8Array | undefined;
  readonly value: Uint8Array | undefined;
}

/** A longer expected value is compared here. Beside the new one, it may not fit in a request. */
const comparedBytesMax = 2 ** 14;

export interface SwapParts {
  readonly connection: Connection;
  readonly writer: Writer;
  readonly codec: Codec;
}

export interface Swapped {
  readonly succeeded: boolean;
  readonly revision: number;
  /** What is there instead of the expected value. */
  readonly found: Received<'KeyValue'> | undefined;
}

export function compareAndSwap(
  { connection, writer, codec }: SwapParts,
  { key, expected, value }: Swap,
  call: CheckedCall,
): Promise<Swapped> {
  const remaining = connection.remainderOf(call);
  const success = [value ? { put: { key, value } } : { deleteRange: { key } }];
  const isExpected = (stored: Uint8Array): boolean =>
    expected !== undefined && areEqual(stored, expected, codec);
  const read = async (): Promise<Swapped> => {
    const { header, kvs } = await connection.call('range', { key }, remaining());
    return { succeeded: false, revision: header?.revision ?? 0, found: kvs[0] };
  };
  return withAttempts(async (attempts) => {
    const swapIf = async (condition: Given<'Compare'>): Promise<Swapped> => {
      const transaction = { compare: [condition], success, failure: [{ range: { key } }] };
      const { succeeded, revision, responses } = await writer.send(
        transaction,
        remaining,
        attempts,
      );
      return { succeeded, revision, found: succeeded ? undefined : responses?.[0]?.range?.kvs[0] };
    };
    let result =
      expected && expected.length > comparedBytesMax
        ? await read()
        : await swapIf(expected ? valueIs(key, expected) : revisionIs(key, 0));
    while (result.found && isExpected(result.found.value)) {
      result = await swapIf(revisionIs(key, result.found.modRevision));
    }
    return result;
  });
}
