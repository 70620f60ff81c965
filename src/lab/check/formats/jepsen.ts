/**
 * Converts the entries of a Jepsen register history (read, write and cas) into the events that
 * balsa's linearizability checker uses. Two forms are supported:
 *
 *     {:process 0, :type :invoke, :f :cas, :value [1 2]}        one register
 *     {:process 0, :type :invoke, :f :cas, :value ["x" [1 2]]}  independent keys
 *
 * In Jepsen, the order of the entries is authoritative. Timestamps can go backwards, because each
 * thread records its own, so they are adjusted to increase strictly. Entries of the nemesis,
 * Jepsen's fault injector, are skipped.
 */
import { formatValue, invalidHistory, type Nanoseconds, validateEvent } from '../event.ts';
import { canonicalJson, formatJson, type Json } from '../json.ts';
import type { NumberedEvent } from '../operation.ts';
import { annotations, findOther, unknownFieldAdvice } from '../operation-fields.ts';

type Fields = { readonly [name: string]: Json | undefined };

/** One entry of a client process, with the leading colons removed from its keywords. */
export interface JepsenEntry {
  readonly process: Json | undefined;
  readonly type: Json | undefined;
  readonly f: 'read' | 'write' | 'cas';
  readonly key: Json | undefined;
  readonly value: Json;
  readonly error: Json | undefined;
  readonly time: Json | undefined;
  readonly line: number;
}

/** The fields of an entry, followed by those that Jepsen and its tests add as diagnostics. */
const entryFields = [
  ...['process', 'type', 'f', 'value', 'key', 'error', 'time'],
  ...[...annotations, 'exception', 'debug', 'message', 'final?'],
];

/** The key that is used if the history has only one register. */
const onlyKey = 'register';

/** The synthetic interval between entries that have no timestamp. */
const stepNanoseconds = 1_000_000n;

/** Whether a map has Jepsen's fields rather than those of a balsa event. */
export function isJepsenEntry(map: Json): boolean {
  const { f, op, process } = Object(map) as Fields;
  return op === undefined && (f !== undefined || nameOf(process) === 'nemesis');
}

/**
 * Validates one Jepsen map. Returns `undefined` for a nemesis entry. Throws `RAFT_INVALID_HISTORY`.
 */
export function jepsenEntryOf(map: Json, line: number): JepsenEntry | undefined {
  const { process, type, f: given, key, value, error, time } = Object(map) as Fields;
  if (nameOf(process) === 'nemesis') return undefined;
  const f = nameOf(given);
  if (f !== 'read' && f !== 'write' && f !== 'cas') {
    const found =
      given === undefined ? "no 'f' field" : `an unsupported 'f' field (${formatValue(given)})`;
    const supported = "Only Jepsen's register operations are supported: read, write and cas.";
    throw invalidHistory(line, `has ${found}. ${supported}`);
  }
  // If the value field were misspelled, every write would look like a delete and every read would
  // pass.
  if (f === 'write' && nameOf(type) === 'invoke' && value === undefined) {
    const advice = 'Add the value that was written, or nil for a delete.';
    throw invalidHistory(line, `has a write without a 'value' field. ${advice}`);
  }
  const stray = findOther(map, entryFields)?.name;
  if (stray !== undefined) {
    const advice = unknownFieldAdvice(stray, entryFields);
    throw invalidHistory(line, `has the unsupported field ${formatValue(stray)}. ${advice}`);
  }
  return {
    process,
    type: nameOf(type),
    f,
    key,
    value: value ?? null,
    error: nameOf(error),
    time,
    line,
  };
}

/** Converts all entries of a history into events. Throws `RAFT_INVALID_HISTORY`. */
export function eventsOfJepsen(entries: readonly JepsenEntry[]): NumberedEvent[] {
  const hasTuples = hasIndependentKeys(entries);
  /** For each process, the key and operation of its latest invocation. */
  const open = new Map<Json | undefined, { key: string; op: string; f: string }>();
  let time = -stepNanoseconds;
  return entries.map((entry) => {
    const { process, type, f, error, line } = entry;
    const invoked = type === 'invoke' ? undefined : open.get(process);
    // A completion that is not `ok` has no result, and often carries an error in place of the
    // value. An `ok` write or cas usually repeats its argument, which `pairEvents` then compares.
    const hasValue = type === 'invoke' || (type === 'ok' && (f === 'read' || entry.value !== null));
    const [named, value] = hasTuples && hasValue ? tupleOf(entry) : [entry.key, entry.value];
    const key = named === undefined ? (invoked?.key ?? onlyKey) : keyOf(named);
    const op = invoked?.f === f ? invoked.op : operationOf(f, value);
    if (type === 'invoke') open.set(process, { key, op, f });
    time = timeAfter(time, entry.time);
    const hasError = error != null && (type === 'fail' || type === 'info');
    const event = {
      ...{ process, type, op, key, time: exact(time) },
      ...(hasValue && valuesOf(entry, value)),
      ...(hasError && { error: typeof error === 'string' ? error : formatJson(error) }),
    };
    return { event: validateEvent(event as Json, line), line };
  });
}

/**
 * Detects whether values are `[key value]` tuples. A read is invoked without a value, so a pair
 * there must contain a key. The same holds for a pair that wraps the `[old new]` of a cas.
 */
function hasIndependentKeys(entries: readonly JepsenEntry[]): boolean {
  const invocations = entries.filter(({ type }) => type === 'invoke');
  const isTuple = ({ f, value }: JepsenEntry): boolean =>
    isPair(value) && (f !== 'cas' || isPair(value[1]));
  if (invocations.some(({ f, value }) => f === 'read' && isPair(value) && value[1] === null)) {
    return true;
  }
  const isKeyedCas = ({ f, value }: JepsenEntry): boolean =>
    f === 'cas' && isPair(value) && value[0] !== null && !Array.isArray(value[0]);
  return invocations.every(isTuple) && invocations.some(isKeyedCas);
}

function tupleOf(entry: JepsenEntry): readonly [Json, Json] {
  const tuple = pairOf(entry, entry.value, '[key value]');
  if (entry.key == null || keyOf(entry.key) === keyOf(tuple[0])) return tuple;
  const keys = `${formatValue(entry.key)} in its 'key' field, but ${formatValue(tuple[0])} in its value`;
  throw invalidHistory(entry.line, `has the key ${keys}. Remove one of them.`);
}

function operationOf(f: JepsenEntry['f'], value: Json): string {
  if (f === 'write') return value === null ? 'delete' : 'set';
  return f === 'read' ? 'get' : 'cas';
}

function valuesOf(entry: JepsenEntry, value: Json): Fields {
  if (entry.f === 'read') return entry.type === 'ok' ? { value } : {};
  if (entry.f === 'write') return value === null ? {} : { value };
  const [expected, next] = pairOf(entry, value, '[old new]');
  return { expected, value: next };
}

function pairOf({ f, line }: JepsenEntry, value: Json, form: string): readonly [Json, Json] {
  if (isPair(value)) return value;
  const problem = `has a ${f} with an invalid value (${formatValue(value)}).`;
  throw invalidHistory(line, `${problem} Expected a pair of the form ${form}.`);
}

function isPair(value: Json): value is readonly [Json, Json] {
  return Array.isArray(value) && value.length === 2;
}

/** Converts a Jepsen key to a string, keeping the keys 1 and "1" distinct. */
function keyOf(key: Json): string {
  return typeof key === 'string' && /^(?!(?:true|false|null)$)[:\p{L}]/u.test(key)
    ? key
    : canonicalJson(key);
}

/** Strips the colon from a keyword. Some EDN-to-JSON converters keep it and others drop it. */
function nameOf(value: Json | undefined): Json | undefined {
  return typeof value === 'string' && value.startsWith(':') ? value.slice(1) : value;
}

function timeAfter(before: bigint, given: Json | undefined): bigint {
  if (typeof given !== 'bigint' && !Number.isInteger(given)) return before + stepNanoseconds;
  const time = BigInt(given as bigint | number);
  return time > before ? time : before + 1n;
}

function exact(time: bigint): Nanoseconds {
  return Number.isSafeInteger(Number(time)) ? Number(time) : time;
}
