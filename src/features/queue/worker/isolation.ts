/**
 * Finds the job that kills its process. All workers of a store in this thread share one `Isolation`.
 *
 * A death fails a last attempt only if that ran alone, and a key in the store says so. The key is
 * written before the handler begins, and deleted before any other handler does.
 *
 * Mostly a last attempt is alone by chance, or not at all. But a _suspect_, which has died often,
 * waits until it is alone, and holds the others back. Both waits are bounded, because a job may run
 * for days, or wait for another one. The bound doubles with each death, so the search ends.
 */
import { afterReal, type Cancel } from '../../shared/ambient.js';
import type { JobStore } from '../job-store.js';
import type { JobRecord } from '../records.js';
import { mayBeSpared } from '../writer.js';

/** An attempt that wants to begin. */
export interface Entrant {
  readonly stored: { readonly record: JobRecord };
  begin(): void;
  /** Writes or deletes the key that says that it runs alone. Never rejects. */
  mark(isAlone: boolean): Promise<void>;
}

/** A job is a suspect from so many deaths on. Then it holds the others back for `holdMs`. */
const suspicion = { losses: 3, holdMs: 15_000 } as const;

const isolations = new WeakMap<object, Isolation>();

export function isolationOf({ traits: { client } }: JobStore): Isolation {
  const isolation = isolations.get(client) ?? new Isolation();
  isolations.set(client, isolation);
  return isolation;
}

export class Isolation {
  /** They are called when a hold ends. */
  readonly listeners: Set<() => void> = new Set();
  readonly #running = new Set<Entrant>();
  #line: Entrant[] = [];
  /** Its key may exist, also after it has ended. */
  #marked: Entrant | undefined;
  /** Present while the marked one holds the others back. */
  #hold: Cancel | undefined;
  #isAdmitting = false;
  #onChange: (() => void) | undefined;

  /** No job could begin now, so none should be claimed. */
  get isHeld(): boolean {
    return this.#hold !== undefined || this.#line.some(holdMsOf);
  }

  enter(entrant: Entrant): void {
    if (this.#isAdmitting || this.#marked || mayBeSpared(entrant.stored.record)) {
      this.#line.push(entrant);
      if (!this.#isAdmitting) void this.#admitAll();
    } else this.#begin(entrant);
  }

  /** It has ended, or will never begin. */
  leave(entrant: Entrant): void {
    if (!this.#running.delete(entrant)) this.#leaveLine(entrant);
    if (entrant === this.#marked) this.#endHold();
    this.#onChange?.();
  }

  async #admitAll(): Promise<void> {
    this.#isAdmitting = true;
    // The jobs of one claim enter together.
    await undefined;
    for (let hasGivenUp = false; this.#line.length > 0; ) {
      if (this.#marked) {
        await this.#until(() => this.#hold === undefined || this.#line.length === 0);
        if (this.#line.length > 0) await this.#unmark(this.#marked);
        continue;
      }
      const next = this.#next();
      const holdMs = holdMsOf(next);
      const isOver = (): boolean => this.#running.size === 0 || !this.#line.includes(next);
      if (holdMs > 0 && !hasGivenUp) hasGivenUp = !(await this.#until(isOver, holdMs));
      const isAlone = this.#running.size === 0 && (holdMs > 0 || this.#line.length === 1);
      if (isAlone && this.#line.includes(next) && mayBeSpared(next.stored.record)) {
        this.#marked = next;
        await next.mark(true);
      }
      if (!this.#line.includes(next)) continue;
      if (this.#marked && holdMs > 0) this.#hold = afterReal(holdMs, () => this.#endHold());
      this.#leaveLine(next);
      this.#begin(next);
    }
    this.#isAdmitting = false;
  }

  /** Suspects come first. The likeliest culprit is the one that became due last before the death. */
  #next(): Entrant {
    const timeOf = ({ stored: { record } }: Entrant): number => record.dueAt ?? record.addedAt;
    const suspects = this.#line.filter(holdMsOf).sort((a, b) => timeOf(b) - timeOf(a));
    return (suspects[0] ?? this.#line[0]) as Entrant;
  }

  async #unmark(entrant: Entrant): Promise<void> {
    await entrant.mark(false);
    this.#marked = undefined;
  }

  #begin(entrant: Entrant): void {
    this.#running.add(entrant);
    entrant.begin();
  }

  #leaveLine(entrant: Entrant): void {
    this.#line = this.#line.filter((one) => one !== entrant);
    if (holdMsOf(entrant) > 0) this.#tell();
  }

  #endHold(): void {
    if (this.#hold === undefined) return;
    this.#hold();
    this.#hold = undefined;
    this.#onChange?.();
    this.#tell();
  }

  #tell(): void {
    if (!this.isHeld) for (const listener of this.listeners) listener();
  }

  /** Resolves to false if the time has passed first. */
  #until(isTrue: () => boolean, ms?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isInTime: boolean): void => {
        cancel?.();
        this.#onChange = undefined;
        resolve(isInTime);
      };
      const cancel = ms === undefined ? undefined : afterReal(ms, () => end(false));
      this.#onChange = () => isTrue() && end(true);
      this.#onChange();
    });
  }
}

/** 0 for a job that is no suspect. */
function holdMsOf({ stored: { record } }: Entrant): number {
  const further = (record.losses ?? 0) - suspicion.losses;
  return record.isSpared && further >= 0 ? suspicion.holdMs * 2 ** Math.min(further, 16) : 0;
}
