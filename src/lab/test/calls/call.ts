/** A call of the program to its store, and the words for it. */
import { keyText } from '../../../api/key-range.js';
import { isRaftError } from '../../../base/errors.js';
import { isRecord } from '../../../base/options/fields.js';
import { inspectText } from '../../../base/print/inspect-text.js';
import { stringText } from '../../../base/print/string-text.js';
import { ThreadLease, ThreadLock } from '../../../client/leases/lease.js';
import type { CallEvent } from '../../recording/recording.js';
import type { CallSite } from './call-site.js';
import { keysOf, rowOf } from './call-table.js';

/** A method with its arguments. */
export interface Step {
  readonly method: string;
  readonly args: readonly unknown[];
  /** Whether it writes a key with a TTL, or a value with a deadline. */
  readonly isClaim?: boolean | undefined;
  /** The name of the feature that has made it for itself: `the queue`. */
  readonly feature?: string | undefined;
}

export interface Call extends Step {
  /** What an atomic write has collected, or what the last run of a transaction has done. */
  readonly steps?: readonly Step[] | undefined;
}

/** A call that has begun. */
export interface BegunCall extends Call {
  readonly client: string;
  readonly site: CallSite;
  readonly begunAt: number;
  /** When its own `timeoutMs` ends, in virtual ms. 0 if it has none. */
  readonly untilMs: number;
  /** Set once it has found its idempotency key used, and so has changed nothing. */
  isRepeat?: boolean;
}

export interface EndedCall extends Omit<CallEvent, 'kind'> {
  readonly at: number;
  /** Whether a feature has made it for itself. The page leaves it out. */
  readonly isHidden?: boolean;
}

const textCharactersMax = 80;
const stepsShownMax = 12;
const repeatText = 'repeat, nothing changed';

/** `lock 'cron', { ttlMs: 500 }`, or `commit [set 'a', 1; delete 'b']`. */
export function callText(call: Call): string {
  const { method, args } = call;
  const feature = featureOf(call);
  if (feature !== undefined) return `${feature}'s request`;
  const steps = call.steps?.filter((step) => step.feature === undefined) ?? [];
  const shown = args.filter((arg) => arg !== undefined && typeof arg !== 'function');
  const head = `${method} ${shown.map(withPlainHoldings).map(valueText).join(', ')}`.trim();
  if (steps.length === 0) return head;
  const more = steps.length > stepsShownMax ? [`${steps.length - stepsShownMax} more`] : [];
  return `${head} [${[...steps.slice(0, stepsShownMax).map(callText), ...more].join('; ')}]`;
}

/** The feature that has made all of a call of the store. A call of a feature has none. */
export function featureOf({ method, feature, steps = [] }: Call): string | undefined {
  const isOfSteps = method === 'commit' || method === 'transaction';
  const hasOnlyItsSteps = isOfSteps && steps.every((step) => step.feature);
  return feature ?? (hasOnlyItsSteps ? steps[0]?.feature : undefined);
}

interface Ending extends Pick<EndedCall, 'at' | 'outcome'> {
  readonly asked: string;
  /** What follows that. */
  readonly told: string;
}

export function endedCall(call: BegunCall, { at, asked, told, outcome }: Ending): EndedCall {
  const { client, begunAt, site, isRepeat } = call;
  const isHidden = featureOf(call) !== undefined;
  return {
    ...{ at, client, text: isHidden ? asked : asked + told, asked, begunAt, outcome },
    ...(site.line !== undefined && { line: site.line }),
    ...(isRepeat && { isRepeat }),
    ...(isHidden && { isHidden }),
  };
}

/** What follows the text of a call that has rejected. */
export function errorText(error: unknown): string {
  return `: ${isRaftError(error) ? error.code : valueText(stringText(error, 10_000))}`;
}

/** Options with the fields of their locks and leases. The names of those classes are not public. */
function withPlainHoldings(arg: unknown): unknown {
  if (!isRecord(arg)) return arg;
  const plain = (one: unknown): unknown =>
    one instanceof ThreadLock || one instanceof ThreadLease ? { ...one } : one;
  const fields = Object.getOwnPropertyDescriptors(arg);
  const holdings = [fields['lock'], fields['leaseId']].filter((field) => field?.value);
  for (const field of holdings as PropertyDescriptor[]) {
    field.value = Array.isArray(field.value) ? field.value.map(plain) : plain(field.value);
  }
  return holdings.length === 0 ? arg : Object.defineProperties({}, fields);
}

/** The same with the line of the program: `get 'a' (at shop.js:12)`. */
export function placedText(call: BegunCall): string {
  const { line } = call.site;
  return line === undefined ? callText(call) : `${callText(call)} (at ${line})`;
}

export function valueText(value: unknown): string {
  const limits = { depth: 2, maxArrayLength: 100, maxStringLength: 10_000 };
  return inspectText(value, {
    lengthMax: textCharactersMax,
    breakLength: Infinity,
    compact: true,
    ...limits,
  });
}

/** What follows the text of a call that has resolved. */
export function resultText({ method, isRepeat }: BegunCall, value: unknown): string {
  const text = answerText(method, value);
  if (!isRepeat) return text;
  return text === '' ? `: ${repeatText}` : `${text} (${repeatText})`;
}

function answerText(method: string, value: unknown): string {
  const { succeeded, token, done, value: next } = Object(value);
  if (['set', 'setMany', 'commit', 'cas'].includes(method)) return succeeded ? '' : ': refused';
  if (['lease', 'release', 'close', 'compact'].includes(method)) return '';
  if (method === 'transaction' && value === undefined) return '';
  if (method === 'lock') return `: token ${token}`;
  if (rowOf(method).returns !== 'iterator') return `: ${valueText(value)}`;
  return done ? ': the end' : `: ${valueText(next)}`;
}

/** The keys that a call writes. `all` if they are not known before it runs. */
export function writtenKeys(call: Call): string[] | 'all' {
  const { method, steps = [] } = call;
  if (!isWrite(call)) return [];
  if (method === 'transaction') return 'all';
  const keys = [call, ...steps].filter(isWrite).flatMap(keysOf);
  const names = keys.map((key) => (key instanceof Uint8Array ? keyText(key) : key));
  return names.every((name) => typeof name === 'string') ? names : 'all';
}

/** Whether it changes keys or locks. etcd has all such methods, too. */
export function isWrite({ method }: Step): boolean {
  return rowOf(method).effect === 'write';
}

/** The part of its key that is no id: `order/` of `order/17`, and all of `stock`. */
export function keyKindOf({ args, steps }: Call): string {
  const [key] = steps?.[0]?.args ?? args;
  return typeof key === 'string' ? (/^[a-z]+(?:[/:.]|$)/i.exec(key)?.[0] ?? '') : '';
}
