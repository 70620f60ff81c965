/**
 * Checks the results of one state machine's calls. The machine records the order of its commands,
 * so no search for a linearization is needed.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Clients } from '../clients.ts';
import { type History, lineOf, type Made, timesOf } from '../history.ts';
import { messages } from '../messages.ts';
import { valueBytesMax } from './calls.ts';

/** A command that the machine has applied. */
interface Applied {
  readonly row: { readonly id: number; readonly index: number; readonly position: number };
  readonly made: Made;
}

/** A tolerance, because the store rounds deadlines and the program rounds its times. */
const slackMs = 20;

type Releases = Pick<Clients, 'isMixed'>;

const argumentOf = ({ call }: Made) => call.args[0];
const onceOf = ({ call }: Made) => call.options.once;
const ttlOf = (made: Made): number => onceOf(made).ttlMs ?? 86_400_000;
const isSubmit = ({ call }: Made): boolean => call.method === 'machine.submit';

function keyOf(made: Made): string | undefined {
  const once = onceOf(made);
  return once?.session ? `serial ${once.serial}` : (once?.key ?? once);
}

export function verifyMachine(
  history: History,
  name: string,
  rows: Applied['row'][],
  releases: Releases = {},
): void {
  const calls = history.calls.filter(({ call }) => call.handle === name && call.options);
  const byId = new Map(calls.filter(isSubmit).map((made) => [argumentOf(made).id, made]));
  const applied = rows.map((row) => ({ row, made: byId.get(row.id) }));
  const check = (made: Made, problem: string | undefined): void => {
    if (problem) history.fail(`${problem}: ${lineOf(made)}`, made.sentMs);
  };
  for (const [at, { row, made }] of applied.entries()) {
    if (!made) history.fail(`nobody has submitted ${row.id} to ${name}`);
    for (const before of applied.slice(0, at)) check(made, problemOfOrder(before.made, made));
  }
  for (const made of calls) {
    check(
      made,
      isSubmit(made)
        ? (problemOfError(made, calls) ?? problemOfSubmit(made, applied, releases))
        : problemOfQuery(made, applied, calls),
    );
  }
}

function problemOfOrder(before: Made, made: Made): string | undefined {
  if (before === made) return 'applied twice';
  const apartMs = timesOf(made).endMs - timesOf(before).beginMs;
  if (apartMs < 0) return 'applied after a later call';
  if (keyOf(made) && keyOf(made) === keyOf(before)) {
    // No program lasts an hour, even if one of its calls has no end.
    if (Math.min(apartMs, 3_600_000) + slackMs < ttlOf(before)) return 'applied under a used key';
  }
  const isOrdered = (one: Made) => !one.call.options.node && !onceOf(one)?.session;
  const isOvertaken = before.name === made.name && argumentOf(before).id > argumentOf(made).id;
  return isOvertaken && made.outcome.kind === 'ok' && [before, made].every(isOrdered)
    ? 'overtaken'
    : undefined;
}

function problemOfSubmit(made: Made, applied: Applied[], releases: Releases): string | undefined {
  // The previous release does not notice that another command has a used serial number.
  const isUncompared = releases.isMixed && made.call.options?.once?.session !== undefined;
  const { kind, result, done, message, isRepeat = false } = made.outcome;
  const own = applied.find((one) => one.made === made);
  const firsts = applied.filter((one) => mayRepeat(made, one.made));
  const sources = own ? [own] : firsts.filter((one) => isUncompared || !conflicts(made, one.made));
  if (own && (kind === 'rejected' || done === false)) return 'applied, although it was refused';
  if (
    messages.resultLost.test(message) &&
    !sources.some((one) => argumentOf(one.made).chars >= valueBytesMax)
  )
    return 'a result that fits is lost';
  if (done && sources.length === 0) return 'settled as done, but not applied';
  if (kind !== 'ok') return undefined;
  const source = sources.find(({ row }) => isDeepStrictEqual(row, result.row));
  if (!source || result.chars !== argumentOf(source.made).chars) return 'a wrong result';
  if (result.index !== source.row.index) return 'a wrong index';
  return onceOf(made)?.onRepeat && isRepeat !== !own ? 'onRepeat is wrong' : undefined;
}

/** Checks an error. A command that throws uses up its idempotency key, but leaves no row. */
function problemOfError(made: Made, calls: Made[]): string | undefined {
  const { message = '' } = made.outcome;
  const firsts = calls.filter((one) => mayRepeat(made, one));
  if (messages.otherCommand.test(message) && !firsts.some((one) => conflicts(made, one)))
    return 'refused without a conflict';
  const id = Number(message.match(messages.machineThrew)?.[1]);
  const isSource = (one: Made) => argumentOf(one).id === id && argumentOf(one).throws;
  return id && ![made, ...firsts].some(isSource) ? 'the error of another call' : undefined;
}

function mayRepeat(made: Made, first: Made): boolean {
  if (!keyOf(made) || keyOf(made) !== keyOf(first)) return false;
  const [own, its] = [made, first].map(timesOf);
  return its.beginMs <= own.endMs && own.beginMs <= its.endMs + ttlOf(first) + slackMs;
}

const haveFingerprints = (...calls: Made[]) => calls.every((one) => onceOf(one).fingerprint);

/** No two calls have the same command, so only equal fingerprints make a keyed one a retry. */
function conflicts(made: Made, first: Made): boolean {
  if (made === first) return false;
  return !haveFingerprints(made, first) || onceOf(made).fingerprint !== onceOf(first).fingerprint;
}

function problemOfQuery(made: Made, applied: Applied[], calls: Made[]): string | undefined {
  const { kind, result, beginMs, endMs } = made.outcome;
  if (kind !== 'ok') return undefined;
  const position = result.row?.position ?? -1;
  const last = applied[position];
  if (!isDeepStrictEqual(last?.row, result.row) || result.chars !== argumentOf(made).chars)
    return 'a wrong response';
  if (last && timesOf(last.made).beginMs > endMs) return 'a response from the future';
  const isStale = calls.some(
    ({ outcome }) => outcome.endMs < beginMs && outcome.result?.row?.position > position,
  );
  return isStale && made.call.options.consistency !== 'stale' ? 'a stale response' : undefined;
}
