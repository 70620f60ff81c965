/** The payload of a configuration entry: the configuration as JSON, with the voters first. */
import { RaftError } from '../base/errors.js';
import type { Configuration } from '../raft/index.js';
import type { ByteRange } from './bytes.js';

/** No batch of commands begins like this. */
const beginning = '{"voters":[';

export function encodeConfiguration({ voters, ...others }: Configuration): Uint8Array {
  return Buffer.from(JSON.stringify({ voters, ...others }));
}

/** Throws `RAFT_STORAGE_CORRUPT` for the payload of another entry. */
export function decodeConfiguration(payload: ByteRange): Configuration {
  const { bytes, start, end } = payload;
  if (isConfiguration(payload)) return JSON.parse(bytes.toString('utf8', start, end));
  throw new RaftError('RAFT_STORAGE_CORRUPT', 'a configuration entry lists no voters');
}

/** Tells a configuration from commands where the kind of the entry is not at hand. */
export function isConfiguration({ bytes, start, end }: ByteRange): boolean {
  return bytes.toString('latin1', start, Math.min(end, start + beginning.length)) === beginning;
}

/** `voters n1 n2 n3, learners n4`, or `joint: n1 n2 n3 to n1 n3 n4`. */
export function configurationText({ voters, outgoing, learners }: Configuration): string {
  const who = outgoing ? `joint: ${outgoing.join(' ')} to` : 'voters';
  const rest = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return `${who} ${voters.join(' ')}${rest}`;
}
