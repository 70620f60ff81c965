/**
 * Which clients a fault has made silent, and whose leases it has ended.
 *
 * A client renews no lease, so a cut link alone would cost it nothing. So the code that makes
 * a fault notes it here. Holder and leader measure the same silence on the same clock, and
 * each ends its own side (`client/leases/lapses.ts`, `replica/leases/silent-leases.ts`).
 *
 * Invariant: a holder learns of a silence at least as long as any that a leader has seen. The
 * leader reads the clock before the state, and the end of a silence changes the state before it
 * reads the clock.
 */
import { addFenced, exchangeFenced } from '../base/memory/fences.js';
import type { Clock } from '../base/time/clock.js';

/** What a leader has to know of a client. Input logs store these fields. */
export interface ClientSilence {
  readonly actor: number;
  readonly incarnation: number;
  /** How long it has been silent; 0 if it is not. */
  readonly silentMs: number;
  /** Its leases with tickets up to this one are revoked. */
  readonly revokedLocalLeaseId: number;
}

/** A row has two words, and then four floats. The row after the last counts all changes. */
const rowBytes = 40;
const word = { isSilent: 0, longestMs: 1 } as const;
const float = { sinceMs: 1, lastTicket: 2, revokedLocalLeaseId: 3, noticedTicket: 4 } as const;
const wordMax = 2 ** 31 - 1;

export function allocateSilences(actorsMax: number): SharedArrayBuffer {
  return new SharedArrayBuffer((actorsMax + 1) * rowBytes);
}

/** One thread's view of all rows. */
export class Silences {
  readonly #memory: SharedArrayBuffer;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #changes: Int32Array;
  #changesSeen = 0;
  /** The rows that a fault has touched. Only these are searched. */
  #affected: readonly Silence[] = [];

  constructor(memory: SharedArrayBuffer, clock: Pick<Clock, 'nowMs'>) {
    this.#memory = memory;
    this.#clock = clock;
    this.#changes = new Int32Array(memory, memory.byteLength - rowBytes, 1);
  }

  of(actor: number): Silence {
    return new Silence(actor, this.#memory, this.#clock, this.#changes);
  }

  /** The clients that are silent or have revoked leases; `undefined` if there is none. */
  list(space: { incarnation(actor: number): number }): ClientSilence[] | undefined {
    const changes = Atomics.load(this.#changes, 0);
    if (changes !== this.#changesSeen) this.#search(changes);
    if (this.#affected.length === 0) return undefined;
    return this.#affected.map((row) => {
      // In this order, the next client with this id never gets the silence of the last one.
      const incarnation = space.incarnation(row.actor);
      const { actor, silentMs, revokedLocalLeaseId } = row;
      return { actor, incarnation, silentMs, revokedLocalLeaseId };
    });
  }

  #search(changes: number): void {
    this.#changesSeen = changes;
    const words = new Int32Array(this.#memory);
    const floats = new Float64Array(this.#memory);
    const affected: Silence[] = [];
    for (let actor = 0; actor < this.#memory.byteLength / rowBytes - 1; actor += 1) {
      const isSilent = Atomics.load(words, (actor * rowBytes) / 4 + word.isSilent) !== 0;
      const at = (actor * rowBytes) / 8;
      const isRevoked = floats[at + float.revokedLocalLeaseId] !== floats[at + float.noticedTicket];
      if (isSilent || isRevoked) affected.push(this.of(actor));
    }
    this.#affected = affected;
  }
}

/** The row of one client. Whoever changes it must then wake the client and the nodes. */
export class Silence {
  readonly actor: number;
  readonly #words: Int32Array;
  readonly #floats: Float64Array;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #changes: Int32Array;

  constructor(
    actor: number,
    memory: SharedArrayBuffer,
    clock: Pick<Clock, 'nowMs'>,
    changes: Int32Array,
  ) {
    this.actor = actor;
    this.#words = new Int32Array(memory, actor * rowBytes, rowBytes / 4);
    this.#floats = new Float64Array(memory, actor * rowBytes, rowBytes / 8);
    this.#clock = clock;
    this.#changes = changes;
  }

  /** Every read of shared memory asks this, so it is a plain read unless the answer is yes. */
  get isSilent(): boolean {
    return this.#words[word.isSilent] !== 0 && Atomics.load(this.#words, word.isSilent) !== 0;
  }

  /** How long the present silence has lasted; 0 if there is none. */
  get silentMs(): number {
    const nowMs = this.#clock.nowMs();
    if (Atomics.load(this.#words, word.isSilent) === 0) return 0;
    return Math.max(0, nowMs - (this.#floats[float.sinceMs] ?? 0));
  }

  get revokedLocalLeaseId(): number {
    return this.#floats[float.revokedLocalLeaseId] ?? 0;
  }

  // ── for the thread that makes the faults ──

  /** True if this has changed anything. */
  setSilent(isSilent: boolean): boolean {
    if (isSilent === this.isSilent) return false;
    if (isSilent) this.#floats[float.sinceMs] = this.#clock.nowMs();
    exchangeFenced(this.#words, word.isSilent, isSilent ? 1 : 0);
    if (!isSilent) {
      const lastedMs = Math.min(this.#clock.nowMs() - (this.#floats[float.sinceMs] ?? 0), wordMax);
      const isLongest = lastedMs > Atomics.load(this.#words, word.longestMs);
      if (isLongest) Atomics.store(this.#words, word.longestMs, lastedMs);
    }
    addFenced(this.#changes, 0, 1);
    return true;
  }

  /** Revokes all leases that the client has asked for until now. */
  revoke(): void {
    this.#floats[float.revokedLocalLeaseId] = this.#floats[float.lastTicket] ?? 0;
    addFenced(this.#changes, 0, 1);
  }

  /** The client has ended. */
  clear(): void {
    const wasAffected = this.isSilent || this.revokedLocalLeaseId !== 0;
    this.#words.fill(0);
    if (wasAffected) addFenced(this.#changes, 0, 1);
  }

  // ── for the client ──

  recordLocalLeaseId(localLeaseId: number): void {
    this.#floats[float.lastTicket] = localLeaseId;
  }

  /** The client releases the revoked leases itself from now on. */
  noteRevoked(localLeaseId: number): void {
    this.#floats[float.noticedTicket] = localLeaseId;
    addFenced(this.#changes, 0, 1);
  }

  /** The longest silence that has ended since the last call, in whole ms. */
  takeLongestMs(): number {
    const words = this.#words;
    return Atomics.load(words, word.longestMs) && exchangeFenced(words, word.longestMs, 0);
  }
}
