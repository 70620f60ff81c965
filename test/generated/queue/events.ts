/** What must hold for each event of a worker, and for results that the model does not see. */
import { type History, lineOf, type Made, type Round, shown } from '../history.js';
import { isExcused } from '../rounds.js';
import { queueName } from './methods.js';
import type { Runs } from './operations.js';
import { hasCalled } from './rests.js';

/** After `finish`, a handler may still throw, run out of time, or be interrupted. */
const codesOfHandlers = ['thrown', 'RAFT_TIMEOUT', 'RAFT_STOPPED'];

const mayLose = (round: Round) => round.hasFaults || hasCalled(round, /clear/);

/** By the type of an event. Each returns what is wrong with the run of a handler. */
const faults = {
  start({ worker, beside }) {
    if (!worker) return 'starts after close';
    return beside >= worker.concurrency && 'exceeds the concurrency';
  },
  finished({ stop, finishing, finished: { outcome, atMs } }, round: Round) {
    const isOver = stop?.atMs <= atMs && outcome.code === stop.how;
    const isExpected =
      isOver || outcome.code === 'thrown' || isExcused(finishing.options, outcome, round);
    return !isExpected && `cannot finish: ${shown(outcome)}`;
  },
  stop({ start, stop: { how, atMs }, failed, finishing, worker }, round: Round) {
    if (how === 'RAFT_LEASE_ENDED') return !mayLose(round) && 'has lost its job without a fault';
    if (how === 'RAFT_STOPPED' && worker.slots > 0 && !round.hasFaults)
      return 'is interrupted without a close';
    const isLate = atMs + 2 + worker.lagMs >= start.atMs + start.options?.timeoutMs;
    if (how === 'RAFT_TIMEOUT' && !isLate) return 'times out early';
    if (failed) return failed.code !== how && `has an event failed with ${failed.code}`;
    return how !== 'returned' && !finishing && !round.hasFaults && 'has no event failed';
  },
};

/** It looks at the round before the present one, whose events have all arrived. */
export function faultOfRound(history: History, runs: Runs): string | undefined {
  const round = history.rounds.at(-2);
  const isInRound = ({ atMs }) => atMs >= round?.beginMs && atMs < round.endMs;
  for (const event of history.events.filter(isInRound)) {
    const { type, handle, code } = event;
    if (type === 'error' && !mayLose(round) && !codesOfHandlers.includes(code)) {
      return `a worker reports an error without a fault: ${shown(event)}`;
    }
    const fault = runs.has(handle) && faults[type]?.(runs.get(handle), round);
    if (fault) return `${handle} ${fault}: ${shown(runs.get(handle))}`;
  }
  const wrong = round?.calls.find((made) => made.outcome?.kind === 'ok' && !isPlausible(made));
  return wrong && `this result cannot be: ${lineOf(wrong)}`;
}

/** Reads of several jobs need not see one moment. At a rest, `stallsOf` compares them exactly. */
function isPlausible({ call: { method, args, options }, outcome: { result } }: Made): boolean {
  if (method === 'queue.counts' || method === 'queue.metrics') {
    return Object.values(result).every((count) => Number.isInteger(count) && count >= 0);
  }
  if (method === 'queue.jobs') {
    const { limit = 100 } = options;
    const isOfState = result.jobs.every(({ state }) => state === args[0]);
    return isOfState && (result.next ? result.jobs.length === limit : result.jobs.length <= limit);
  }
  if (method === 'queue.add') return result.id === (options.id ?? result.id);
  if (method === 'queue.addMany') return new Set(result).size === args[0].length;
  if (method === 'listQueues') return result.every((name) => name === queueName);
  return method !== 'queuePrometheus' || !/ (?:-|NaN)/.test(result);
}
