/**
 * Detects that the etcd cluster behind a store was restored from a backup. etcd does not report a
 * restore: its watches simply wait for revision numbers that now refer to different changes. Any of
 * three signs reveals a restore:
 *
 * - A linearizable response has a lower revision than one seen before the request was sent.
 * - A response has a different cluster id.
 * - A key version that this client has seen (the witness) is missing from etcd's history.
 *
 * `Connection` passes responses to `compare` for the first two. For the third, a periodic check
 * reads the witness again. That read also updates the newest known revision, from which the next
 * watch starts. A detected restore ends the current timeline (one continuous history of etcd, see
 * `newest-revision.ts`), and the watches of that timeline fail.
 */
import type { Clock, Timer } from '../base/time/clock.ts';
import type { EtcdEnvironment } from './environment.ts';
import { etcdErrorIn } from './failure.ts';
import type { EtcdTimeline, NewestRevision } from './newest-revision.ts';
import type { Outgoing, Received } from './protobuf/messages.ts';

/** The interval between checks while a watch is open (`watchedMs`) and while none is (`idleMs`). */
const watchedMs = 1_000;
const idleMs = 30_000;

/** A version of a key that this client has read or written. */
export interface SeenVersion {
  readonly key: Uint8Array;
  readonly modRevision: number;
  /** Undefined if the value was not read. */
  readonly value: Uint8Array | undefined;
}

/** The timeline and its newest known revision at the time a request was sent. */
export interface KnownAtSend {
  readonly timeline: EtcdTimeline;
  readonly revision: number;
}

type Read = (request: Outgoing<'RangeRequest'>) => Promise<Received<'RangeResponse'>>;

interface Witness extends SeenVersion {
  readonly timeline: EtcdTimeline;
}

export class RestoreCheck implements Disposable {
  readonly #clock: Clock;
  readonly #valueBytesMax: number;
  readonly #newest: NewestRevision;
  readonly #key: Uint8Array;
  readonly #read: Read;
  #latest: Witness | undefined;
  /**
   * The latest witness from before a connection was lost. Later ones may come from a restored
   * history, so this is the one to verify.
   */
  #unchecked: Witness | undefined;
  #checking: Promise<number | undefined> | undefined;
  #watches = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  /** `key` is any key that the etcd user may read. A check reads it if there is no witness. */
  constructor(
    { clock, limits }: EtcdEnvironment,
    newest: NewestRevision,
    key: Uint8Array,
    read: Read,
  ) {
    this.#clock = clock;
    this.#valueBytesMax = limits.witnessBytesMax;
    this.#newest = newest;
    this.#key = key;
    this.#read = read;
    this.#scheduleCheck();
  }

  get timeline(): EtcdTimeline {
    return this.#newest.timeline;
  }

  /** The state to capture before a request is sent, and to pass to `compare` with its response. */
  get before(): KnownAtSend {
    const { timeline } = this;
    return { timeline, revision: timeline.revision };
  }

  /**
   * Checks the header of a linearizable response for a lower revision or a different cluster id.
   */
  compare({ timeline, revision: known }: KnownAtSend, header: Received<'Header'>): void {
    const { clusterId, revision } = header;
    if (timeline.clusterId === '0') timeline.clusterId = clusterId;
    const isOther = clusterId !== '0' && clusterId !== timeline.clusterId;
    if (isOther || revision < known) this.#newest.replaceTimeline(timeline, revision);
  }

  /** Keeps a key version as the witness, if it is the newest one seen in the current timeline. */
  remember(timeline: EtcdTimeline, { key, modRevision, value }: SeenVersion): void {
    if (timeline !== this.timeline) return;
    if (this.#latest?.timeline === timeline && modRevision <= this.#latest.modRevision) return;
    const isShort = value !== undefined && value.length <= this.#valueBytesMax;
    this.#latest = { timeline, key, modRevision, value: isShort ? value : undefined };
  }

  /**
   * Pins the current witness for the next check, because the next response may come from a restored
   * etcd.
   */
  pinWitness(): void {
    if (this.#unchecked?.timeline !== this.timeline) this.#unchecked = this.#latest;
  }

  /** Registers an open watch, which makes checks frequent until the result is disposed of. */
  watch(): Disposable {
    this.#watches += 1;
    if (this.#watches === 1) this.#scheduleCheck();
    return {
      [Symbol.dispose]: () => {
        this.#watches -= 1;
      },
    };
  }

  /**
   * Runs a check, or joins the one in progress. Resolves to etcd's current revision, or to
   * `undefined` if etcd did not respond. Never rejects.
   */
  check(): Promise<number | undefined> {
    this.#checking ??= this.#check()
      .catch(() => undefined)
      .finally(() => {
        this.#checking = undefined;
        this.#scheduleCheck();
      });
    return this.#checking;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#timer?.[Symbol.dispose]();
  }

  #scheduleCheck(): void {
    this.#timer?.[Symbol.dispose]();
    if (this.#isClosed) return;
    const delayMs = this.#watches > 0 ? watchedMs : idleMs;
    this.#timer = this.#clock.setTimer(delayMs, () => void this.check(), { keepsAlive: false });
  }

  async #check(): Promise<number | undefined> {
    this.pinWitness();
    const witness = this.#unchecked;
    const revision = witness?.timeline === this.timeline ? await this.#verify(witness) : undefined;
    this.#unchecked = undefined;
    return revision ?? (await this.#read({ key: this.#key })).header?.revision;
  }

  /**
   * Reads the witness at its revision, and ends the timeline if it differs. Resolves to etcd's
   * current revision, or to `undefined` if that version cannot be read.
   */
  async #verify(witness: Witness): Promise<number | undefined> {
    const { timeline, key, modRevision, value } = witness;
    try {
      const keysOnly = value === undefined;
      const { header, kvs } = await this.#read({ key, revision: modRevision, keysOnly });
      const [found] = kvs;
      const isSame =
        found?.modRevision === modRevision &&
        (keysOnly || Buffer.compare(found.value, value) === 0);
      if (!isSame) this.#newest.replaceTimeline(timeline, header?.revision ?? 0);
      return header?.revision;
    } catch (error) {
      const response = etcdErrorIn(error);
      if (response !== 'compacted' && response !== 'future' && response !== 'denied') throw error;
      // A "future revision" error needs no handling here: the next response has a lower revision,
      // which `compare` detects.
      if (this.#latest === witness) this.#latest = undefined;
      return undefined;
    }
  }
}

/** Returns a key version that a request and its response prove to exist, if there is one. */
export function versionIn(
  method: string,
  request: Outgoing<'PutRequest'> & Outgoing<'RangeRequest'> & Outgoing<'TxnRequest'>,
  response: Partial<Received<'RangeResponse'> & Received<'TxnResponse'>>,
): SeenVersion | undefined {
  const found = response.kvs?.[0];
  if (found) return request.keysOnly ? { ...found, value: undefined } : found;
  const puts = response.succeeded ? request.success?.find(({ put }) => put)?.put : undefined;
  const { key, value } = (method === 'put' ? request : puts) ?? {};
  return key && { key, value, modRevision: response.header?.revision ?? 0 };
}
