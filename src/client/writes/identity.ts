/**
 * The _identity_ of a write with `once: { session, serial }`: a hash by which a retry is told from a
 * different write that reuses the serial number. Sessions store it with their cached responses, so
 * its inputs must never change. Locks, TTLs and leases do not count, and neither do the revisions
 * that an atomic write checks, because its retry reads them again.
 */
import { argumentsOf, type EncodedWrite, inKeyOrder } from '../../api/writes/write-hashes.ts';
import { withoutBufferMarks } from '../../protocol/encoding/tags.ts';
import { argumentsHashOf } from '../../protocol/once-record.ts';

export function identityOfWrite(write: EncodedWrite): Uint8Array {
  const operations =
    write.method === 'atomic'
      ? inKeyOrder(write.operations).map((one) =>
          one.kind === 'check' ? { ...one, revision: 0 } : one,
        )
      : write.operations;
  return argumentsHashOf([Buffer.from(write.method), ...argumentsOf({ ...write, operations })]);
}

export function identityOfCommand(machine: string, command: Uint8Array): Uint8Array {
  return argumentsHashOf([Buffer.from(`submit ${machine}`), withoutBufferMarks(command)]);
}
