/**
 * The linearizability checker's rules for who may use a fencing token. A fencing token is the
 * number that a `lock` call returns, and a _fenced_ write passes it to prove that the lock is still
 * held.
 *
 * An `unlock` or a fenced write can take effect only with a token that a `lock` call of that name
 * has returned, or may have returned if its outcome is unknown. Unless it is forced, an `unlock`
 * must also come from the client that made that call. Any client may use a token to fence a write.
 * If the history has no call of the lock at all, `fences.ts` can only compare the writes' tokens.
 */
import { fullLabelOf, locationOf } from './label.ts';
import type { Operation } from './operation.ts';

/** Returns the calls that cannot have taken effect with their token, each with the reason. */
export function tokenMisuses(operations: readonly Operation[]): Map<Operation, string> {
  const locks = operations.filter(({ op, outcome }) => op === 'lock' && outcome !== 'fail');
  const grants = Map.groupBy(locks, ({ key, result }) => `${result} ${key}`);
  const recorded = new Set(operations.flatMap(({ op, key }) => (op === 'lock' ? key : [])));
  const isSameClient = clientMatcher(operations);
  const misuses = new Map<Operation, string>();
  for (const call of operations) {
    const { op, key, value, outcome, completedAt, invocation } = call;
    const isUnlock = op === 'unlock' && !invocation.isForced;
    const used = isUnlock ? { name: key, token: value } : invocation.fencedBy;
    if (used === undefined || (!isUnlock && !recorded.has(used.name))) continue;
    const known = grants.get(`${used.token} ${used.name}`);
    const sources = (known ?? grants.get(`undefined ${used.name}`) ?? []).filter(
      ({ invokedAt }) => outcome !== 'ok' || invokedAt <= (completedAt ?? invokedAt),
    );
    if (sources.some((lock) => !isUnlock || isSameClient(lock, call))) continue;
    const holder = known && sources[0];
    const reason = holder
      ? `its token belongs to another client, '${fullLabelOf(holder)}' ${locationOf(holder)}`
      : `that lock had not granted ${isUnlock ? 'this client ' : ''}the token ${used.token}`;
    misuses.set(call, reason);
  }
  return misuses;
}

/**
 * Returns a function that says whether two calls may come from one client. A client continues under
 * a new process number after an unknown outcome, so without `client` names, any process may be the
 * successor of one that has had such an outcome.
 */
function clientMatcher(
  operations: readonly Operation[],
): (earlier: Operation, later: Operation) => boolean {
  const doubts = Map.groupBy(
    operations.filter(({ outcome, completion }) => outcome === 'info' || completion?.isSettled),
    ({ process }) => process,
  );
  return (earlier, later) => {
    if (earlier.process === later.process) return true;
    const [one, other] = [earlier.invocation.client, later.invocation.client];
    if (one != null && other != null) return one === other;
    return (doubts.get(earlier.process) ?? []).some(
      ({ invokedAt }) => earlier.invokedAt <= invokedAt && invokedAt <= later.invokedAt,
    );
  };
}
