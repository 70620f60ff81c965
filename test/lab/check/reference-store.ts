/**
 * Provides a minimal store implementation against which the checker's store model is compared. The
 * two share no code.
 */
import type { SeenEntry, SeenRange, SeenStep } from '../../../src/lab/check/fields.ts';
import type { Json } from '../../../src/lab/check/json.ts';

interface Stored {
  readonly key: string;
  readonly value: Json;
  readonly version: number;
  readonly createRevision: number;
  readonly revision: number;
  readonly leaseId: string | null;
}

export interface Revision {
  readonly revision: number;
  readonly entries: readonly SeenEntry[];
}

export interface Outcome {
  /** False if a check failed. */
  readonly succeeded: boolean;
  readonly revision: number;
  readonly results: readonly Json[];
}

export class ReferenceStore {
  readonly log: Revision[] = [];
  readonly keepsPast: boolean;
  #entries = new Map<string, Stored>();
  readonly #past = new Map<number, Map<string, Stored>>();

  /** With `keepsPast`, `list` can read earlier revisions, at the cost of one copy per revision. */
  constructor(keepsPast: boolean) {
    this.keepsPast = keepsPast;
  }

  get revision(): number {
    return this.log.at(-1)?.revision ?? 1;
  }

  entry(key: string): Stored | undefined {
    return this.#entries.get(key);
  }

  list(range: SeenRange, revision: number = this.revision): Stored[] {
    const entries = revision === this.revision ? this.#entries : this.#past.get(revision);
    return [...(entries ?? []).values()]
      .filter(({ key }) => isIn(range, key))
      .sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)));
  }

  #hasNoTtlToKeep(step: SeenStep, earlier: readonly SeenStep[]): boolean {
    if (step.op !== 'set' || !step.keepTtl) return false;
    const last = earlier.findLast(
      (one) =>
        ['set', 'increment', 'delete'].includes(one.op) && 'key' in one && one.key === step.key,
    );
    return last ? last.op === 'delete' : !this.entry(step.key);
  }

  commit(steps: readonly SeenStep[]): Outcome {
    const isRefused = steps.some((step, at) =>
      step.op === 'check'
        ? (this.entry(step.key)?.revision ?? 0) !== step.revision
        : this.#hasNoTtlToKeep(step, steps.slice(0, at)),
    );
    const none = steps.map(() => null);
    if (isRefused) return { succeeded: false, revision: this.revision, results: none };
    const next = this.revision + 1;
    const changes: SeenEntry[] = [];
    if (this.keepsPast) this.#past.set(this.revision, new Map(this.#entries));
    const put = (key: string, value: Json, leaseId: string | null): void => {
      const { version = 0, createRevision = next } = this.entry(key) ?? {};
      const entry = { key, value, version: version + 1, createRevision, revision: next, leaseId };
      this.#entries.set(key, entry);
      changes.push(entry);
    };
    const results = steps.map((step): Json => {
      if (step.op === 'get') return this.entry(step.key)?.value ?? null;
      if (step.op === 'set') {
        const { leaseId = null } = (step.keepTtl ? this.entry(step.key) : step) ?? {};
        put(step.key, step.value, leaseId);
      }
      if (step.op === 'increment') {
        const { value = 0, leaseId = null } = this.entry(step.key) ?? {};
        put(step.key, Number(value) + step.value, leaseId);
        return Number(value) + step.value;
      }
      if (step.op !== 'delete') return null;
      const range = 'range' in step ? step.range : { gte: step.key, lte: step.key };
      return this.#remove(this.list(range), changes);
    });
    if (changes.length > 0) this.log.push({ revision: next, entries: changes });
    return { succeeded: true, revision: this.revision, results };
  }

  /** Deletes the keys that are attached to a lease. */
  revoke(leaseId: string): void {
    const changes: SeenEntry[] = [];
    const revision = this.revision + 1;
    if (this.keepsPast) this.#past.set(this.revision, new Map(this.#entries));
    this.#remove(
      this.list({}).filter((entry) => entry.leaseId === leaseId),
      changes,
    );
    if (changes.length > 0) this.log.push({ revision, entries: changes });
  }

  #remove(entries: readonly Stored[], changes: SeenEntry[]): number {
    for (const { key } of entries) {
      this.#entries.delete(key);
      changes.push({ key, value: null });
    }
    return entries.length;
  }
}

export function isIn({ prefix, gt, gte, lt, lte }: SeenRange, key: string): boolean {
  const order = (other: string): number => Buffer.compare(Buffer.from(key), Buffer.from(other));
  return (
    (prefix === undefined || key.startsWith(prefix)) &&
    (gt === undefined || order(gt) > 0) &&
    (gte === undefined || order(gte) >= 0) &&
    (lt === undefined || order(lt) < 0) &&
    (lte === undefined || order(lte) <= 0)
  );
}
