/**
 * A shared-memory table through which injected faults make a client lose its leases and locks. For
 * each client, it records whether the client is "silent" (cut off from the cluster by a network
 * fault), and which of its leases were revoked on purpose.
 *
 * The table is needed because an in-process client sends no lease renewals, so cutting its links
 * would not by itself expire anything. Instead, the code that injects the fault records it here.
 * The client and the leader then measure the same silence on the same clock, and each expires its
 * own side of the lease (`client/leases/lapses.ts`, `replica/leases/silent-leases.ts`).
 *
 * If the leader revoked a lease that the client still considered valid, the client might never
 * learn of its loss. An invariant prevents that: the client observes a silence at least as long as
 * any that a leader has observed. This holds because the leader reads the clock before the silent
 * flag, whereas ending a silence clears the flag before reading the clock.
 */
import { addFenced, exchangeFenced } from '../base/memory/fences.ts';
import type { Clock } from '../base/time/clock.ts';

/**
 * A client's fault state, as the leader needs it. `incarnation` counts the starts of the client's
 * actor. These fields are stored in input logs, the recordings from which a node is played back.
 */
export interface ClientSilence {
  readonly actor: number;
  readonly incarnation: number;
  /** How long the client has been silent, or 0 if it is not. */
  readonly silentMs: number;
  /**
   * The client's leases with local ids up to this one are revoked. A local id is the number that
   * the client itself gives to each lease that it requests.
   */
  readonly revokedLocalLeaseId: number;
}

/**
 * Each actor has a row of two 32-bit words followed by four 64-bit floats. An extra row at the end
 * counts the changes to the table.
 */
const rowBytes = 40;
const word = { isSilent: 0, longestMs: 1 } as const;
const float = {
  sinceMs: 1,
  lastLocalLeaseId: 2,
  revokedLocalLeaseId: 3,
  acknowledgedLocalLeaseId: 4,
} as const;
const wordMax = 2 ** 31 - 1;

export function allocateSilences(actorsMax: number): SharedArrayBuffer {
  return new SharedArrayBuffer((actorsMax + 1) * rowBytes);
}

/** One thread's view of the whole table. */
export class Silences {
  readonly #memory: SharedArrayBuffer;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #changes: Int32Array;
  #changesSeen = 0;
  /** The rows that a fault currently affects. They are cached until the table next changes. */
  #affected: readonly Silence[] = [];

  constructor(memory: SharedArrayBuffer, clock: Pick<Clock, 'nowMs'>) {
    this.#memory = memory;
    this.#clock = clock;
    this.#changes = new Int32Array(memory, memory.byteLength - rowBytes, 1);
  }

  of(actor: number): Silence {
    return new Silence(actor, this.#memory, this.#clock, this.#changes);
  }

  /** Lists the clients that are silent or have revoked leases, or `undefined` if there are none. */
  list(space: { incarnation(actor: number): number }): ClientSilence[] | undefined {
    const changes = Atomics.load(this.#changes, 0);
    if (changes !== this.#changesSeen) this.#search(changes);
    if (this.#affected.length === 0) return undefined;
    return this.#affected.map((row) => {
      // Read the incarnation first, so that a new client with this id is never paired with the
      // silence of the previous one.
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
      const isRevoked =
        floats[at + float.revokedLocalLeaseId] !== floats[at + float.acknowledgedLocalLeaseId];
      if (isSilent || isRevoked) affected.push(this.of(actor));
    }
    this.#affected = affected;
  }
}

/**
 * One client's row of the table. After changing it, the caller must wake the client and the nodes.
 */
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

  /**
   * Whether the client is cut off. Every read of the store from shared memory checks this, so the
   * usual negative case avoids an atomic load.
   */
  get isSilent(): boolean {
    return this.#words[word.isSilent] !== 0 && Atomics.load(this.#words, word.isSilent) !== 0;
  }

  /** How long the current silence has lasted, or 0 if there is none. */
  get silentMs(): number {
    const nowMs = this.#clock.nowMs();
    if (Atomics.load(this.#words, word.isSilent) === 0) return 0;
    return Math.max(0, nowMs - (this.#floats[float.sinceMs] ?? 0));
  }

  get revokedLocalLeaseId(): number {
    return this.#floats[float.revokedLocalLeaseId] ?? 0;
  }

  // ── Called by the thread that injects faults ──

  /** Starts or ends a silence. Returns true if that changed the state. */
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

  /** Revokes all leases that the client has requested so far. */
  revoke(): void {
    this.#floats[float.revokedLocalLeaseId] = this.#floats[float.lastLocalLeaseId] ?? 0;
    addFenced(this.#changes, 0, 1);
  }

  /** Resets the row after the client has terminated. */
  clear(): void {
    const wasAffected = this.isSilent || this.revokedLocalLeaseId !== 0;
    this.#words.fill(0);
    if (wasAffected) addFenced(this.#changes, 0, 1);
  }

  // ── Called by the client ──

  recordLocalLeaseId(localLeaseId: number): void {
    this.#floats[float.lastLocalLeaseId] = localLeaseId;
  }

  /** Records that the client has seen the revocation, and now releases those leases itself. */
  acknowledgeRevocation(localLeaseId: number): void {
    this.#floats[float.acknowledgedLocalLeaseId] = localLeaseId;
    addFenced(this.#changes, 0, 1);
  }

  /** Returns the longest silence that has ended since the previous call, in integer ms. */
  takeLongestMs(): number {
    const words = this.#words;
    return Atomics.load(words, word.longestMs) && exchangeFenced(words, word.longestMs, 0);
  }
}
