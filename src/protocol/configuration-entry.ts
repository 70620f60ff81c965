/**
 * Encodes and decodes the payload of a Raft configuration entry, the log entry that records a
 * membership change. The payload is the configuration as JSON, with `voters` always first so that
 * it can be recognized by its prefix.
 */
import { RaftError } from '../base/errors.ts';
import type { Configuration } from '../raft/index.ts';
import type { ByteRange } from './bytes.ts';

/** The prefix of every configuration payload. No command batch begins with these bytes. */
const beginning = '{"voters":[';

export function encodeConfiguration({ voters, ...others }: Configuration): Uint8Array {
  return Buffer.from(JSON.stringify({ voters, ...others }));
}

/**
 * Decodes a configuration. Throws `RAFT_STORAGE_CORRUPT` if the payload belongs to another kind of
 * entry.
 */
export function decodeConfiguration(payload: ByteRange): Configuration {
  const { bytes, start, end } = payload;
  if (isConfiguration(payload)) return JSON.parse(bytes.toString('utf8', start, end));
  throw new RaftError(
    'RAFT_STORAGE_CORRUPT',
    'A configuration entry in the Raft log is corrupt: it lists no voters. Replace the node, or restore a backup.',
  );
}

/**
 * Distinguishes a configuration from commands by the payload alone, for callers that do not know
 * the entry's kind.
 */
export function isConfiguration({ bytes, start, end }: ByteRange): boolean {
  return bytes.toString('latin1', start, Math.min(end, start + beginning.length)) === beginning;
}

/**
 * Formats a configuration for display: `voters n1 n2 n3, learners n4`, or
 * `joint: n1 n2 n3 to n1 n3 n4`.
 */
export function configurationText({ voters, outgoing, learners }: Configuration): string {
  const who = outgoing ? `joint: ${outgoing.join(' ')} to` : 'voters';
  const rest = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return `${who} ${voters.join(' ')}${rest}`;
}
