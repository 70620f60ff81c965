/**
 * Counts, across the seeds of one `simulate` call, which store calls the application made and what
 * the random faults did to each. The result tells the user how much a pass means.
 */
import { counted } from '../../base/format/figures.ts';
import { printable } from '../../base/runtime/printable.ts';
import { type BegunCall, featureOf, valueText } from './calls/call.ts';
import { isOfUnnamedMachine, keysOf, namedCalls } from './calls/call-table.ts';
import type { InjectionPoint } from './faults/injection-points.ts';
import type { CallOutcome, Variant } from './faults/variants.ts';

/** One place in your code that calls the store, and the faults that `simulate` tried there. */
export interface CoveredCall {
  /** The method, with the key of the first such call: `increment('balance')`. */
  readonly call: string;
  /** The file and line, such as `shop.js:12`. Absent for a queue's or cache's background work. */
  readonly line?: string;
  /** The number of such calls in all runs of the test. */
  readonly count: number;
  /** How many of those calls got each outcome from a random fault. */
  readonly outcomes: Readonly<Partial<Record<CallOutcome, number>>>;
}

/** The store calls that a test made in `simulate`, and the random faults that reached them. */
export interface SimulationCoverage {
  /**
   * The calls of the clients, in the order of their first occurrence. The calls of the test
   * function itself are listed only if no client made any.
   */
  readonly calls: readonly CoveredCall[];
  /** Those of the `calls` that no random fault ever reached. */
  readonly unreached: readonly CoveredCall[];
}

/**
 * Adds a fault's outcome to the counts. A `by` of -1 removes it again, if the fault turned out not
 * to affect the call.
 */
type CountOutcome = (variant: Variant, by: 1 | -1) => void;

interface Row extends CoveredCall {
  count: number;
  readonly outcomes: Partial<Record<CallOutcome, number>>;
}

export class Coverage {
  /**
   * The rows, keyed by their label and source line. Several kinds of a feature's internal calls can
   * share a row.
   */
  readonly #rows = { ofTest: new Map<string, Row>(), ofClients: new Map<string, Row>() };
  readonly #byKind = new Map<string, Row>();

  /** Counts a call, and returns the function that counts its outcome. */
  countCall({ kind, subject }: InjectionPoint, call: BegunCall): CountOutcome {
    const isTest = Object(subject).isTest;
    const row = this.#byKind.getOrInsertComputed(kind, () => this.#rowOf(call, isTest));
    // One call of a queue or a cache may take several requests.
    if (Object(subject).origin !== 'later') row.count += 1;
    return ({ outcome }, by) => {
      if (outcome === undefined) return;
      row.outcomes[outcome] = (row.outcomes[outcome] ?? 0) + by;
      if (row.outcomes[outcome] === 0) delete row.outcomes[outcome];
    };
  }

  get summary(): SimulationCoverage {
    const { ofTest, ofClients } = this.#rows;
    const calls = [...(ofClients.size > 0 ? ofClients : ofTest).values()];
    return { calls, unreached: calls.filter(({ outcomes }) => Object.keys(outcomes).length === 0) };
  }

  #rowOf(call: BegunCall, isTest: boolean): Row {
    const rows = isTest ? this.#rows.ofTest : this.#rows.ofClients;
    const { line } = (call.outer ?? call).site;
    const text = printable(labelOf(call));
    const key = `${text} ${line}`;
    return rows.getOrInsertComputed(key, () => ({
      call: text,
      ...(line && { line }),
      count: 0,
      outcomes: {},
    }));
  }
}

function labelOf(call: BegunCall): string {
  const feature = featureOf(call);
  if (feature === undefined) {
    const isNamed = namedCalls.includes(call.method) && !isOfUnnamedMachine(call);
    const key = isNamed ? call.args[0] : keysOf(call.steps?.[0] ?? call)[0];
    return `${call.method}(${key === undefined ? '' : valueText(key)})`;
  }
  const { outer } = call;
  return outer ? `${outer.method}()` : `${feature}'s internal requests`;
}

/** Formats the coverage for the terminal, with one entry per call. */
export function coverageText({ calls, unreached }: SimulationCoverage, seeds: number): string {
  const reached = `${calls.length - unreached.length} of ${counted(calls.length, 'place')}`;
  const entries = calls.map(({ call, line, count, outcomes }) => {
    const tried = Object.entries(outcomes)
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([outcome, times]) => `${outcome} ${times}`);
    const head = `${call}${line ? ` at ${line}` : ''}, ${counted(count, 'call')}`;
    return `  ${head}\n    ${tried.join(', ') || 'no fault reached this call'}`;
  });
  const head = `In ${counted(seeds, 'seed')}, faults reached ${reached} where the test calls the store:`;
  return [head, ...entries].join('\n');
}
