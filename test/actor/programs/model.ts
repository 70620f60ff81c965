/**
 * The model of `tell` and `ask`, which defines the results, handler runs and actor deaths that are
 * allowed in one round of a generated program.
 */
import type { DownNotice } from '../../../src/actor/down-notice.ts';
import type { Journal, Seen, Send } from '../fixtures/party.ts';
import type { Step } from './steps.ts';

export interface Round {
  readonly ringBytes: number;
  /** Whether the children run in the supervisor's thread, where no crash interrupts a handler. */
  readonly isInline: boolean;
  readonly steps: readonly Step[];
  readonly sends: readonly Send[];
  /** By serial. A send is absent if its sender died before it could report the result. */
  readonly seen: ReadonlyMap<number, Seen>;
  readonly deaths: readonly (DownNotice & { readonly id: string })[];
  readonly journal: Journal;
}

/** Returns everything in the round that the documented behavior does not allow. */
export function violationsOf(round: Round): string[] {
  const ofSends = round.sends.flatMap((send) =>
    [checkResult, checkOrder, checkDeath].flatMap((check) => {
      const violation = check(send, round);
      return violation ? `${violation}: ${JSON.stringify(send)}` : [];
    }),
  );
  const unexplained = round.deaths.filter((death) => !isExplained(death, round));
  return [...ofSends, ...unexplained.map((death) => `no cause: ${JSON.stringify(death)}`)];
}

function checkResult(send: Send, round: Round): string | undefined {
  const seen = round.seen.get(send.serial);
  const { runs } = round.journal.of(send.serial);
  if (runs > 1) return 'the handler ran twice';
  if (seen === undefined) return hasDied(send.from, round) ? undefined : 'no result';
  if (!allowedResults(send, round).includes(seen)) return `the sender saw ${seen}`;
  const isRefused = seen === 'false' || seen.endsWith(' rejected') || send.limit === 'aborted';
  if (isRefused) return runs > 0 ? `the handler ran despite ${seen}` : undefined;
  const mustRun = seen === responseTo(send, round.ringBytes) || !isDisturbed(send, round);
  return mustRun && runs === 0 && send.act !== 'unknown' ? 'the handler did not run' : undefined;
}

function allowedResults(send: Send, round: Round): Seen[] {
  const { method, request, limit } = send;
  const isTell = method === 'tell';
  const allowed: Seen[] = [];
  if (limit === 'aborted') allowed.push('aborted');
  else if (request === 'function') allowed.push('RAFT_VALUE_NOT_CLONEABLE rejected');
  else if (request >= round.ringBytes / 2) allowed.push('RAFT_VALUE_TOO_LARGE rejected');
  else {
    allowed.push(isTell ? 'true' : responseTo(send, round.ringBytes));
    if (limit) allowed.push(limit === 'abort' ? 'aborted' : 'RAFT_TIMEOUT unknown');
    if (isCrowded(send.from, send.to, round))
      allowed.push(isTell ? 'false' : 'RAFT_OVERLOADED rejected');
  }
  if (!isDisturbed(send, round)) return allowed;
  allowed.push(isTell ? 'false' : 'RAFT_NODE_DOWN rejected');
  if (isCut(send, round)) allowed.push('RAFT_UNKNOWN_NODE rejected');
  if (hasDied(send.from, round)) allowed.push('RAFT_STOPPED rejected', 'RAFT_STOPPED unknown');
  if (!isTell && !hasResponded(send, round)) allowed.push('RAFT_NODE_DOWN unknown');
  return allowed;
}

/** What an `ask` that reaches its recipient results in. */
function responseTo({ act, response }: Send, ringBytes: number): Seen {
  if (act === 'never') return 'nothing';
  if (act === 'unknown') return 'RAFT_CONTROL_FAILED rejected';
  if (act === 'function') return 'RAFT_VALUE_NOT_CLONEABLE unknown';
  if (response >= ringBytes / 2) return 'RAFT_VALUE_TOO_LARGE unknown';
  if (act === 'throw-rejected') return 'RAFT_NO_LEADER unknown';
  return act === 'throw' ? 'error' : 'answer';
}

/** Messages from one sender are handled in the order in which they were sent. */
function checkOrder(send: Send, { steps, journal }: Round): string | undefined {
  const { runs, position } = journal.of(send.serial);
  const before = steps.slice(0, steps.findIndex((step) => step.sends?.includes(send)) + 1);
  // A guest that is opened again is a different sender.
  const reopened = before.findLastIndex(({ kind }) => kind === 'reopen-guest');
  const sends = before
    .slice(send.from === 'guest' ? reopened + 1 : 0)
    .flatMap((step) => step.sends ?? []);
  const overtaken = sends.find(({ from, to, serial }) => {
    const isEarlier = from === send.from && to === send.to && serial < send.serial;
    return isEarlier && runs > 0 && journal.of(serial).position > position;
  });
  return overtaken && `overtook ${overtaken.serial}`;
}

/** A `tell` that fails, or an exit, ends the incarnation before it handles another message. */
function checkDeath(send: Send, { sends, journal, deaths }: Round): string | undefined {
  const { runs, position, incarnation } = journal.of(send.serial);
  if (runs === 0 || !isFatal(send)) return undefined;
  if (!deaths.some((death) => death.id === send.to && death.incarnation === incarnation))
    return 'the actor survived';
  const next = sends.find(({ to, serial }) => {
    const run = journal.of(serial);
    return to === send.to && run.incarnation === incarnation && run.position > position;
  });
  return next && send.timing !== 'later' ? `the actor went on with ${next.serial}` : undefined;
}

function isFatal({ method, act }: Send): boolean {
  return act === 'exit' || (method === 'tell' && /throw|unknown/.test(act));
}

function isExplained({ id, reason, error }: Round['deaths'][number], round: Round): boolean {
  if (isKilled(id, round)) return true;
  return round.sends.some((send) => {
    if (send.to !== id || !isFatal(send)) return false;
    if (send.act === 'unknown') return error?.code === 'RAFT_CONTROL_FAILED';
    if (round.journal.of(send.serial).runs === 0) return false;
    if (send.act === 'exit') return reason === 'normal';
    return reason === 'error' && error?.message === `${send.serial}`;
  });
}

/** Whether the response was in the ring before its sender died, so that it must arrive. */
function hasResponded(send: Send, round: Round): boolean {
  const { serial, from, to, timing, act } = send;
  const isPrompt = round.journal.of(serial).runs > 0 && timing !== 'later' && act !== 'never';
  const isAtomic = round.isInline && timing === 'sync' && to !== 'guest';
  const isInterrupted =
    (isKilled(to, round) && !isAtomic) || isCut(send, round) || hasDied(from, round);
  return isPrompt && !isInterrupted && !isCrowded(to, from, round);
}

/** Whether the round's traffic in one direction may fill the ring. */
function isCrowded(from: string, to: string, { sends, ringBytes }: Round): boolean {
  // More than the envelope and the fields of a message, or than the stack trace of an error.
  const [requestBytes, responseBytes] = [300, 2_000];
  let bytes = requestBytes;
  for (const send of sends) {
    if (send.from === from && send.to === to) bytes += requestBytes + (Number(send.request) || 0);
    if (send.from === to && send.to === from) bytes += responseBytes + send.response;
  }
  // A ring that wraps around early leaves only its first 128 KiB until the next read.
  return bytes > Math.min(ringBytes / 2, 2 ** 17);
}

function isDisturbed(send: Send, round: Round): boolean {
  return hasDied(send.from, round) || hasDied(send.to, round) || isCut(send, round);
}

function isCut({ from, to }: Send, round: Round): boolean {
  const pair = [from, to].sort().join();
  if (pair === 'a,b') return round.steps.some(({ kind }) => kind === 'disconnect');
  return pair.includes('guest') && isKilled('guest', round);
}

function hasDied(id: string, round: Round): boolean {
  return isKilled(id, round) || round.deaths.some((death) => death.id === id);
}

function isKilled(id: string, { steps }: Round): boolean {
  if (id === 'guest') return steps.some(({ kind }) => kind === 'reopen-guest');
  return steps.some((step) => /crash|stop|restart/.test(step.kind) && step.id === id);
}
