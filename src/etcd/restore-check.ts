/**
 * Notices that etcd was restored from a backup. etcd does not say so, and its watches just wait for
 * revisions that have another meaning by then. There are three signs:
 *
 *     a linearizable answer has a lower revision than one that came before the request
 *     an answer names another cluster
 *     a version of a key that this client has seen is not in the history
 *
 * A check is a read of that version. It also keeps the newest revision fresh for the next watch.
 */
import type { Clock, Timer } from '../base/time/clock.js';
import type { EtcdEnvironment } from './environment.js';
import { answerIn } from './failure.js';
import type { EtcdTimeline, Newest } from './newest.js';
import type { Given, Received } from './protobuf/messages.js';

/** Between two checks, while a watch is open and while none is. */
const watchedMs = 1_000;
const idleMs = 30_000;

/** A version of a key. */
export interface SeenVersion {
  readonly key: Uint8Array;
  readonly modRevision: number;
  /** Absent if it was not read. */
  readonly value: Uint8Array | undefined;
}

/** What was known when a request was sent. */
export interface Before {
  readonly timeline: EtcdTimeline;
  readonly revision: number;
}

type Read = (request: Given<'RangeRequest'>) => Promise<Received<'RangeResponse'>>;

interface Witness extends SeenVersion {
  readonly timeline: EtcdTimeline;
}

export class RestoreCheck implements Disposable {
  readonly #clock: Clock;
  readonly #valueBytesMax: number;
  readonly #newest: Newest;
  readonly #key: Uint8Array;
  readonly #read: Read;
  #latest: Witness | undefined;
  /** The latest one before a connection was lost. Those after it may be of another history. */
  #unchecked: Witness | undefined;
  #checking: Promise<number | undefined> | undefined;
  #watches = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  /** `key`: one that the user may read. */
  constructor({ clock, limits }: EtcdEnvironment, newest: Newest, key: Uint8Array, read: Read) {
    this.#clock = clock;
    this.#valueBytesMax = limits.witnessBytesMax;
    this.#newest = newest;
    this.#key = key;
    this.#read = read;
    this.#plan();
  }

  get timeline(): EtcdTimeline {
    return this.#newest.timeline;
  }

  get before(): Before {
    const { timeline } = this;
    return { timeline, revision: timeline.revision };
  }

  /** Takes the header of a linearizable answer. */
  compare({ timeline, revision: known }: Before, header: Received<'Header'>): void {
    const { clusterId, revision } = header;
    if (timeline.clusterId === '0') timeline.clusterId = clusterId;
    const isOther = clusterId !== '0' && clusterId !== timeline.clusterId;
    if (isOther || revision < known) this.#newest.lose(timeline, revision);
  }

  remember(timeline: EtcdTimeline, { key, modRevision, value }: SeenVersion): void {
    if (timeline !== this.timeline) return;
    if (this.#latest?.timeline === timeline && modRevision <= this.#latest.modRevision) return;
    const isShort = value !== undefined && value.length <= this.#valueBytesMax;
    this.#latest = { timeline, key, modRevision, value: isShort ? value : undefined };
  }

  /** The next answer may come from an etcd that was restored. */
  doubt(): void {
    if (this.#unchecked?.timeline !== this.timeline) this.#unchecked = this.#latest;
  }

  /** Checks often, until the result is disposed of. */
  watch(): Disposable {
    this.#watches += 1;
    if (this.#watches === 1) this.#plan();
    return {
      [Symbol.dispose]: () => {
        this.#watches -= 1;
      },
    };
  }

  /** Resolves to the revision of etcd, or to `undefined` without an answer. Never rejects. */
  check(): Promise<number | undefined> {
    this.#checking ??= this.#check()
      .catch(() => undefined)
      .finally(() => {
        this.#checking = undefined;
        this.#plan();
      });
    return this.#checking;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#timer?.[Symbol.dispose]();
  }

  #plan(): void {
    this.#timer?.[Symbol.dispose]();
    if (this.#isClosed) return;
    const delayMs = this.#watches > 0 ? watchedMs : idleMs;
    this.#timer = this.#clock.setTimer(delayMs, () => void this.check(), { keepsAlive: false });
  }

  async #check(): Promise<number | undefined> {
    this.doubt();
    const witness = this.#unchecked;
    const revision = witness?.timeline === this.timeline ? await this.#verify(witness) : undefined;
    this.#unchecked = undefined;
    return revision ?? (await this.#read({ key: this.#key })).header?.revision;
  }

  /** Resolves to `undefined` if the version cannot be read. */
  async #verify(witness: Witness): Promise<number | undefined> {
    const { timeline, key, modRevision, value } = witness;
    try {
      const keysOnly = value === undefined;
      const { header, kvs } = await this.#read({ key, revision: modRevision, keysOnly });
      const [found] = kvs;
      const isSame =
        found?.modRevision === modRevision &&
        (keysOnly || Buffer.compare(found.value, value) === 0);
      if (!isSame) this.#newest.lose(timeline, header?.revision ?? 0);
      return header?.revision;
    } catch (error) {
      const answer = answerIn(error);
      if (answer !== 'compacted' && answer !== 'future' && answer !== 'denied') throw error;
      // A future revision needs nothing here: the next answer has a lower one.
      if (this.#latest === witness) this.#latest = undefined;
      return undefined;
    }
  }
}

/** The version of a key that a request and its answer show, if any. */
export function versionIn(
  method: string,
  request: Given<'PutRequest'> & Given<'RangeRequest'> & Given<'TxnRequest'>,
  answer: Partial<Received<'RangeResponse'> & Received<'TxnResponse'>>,
): SeenVersion | undefined {
  const found = answer.kvs?.[0];
  if (found) return request.keysOnly ? { ...found, value: undefined } : found;
  const puts = answer.succeeded ? request.success?.find(({ put }) => put)?.put : undefined;
  const { key, value } = (method === 'put' ? request : puts) ?? {};
  return key && { key, value, modRevision: answer.header?.revision ?? 0 };
}
