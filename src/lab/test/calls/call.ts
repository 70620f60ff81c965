/**
 * The records that `simulate` keeps of the application's store calls, and the functions that format
 * them for error messages and the replay page, as in `lock('cron', { ttlMs: 500 })`. The last few
 * functions tell the fault injection whether a call writes, and which keys it uses.
 *
 * A feature is a library on top of the store, such as the queue or the cache. Its internal store
 * calls are marked with its name, and are shown without their keys or hidden entirely.
 */
import { keyText } from '../../../api/key-range.ts';
import { isRaftError } from '../../../base/errors.ts';
import { isRecord } from '../../../base/options/fields.ts';
import { describe } from '../../../base/options/options.ts';
import { inspectText } from '../../../base/print/inspect-text.ts';
import { stringText } from '../../../base/print/string-text.ts';
import { ThreadLease, ThreadLock } from '../../../client/leases/lease.ts';
import type { CallEvent } from '../../recording/recording.ts';
import type { CallSite } from './call-site.ts';
import { isOfUnnamedMachine, keysOf, rowOf } from './call-table.ts';

/**
 * A method name with its arguments: a store call, or one step of a transaction or an atomic write.
 */
export interface Step {
  readonly method: string;
  readonly args: readonly unknown[];
  /**
   * Whether the step writes a key with a TTL or a value with a deadline, which may be a claim of
   * ownership.
   */
  readonly isClaim?: boolean | undefined;
  /** The name of the feature that made this call internally, such as `the queue`. */
  readonly feature?: string | undefined;
}

export interface Call extends Step {
  /** The steps of an atomic write, or of the latest attempt of a transaction. */
  readonly steps?: readonly Step[] | undefined;
}

/** A call that has started, with its client, source location and virtual start time. */
export interface BegunCall extends Call {
  readonly client: string;
  readonly site: CallSite;
  readonly begunAt: number;
  /** The virtual time at which the call's own `timeoutMs` expires, in ms, or 0 if it has none. */
  readonly untilMs: number;
  /**
   * Set if the call turned out to be a duplicate: its idempotency key was already used, so it
   * changed nothing.
   */
  isRepeat?: boolean;
  /** For a write: an estimate of the virtual time at which it took effect. */
  tookEffectAt?: number;
  /** For a feature's internal call: the application's call of the feature that it is part of. */
  outer?: OuterCall;
}

/** A call of a feature's API, such as `jobs.add`. */
export interface OuterCall extends Pick<BegunCall, 'method' | 'site'> {
  /** The name of the feature. */
  readonly feature: string;
  /** Whether the feature has made a store call for it yet. */
  hasStarted?: boolean;
}

/** A completed call, formatted as text. `at` is the virtual time at which it completed. */
export interface EndedCall extends Omit<CallEvent, 'kind'> {
  readonly at: number;
  /** Whether a feature made the call internally. The replay page omits such calls. */
  readonly isHidden?: boolean;
  /** See `BegunCall`. */
  readonly tookEffectAt?: number;
}

const textCharactersMax = 80;
const stepsShownMax = 12;
const repeatText = 'duplicate, nothing changed';

/** The names of the test's own thread and the operator's. No client may use them. */
export const ownNames = ['the test', 'the operator'] as const;

/** Refers to a client within a sentence: `client 'a'`, or `the test`. */
export function clientText(id: string): string {
  return ownNames.some((name) => name === id) ? id : `client ${describe(id)}`;
}

/** Refers to a client at the start of a sentence: `Client 'a'`, or `The test`. */
export function clientSubject(id: string): string {
  return clientText(id).replace(/^./, (letter) => letter.toUpperCase());
}

/**
 * Formats a call, as in `lock('cron', { ttlMs: 500 })` or `commit() [set('a', 1); delete('b')]`.
 */
export function callText(call: Call): string {
  const { method, args } = call;
  const feature = featureOf(call);
  if (feature !== undefined) return `${feature}'s internal request`;
  const steps = call.steps?.filter((step) => step.feature === undefined) ?? [];
  const given = isOfUnnamedMachine(call) ? args.slice(1) : args;
  const shown = given.filter((arg) => arg !== undefined && typeof arg !== 'function');
  const head = `${method}(${shown.map(withPlainHoldings).map(valueText).join(', ')})`;
  if (steps.length === 0) return head;
  const more = steps.length > stepsShownMax ? [`${steps.length - stepsShownMax} more`] : [];
  return `${head} [${[...steps.slice(0, stepsShownMax).map(callText), ...more].join('; ')}]`;
}

/**
 * Returns the name of the feature that made this store call, or all of its steps. Returns
 * `undefined` for the application's own calls, including its calls to a feature.
 */
export function featureOf({ method, feature, steps = [] }: Call): string | undefined {
  const isOfSteps = method === 'commit' || method === 'transaction';
  const hasOnlyItsSteps = isOfSteps && steps.every((step) => step.feature);
  return feature ?? (hasOnlyItsSteps ? steps[0]?.feature : undefined);
}

interface Ending extends Pick<EndedCall, 'at' | 'outcome'> {
  /** The formatted call, without its result. */
  readonly asked: string;
  /** The formatted result or error, which follows the text of the call. */
  readonly outcomeText: string;
}

export function endedCall(call: BegunCall, { at, asked, outcomeText, outcome }: Ending): EndedCall {
  const { client, begunAt, site, isRepeat, tookEffectAt } = call;
  const isHidden = featureOf(call) !== undefined;
  return {
    ...{ at, client, text: isHidden ? asked : asked + outcomeText, asked, begunAt, outcome },
    ...(site.line !== undefined && { line: site.line }),
    ...(isRepeat && { isRepeat }),
    ...(isHidden && { isHidden }),
    ...(tookEffectAt !== undefined && { tookEffectAt }),
  };
}

/** Formats the error of a rejected call, to append to the call's text. */
export function errorText(error: unknown): string {
  return `: ${isRaftError(error) ? error.code : valueText(stringText(error, 10_000))}`;
}

/**
 * Replaces the locks and leases in an options object with plain objects, because their class names
 * are not public and should not be printed.
 */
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

/** Formats a call with its source location, as in `get('a') (at shop.js:12)`. */
export function callTextWithLine(call: BegunCall): string {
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

/** Formats the result of a resolved call, to append to the call's text. */
export function resultText({ method, isRepeat }: BegunCall, value: unknown): string {
  const text = valueResultText(method, value);
  if (!isRepeat) return text;
  return text === '' ? `: ${repeatText}` : `${text} (${repeatText})`;
}

function valueResultText(method: string, value: unknown): string {
  const { succeeded, token, done, value: next } = Object(value);
  if (['set', 'setMany', 'commit', 'cas'].includes(method))
    return succeeded ? '' : ': condition not met';
  if (['lease', 'release', 'close', 'compact'].includes(method)) return '';
  if (method === 'transaction' && value === undefined) return '';
  if (method === 'delete' || method === 'deleteMany')
    return succeeded ? `: ${Object(value).deleted} deleted` : ': condition not met';
  if (method === 'entry' && value !== undefined)
    return `: ${valueText(next)} at revision ${Object(value).revision}`;
  if (method === 'lock') return `: token ${token}`;
  if (rowOf(method).returns !== 'iterator') return `: ${valueText(value)}`;
  return done ? ': end of iteration' : `: ${valueText(next)}`;
}

/** Returns the keys that a call writes, or `all` if they are not known before it runs. */
export function writtenKeys(call: Call): string[] | 'all' {
  const { method, steps = [] } = call;
  if (!isWrite(call)) return [];
  if (method === 'transaction') return 'all';
  const keys = [call, ...steps].filter(isWrite).flatMap(keysOf);
  const names = keys.map((key) => (key instanceof Uint8Array ? keyText(key) : key));
  return names.every((name) => typeof name === 'string') ? names : 'all';
}

/** Whether the method changes keys or locks. All such methods also exist on etcd. */
export function isWrite({ method }: Step): boolean {
  return rowOf(method).effect === 'write';
}

/**
 * Returns the call's first key without any id: `order/` for `order/17`, and `stock` for `stock`.
 * Returns `''` if the key has neither form.
 */
export function keyPrefixOf({ args, steps }: Call): string {
  const [key] = steps?.[0]?.args ?? args;
  return typeof key === 'string' ? (/^[a-z]+(?:[/:.]|$)/i.exec(key)?.[0] ?? '') : '';
}
