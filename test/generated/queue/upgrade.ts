/** Calls made alongside 0.4.0 workers: see "Mixed versions in a queue" in docs/compatibility.md. */
import type { Call } from '../dice.js';
import { lineOf, type Made } from '../history.js';
import type { Run } from '../rounds.js';
import { hasEffectOrResult } from './operations.js';

const hasRule = ({ keepMs, group, replace, overlap } = {}) =>
  Boolean(keepMs || group || replace || overlap === 'skip');

/** Any old worker would ignore what it asks for. `cancel` concerns only the worker of its job. */
function isRule({ method, args, options }: Call): boolean {
  if (method === 'queue.setLimits') return Object.keys(args[0]).length > 0;
  if (method === 'queue.addMany' && args[0].length === 0) return false;
  return method === 'queue.pause' || hasRule(options);
}

const isTaken = (made: Made) =>
  isRule(made.call) && hasEffectOrResult(made) && made.outcome?.result?.added !== false;

export class Upgrade {
  readonly #run: Run;
  /** The open ones of all releases. One that has started a job has the time of that as `ranMs`. */
  readonly #workers: ReadonlyMap<string, object>;
  hasOldWorked = false;

  constructor(run: Run, workers: ReadonlyMap<string, object>) {
    this.#run = run;
    this.#workers = workers;
  }

  isOld(name: string): boolean {
    return this.#run.clients.knows?.(name, { method: 'queue.pause' }) === false;
  }

  /** Little is promised once an old worker starts after a rule, so that never happens here. */
  allows(name: string, call: Call): boolean {
    const { clients, dice, history } = this.#run;
    if (!clients.hasPre060) return true;
    // Any worker may get the job that adds such a job.
    const endings = [...call.args.flat(), call.options?.data].map((data) => data?.ending ?? data);
    if (endings.some((ending) => hasRule(ending?.finish?.next?.options))) return false;
    if (this.isOld(name)) {
      if (call.args[0] === 'completed' || call.options?.state === 'completed') return false;
      const isAllowed =
        !history.calls.some(isTaken) || /^queue\.add|^job\.end|close$/.test(call.method);
      this.hasOldWorked ||= isAllowed && call.method === 'queue.work';
      return isAllowed;
    }
    if (!isRule(call)) return true;
    // In most seeds the old workers come first, and meet the rules.
    if (!this.hasOldWorked) return dice.taste('rules first', [0, 0, 1]) === 1;
    return this.#oldWorkers.every(({ beginMs }) => beginMs < history.rounds.at(-2)?.beginMs);
  }

  mayRefuse({ call, outcome }: Made): boolean {
    const isOfRule = hasRule(call.options) || isRule(call) || call.method === 'queue.cancel';
    return this.hasOldWorked && isOfRule && outcome.kind === 'rejected';
  }

  /**
   * Whether a rule was taken beside an old worker. A slow start or a fault may have hidden that
   * worker. Then the program cannot go on.
   */
  isBroken(): boolean {
    const { history } = this.#run;
    const taken = history.calls.find((made) => isTaken(made) && made.outcome?.kind === 'ok');
    if (!taken || !this.#oldWorkers.some(({ slots }) => slots > 0)) return false;
    const hurtMs = history.rounds.findLast(({ hasFaults }) => hasFaults)?.endMs ?? 0;
    const isKnown = ({ slots, ranMs }) => slots > 0 && ranMs > hurtMs && ranMs < taken.sentMs;
    if (this.#oldWorkers.some(isKnown)) history.fail(`an old worker runs beside ${lineOf(taken)}`);
    return true;
  }

  get #oldWorkers(): object[] {
    return [...this.#workers.values()].filter(({ isOld }) => isOld);
  }
}
