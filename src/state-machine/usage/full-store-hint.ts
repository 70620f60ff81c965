/**
 * Builds the hint for a write that was rejected because the store is full (`outcome.full`): a few
 * sentences that say what fills the store and how to free space.
 *
 * The node sends the hint after the response. It is not part of the response, which sessions cache,
 * and therefore not part of the replicated state.
 */

import { keyText } from '../../protocol/key-text.ts';
import { reservedPrefixes } from '../../protocol/reserved-keys.ts';
import type { State } from '../state.ts';
import { type Occupant, occupantsOf, type StoredJobState } from './occupants.ts';

/**
 * The hint is cached for this long while the store changes little, so a burst of rejections is
 * cheap.
 */
const keptMs = 100;
const keptShareOfKeys = 1 / 16;
const namedQueuesMax = 3;

/**
 * For each job state, how to describe its jobs and what to advise. `queue` is inserted into a shell
 * command as one word.
 */
const jobAdvice: Record<StoredJobState, readonly [string, (queue: string) => string]> = {
  failed: [
    'failed jobs',
    (queue) =>
      `Remove them with "balsa queue remove ${queue} --all-failed", and keep fewer by passing ` +
      "'failedMax', 'failedBytesMax' or 'failedKeepMs' to openQueue()",
  ],
  completed: [
    'completed jobs',
    (queue) =>
      `Remove them with "balsa queue remove ${queue} --all-completed", and add jobs with a shorter 'keepMs'`,
  ],
  waiting: ['waiting jobs', () => 'Start workers, or resume the queue if it is paused'],
  blocked: [
    'jobs waiting for earlier jobs in their group',
    () => 'Start workers, but note that each group runs only one job at a time',
  ],
  delayed: [
    'delayed jobs',
    (queue) =>
      `They stay until they have run, unless you remove them with "balsa queue remove ${queue} ID"`,
  ],
  active: [
    'active jobs',
    () => 'Wait for them to finish, or start a new worker if theirs has died',
  ],
};

const cacheAdvice =
  '. List the caches with "balsa cache list", and empty one with "balsa cache clear NAME"';

export class FullStoreHint {
  #kept: { changes: number; atMs: number; text: Buffer } | undefined;

  /**
   * Returns the hint in UTF-8. It is empty if no identifiable group of keys takes much of the
   * space.
   */
  of({ contents, time }: State, byteLength: number): Buffer {
    const { records } = contents;
    const kept = this.#kept;
    if (kept && Math.abs(time.nowMs - kept.atMs) < keptMs) {
      const changes = Math.abs(records.history.end - kept.changes);
      if (changes <= keptShareOfKeys * records.size) return kept.text;
    }
    const occupants = occupantsOf(contents, byteLength - contents.exemptBytes);
    const text = Buffer.from(occupants.flatMap(sentenceOf).join(' '));
    this.#kept = { changes: records.history.end, atMs: time.nowMs, text };
    return text;
  }
}

function sentenceOf(occupant: Occupant): string[] {
  const taken =
    `About ${Math.min(100, Math.round(100 * occupant.share))}% ` +
    "of the store's space is used by";
  if (occupant.kind === 'prefix') {
    const prefix = textOf(occupant.prefix);
    const advice = prefix === reservedPrefixes.cache ? cacheAdvice : '';
    return prefix === undefined ? [] : [`${taken} keys that begin with '${prefix}'${advice}.`];
  }
  const [jobs, advice] = jobAdvice[occupant.state];
  const names = occupant.queues.slice(0, namedQueuesMax).flatMap((name) => nameOf(name) ?? []);
  const isOne = occupant.queues.length === 1;
  const others = occupant.queues.length > names.length ? ' and others' : '';
  const list = `${names.map((name) => `'${name}'`).join(', ')}${others}`;
  const queues = names.length === 0 ? '' : ` in the ${isOne ? 'queue' : 'queues'} ${list}`;
  // Put the queue's name into the suggested command only if it needs no shell quoting.
  const word = isOne && /^\w[\w./:-]*$/.test(names[0] ?? '') ? (names[0] as string) : 'NAME';
  return [`${taken} ${jobs}${queues}. ${advice(word)}.`];
}

function nameOf(escaped: string): string | undefined {
  return textOf(escaped)?.replace(/%25|%2F/g, decodeURIComponent);
}

/**
 * Decodes key bytes for display. Returns `undefined` if they are too long, are not valid UTF-8, or
 * contain characters that would disturb a log or a terminal.
 */
function textOf(latin1: string): string | undefined {
  const text = keyText(Buffer.from(latin1, 'latin1'));
  return text.length > 128 || /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/u.test(text) ? undefined : text;
}
