/**
 * Lists the fields that each operation may have in a history, and finds any others. A history is
 * the log of client operations that the linearizability checker reads.
 *
 * A field that the checker skipped could be a condition, and skipping a condition can make an
 * incorrect history pass. Every field is therefore either part of the model, or an annotation that
 * cannot affect the verdict, or rejected by name.
 */
import { suggestion } from '../../base/options/similar-names.ts';
import { conditionsOfStep, isRead, isRecord, type OperationName, type SeenStep } from './fields.ts';
import type { Json } from './json.ts';

type Fields = { readonly [name: string]: Json | undefined };

/** A field that the checker cannot take into account. */
export interface StrayField {
  /** The field's path within the event, such as `steps[1].ifAbsent`. */
  readonly name: string;
  /** One or more sentences that say why, or what to write instead. */
  readonly advice: string;
}

/** The fields that only describe an event. The checker accepts them anywhere. */
export const annotations: readonly string[] = ['client', 'index', 'node', 'meta'];

const conditions = ['ifRevision', 'ifPresent'];
const expiries = ['leaseId', 'ttlMs', 'keepTtl'];
const guards = ['writeName', 'onceKey', 'onceFingerprint', 'fencedBy'];

/** The fields of each operation's `invoke` event. A completion may repeat them. */
export const argumentsOf: { readonly [op in OperationName]: readonly string[] } = {
  get: ['peek', 'revision'],
  set: ['value', 'ifAbsent', ...conditions, ...expiries, ...guards],
  cas: ['expected', 'value', ...conditions, ...expiries, ...guards],
  delete: [...conditions, ...guards],
  increment: ['value', ...conditions, ...guards],
  expire: ['ttlMs', ...guards],
  persist: guards,
  ttl: [],
  entries: ['range', 'limit', 'reverse', 'revision'],
  count: ['range', 'revision'],
  transaction: ['steps', 'isInteractive', 'revision', ...guards],
  watch: ['range', 'since'],
  revoke: [],
  lock: [],
  unlock: ['value', 'isForced'],
};

/** The fields that hold the result in an `ok` event, in addition to `revision`. */
const resultOf: { readonly [op in OperationName]?: string } = {
  get: 'value',
  delete: 'value',
  increment: 'value',
  ttl: 'value',
  count: 'value',
  lock: 'value',
  entries: 'entries',
  watch: 'entries',
  transaction: 'results',
};

const stepFields: { readonly [op in SeenStep['op']]: readonly string[] } = {
  check: ['op', 'key', 'revision'],
  get: ['op', 'key', 'peek'],
  set: ['op', 'key', 'value', ...conditions, ...expiries],
  delete: ['op', 'key', 'range', ...conditions],
  increment: ['op', 'key', 'value', ...conditions],
  entries: ['op', 'range', 'limit', 'reverse'],
  keys: ['op', 'range', 'limit', 'reverse'],
  count: ['op', 'range'],
};

const rangeFields = ['prefix', 'gt', 'gte', 'lt', 'lte'];
const entryFields = ['key', 'value', 'version', 'createRevision', 'revision', 'leaseId'];
const commonFields: ReadonlySet<string> = new Set([
  ...['process', 'type', 'op', 'key', 'time'],
  ...annotations,
]);
const knownFields: ReadonlySet<string> = new Set([
  ...commonFields,
  ...Object.values(argumentsOf).flat(),
  ...['entries', 'results', 'error', 'isSettled', 'isRepeat'],
]);

/** Whether a field of a completion event reports an outcome, rather than repeating an argument. */
export function isOutcome(name: string, { type, op, error }: Fields): boolean {
  if (name === 'error') return type === 'fail' || type === 'info';
  if (name === 'isSettled' || name === 'isRepeat') return type === 'ok' || type === 'fail';
  if (type === 'ok') return name === 'revision' || name === resultOf[op as OperationName];
  return type === 'fail' && error === 'precondition' && (name === 'revision' || name === 'entries');
}

/** Finds a field that an event must not have. The types of the known fields must be valid. */
export function findStrayField(event: Fields): StrayField | undefined {
  const allowed = argumentsOf[event['op'] as OperationName];
  let isPlain = true;
  for (const name in event) {
    const value = event[name];
    if (value === undefined || commonFields.has(name)) continue;
    if (!knownFields.has(name)) return { name, advice: unknownFieldAdvice(name, [...knownFields]) };
    const isUnset = value === null || (value === false && name !== 'value' && name !== 'expected');
    if (!isUnset && !allowed.includes(name) && !isOutcome(name, event)) {
      const expected = [...knownFields].filter(
        (one) => allowed.includes(one) || isOutcome(one, event),
      );
      return { name, advice: `Such an event can have ${listOf(expected)}.` };
    }
    isPlain &&= name === 'value' || name === 'expected' || name === 'error';
  }
  return isPlain ? undefined : (findConflict(event) ?? findInParts(event));
}

/** Says what to do about a field that is not one of `names`. */
export function unknownFieldAdvice(name: string, names: readonly string[]): string {
  const advice = "If the field cannot affect the result, remove it or move it into 'meta'.";
  return `${suggestion(name, names) ?? 'The checker does not recognize that field.'} ${advice}`;
}

/** Finds a field that the entries in a list must not have. Other items are skipped. */
export function findInEntries(
  path: string,
  entries: Json | undefined,
  revision?: Json,
): StrayField | undefined {
  if (!Array.isArray(entries)) return undefined;
  for (const [at, entry] of entries.entries()) {
    if (!isRecord(entry)) continue;
    const stray = findOther(entry, entryFields) ?? findInAbsentEntry(entry, revision);
    if (stray) return within(`${path}[${at}]`, stray);
  }
  return undefined;
}

/**
 * Finds a field that the entry of a missing key must not have, such as a version or a lease. As an
 * exception, a watch may report the revision of the deletion.
 */
function findInAbsentEntry(entry: Fields, revision: Json | undefined): StrayField | undefined {
  if (entry['value'] !== null) return undefined;
  const name = entryFields
    .slice(2)
    .find((one) => entry[one] && !(one === 'revision' && entry[one] === revision));
  return name ? { name, advice: 'The entry is for a key that does not exist.' } : undefined;
}

/** Finds a field that is valid on its own, but has no meaning next to the others. */
function findConflict(event: Fields): StrayField | undefined {
  const { type, onceKey, onceFingerprint, revision, steps } = event;
  if (type !== 'invoke') return undefined;
  if (onceFingerprint != null && onceKey == null) {
    return { name: 'onceFingerprint', advice: "It requires an 'onceKey'." };
  }
  if (revision != null && Array.isArray(steps) && !steps.every(isRead)) {
    return { name: 'revision', advice: 'Only reads can be made at an earlier revision.' };
  }
  return findSecondExpiry(event);
}

function findSecondExpiry(write: Fields): StrayField | undefined {
  const [first, name] = expiries.filter((one) => write[one]);
  return name ? { name, advice: `It cannot be combined with '${first}'.` } : undefined;
}

function findInParts(event: Fields): StrayField | undefined {
  const { range, fencedBy, entries, revision, steps } = event;
  const stray =
    within('range', findOther(range, rangeFields)) ??
    within('fencedBy', findOther(fencedBy, ['name', 'token'])) ??
    findInEntries('entries', entries, revision);
  if (stray || !Array.isArray(steps)) return stray;
  for (const [at, step] of steps.entries()) {
    const found = findInStep(step) ?? findUnclearCondition(steps, at);
    if (found) return within(`steps[${at}]`, found);
  }
  return undefined;
}

/**
 * Finds a condition on a step whose key an earlier step may write. All conditions are evaluated
 * before any write, so it is unclear which state such a condition refers to.
 */
function findUnclearCondition(steps: readonly SeenStep[], at: number): StrayField | undefined {
  const step = steps[at] as SeenStep;
  const [condition] = conditionsOfStep(step);
  if (condition === undefined || step.op === 'check') return undefined;
  const name = 'has' in condition ? 'ifPresent' : 'ifRevision';
  if (!('key' in step)) return { name, advice: "It cannot be combined with 'range'." };
  const isWritten = steps
    .slice(0, at)
    .some((one) => one.op !== 'check' && !isRead(one) && (!('key' in one) || one.key === step.key));
  const advice = 'An earlier step may write the same key. Use a check step instead.';
  return isWritten ? { name, advice } : undefined;
}

function findInStep(step: Fields): StrayField | undefined {
  const { op, key, range } = step;
  if (op === 'delete' && key !== undefined && range != null) {
    return { name: 'range', advice: "It cannot be combined with 'key'." };
  }
  return (
    findOther(step, stepFields[op as SeenStep['op']]) ??
    within('range', findOther(range, rangeFields)) ??
    findSecondExpiry(step)
  );
}

/** Finds a field of an object that is not one of `names`. */
export function findOther(object: unknown, names: readonly string[]): StrayField | undefined {
  if (typeof object !== 'object') return undefined;
  for (const name in object) {
    if (names.includes(name) || (object as Fields)[name] === undefined) continue;
    return { name, advice: suggestion(name, names) ?? `Expected only ${names.join(', ')}.` };
  }
  return undefined;
}

function within(path: string, stray: StrayField | undefined): StrayField | undefined {
  return stray && { ...stray, name: `${path}.${stray.name}` };
}

function listOf(names: readonly string[]): string {
  return names.length === 0 ? 'no fields of its own' : `the fields ${names.join(', ')}`;
}
