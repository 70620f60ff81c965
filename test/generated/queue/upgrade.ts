/** Which calls may be made beside processes of 0.4.0, as "Beside workers of 0.4.0" in the guide says. */
import type { Call } from '../dice.js';
import type { History, Made } from '../history.js';
import { hasEffectOrResult } from './operations.js';

const hasRule = ({ keepMs, group, replace, overlap } = {}) =>
  Boolean(keepMs || group || replace || overlap === 'skip');

/** An old worker would ignore what it asks for. */
export function isRule({ method, options }: Call): boolean {
  return /^queue\.(?:pause|setLimits|cancel)$/.test(method) || hasRule(options);
}

/** Such a call is refused while an old worker runs. */
export const isRefused = ({ call, outcome }: Made): boolean =>
  isRule(call) && outcome.kind === 'rejected' && outcome.code === 'RAFT_OLD_WORKER';

/** Nothing is promised of the rules once an old worker starts after them, so that never happens here. */
export function isDrawable(call: Call, isOld: boolean, history: History, workers): boolean {
  // Any worker may get the job that adds this one.
  const nexts = [...call.args.flat(), call.options?.data].map(
    (data) => (data?.ending ?? data)?.finish?.next,
  );
  if (nexts.some((next) => hasRule(next?.options))) return false;
  if (!isOld) {
    const old = workers.filter((worker) => worker.isOld);
    return !isRule(call) || old.every(({ hasRun }) => hasRun);
  }
  if (call.args[0] === 'completed' || call.options?.state === 'completed') return false;
  const hasRules = history.calls.some((made) => isRule(made.call) && hasEffectOrResult(made));
  return !hasRules || /^(?:queue\.add|job\.end|worker\.close|close)/.test(call.method);
}
