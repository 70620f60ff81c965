/**
 * Executes a test workload's `transaction` request against a store. The request lists its steps as
 * plain data.
 *
 * To cover more of the store's API, the steps go through the most specific method that can express
 * them: `deleteMany`, a range `delete`, `getMany`, `atomic()` or `setMany`. All other requests, and
 * those marked `isInteractive`, use `store.transaction` with a callback.
 */
import type {
  BasicStore,
  IdempotencyKey,
  Store,
  TransactionOptions,
  WriteOptions,
} from '../../api/store.ts';
import type { SeenStep } from '../check/fields.ts';
import type { Json } from '../check/json.ts';
import type { Request } from './request.ts';
import { type CallResult, expiryOf, writeResultOf } from './write-results.ts';

/**
 * The state of a transaction's callback. The caller provides the error to inject, and can inspect
 * the other fields even if the call rejects.
 */
export interface CallbackState {
  /** An error for the callback to throw after its last step, if the steps need a callback. */
  readonly error: Error | undefined;
  /** Whether the steps need a callback and that callback will throw `error`. */
  throws?: boolean;
  /** What each step returned in the callback's latest complete run. */
  results?: readonly Json[];
}

type Tx = Parameters<Parameters<Store['transaction']>[0]>[0];

/** Executes the request's steps atomically, and resolves to the response for the history. */
export async function transact(
  store: Store,
  request: Request,
  options: WriteOptions,
  run: CallbackState,
): Promise<CallResult> {
  const { steps = [], isInteractive } = request;
  const done = isInteractive ? undefined : withoutCallback(store, steps, options, run);
  if (done) return await done;
  run.throws = run.error !== undefined;
  const results = await store.transaction(async (tx) => {
    const found: Json[] = [];
    for (const step of steps) {
      const read = performStep(tx, step);
      found.push(read ? (((await read) ?? null) as Json) : null);
    }
    if (run.error) throw run.error;
    run.results = found;
    return found;
  }, withFingerprint(options));
  return { response: { type: 'ok', results } };
}

/** A transaction's idempotency key needs a fingerprint, whether or not the request has one. */
function withFingerprint({ once, ...options }: WriteOptions): TransactionOptions {
  if (once === undefined) return options;
  return { ...options, once: { fingerprint: null, ...(once as IdempotencyKey) } };
}

/**
 * Executes the steps with a single store method. Returns `undefined` if they need a transaction
 * callback.
 */
function withoutCallback(
  store: Store,
  steps: readonly SeenStep[],
  options: WriteOptions,
  run: CallbackState,
): Promise<CallResult> | undefined {
  const keys = steps.flatMap((step) => ('key' in step ? step.key : []));
  if (steps.every(({ op }) => op === 'delete')) return remove(store, steps, options);
  if (steps.every(({ op }) => op === 'get')) {
    return store.getMany(keys, options).then((values) => {
      return { response: { type: 'ok', results: values.map((value) => (value ?? null) as Json) } };
    });
  }
  if (steps.some(({ op }) => op === 'check')) return commit(store, steps, options);
  const pairs = steps.flatMap((step) => {
    return step.op === 'set' && !step.ttlMs && !step.keepTtl
      ? [[step.key, step.value] as const]
      : [];
  });
  if (pairs.length < steps.length || pairs[0] === undefined || run.error) return undefined;
  // Write the first key twice, to check that the overwritten value is never visible.
  return store.setMany([[pairs[0][0], 'replaced'], ...pairs], options).then(writeResultOf);
}

/** Deletes either one range or several keys. */
async function remove(
  store: Store,
  steps: readonly SeenStep[],
  options: WriteOptions,
): Promise<CallResult> {
  const [first] = steps;
  const keys = steps.flatMap((step) => ('key' in step ? step.key : []));
  const range = first && 'range' in first ? first.range : undefined;
  const result = await (range ? store.delete(range, options) : store.deleteMany(keys, options));
  const { response, index } = writeResultOf(result);
  const { deleted } = result;
  // The store returns only a total, which reveals whether each key existed only if it is none or
  // all.
  const each = deleted === 0 || deleted >= keys.length ? deleted / keys.length : null;
  return { response: { ...response, results: range ? [deleted] : keys.map(() => each) }, index };
}

async function commit(
  store: BasicStore,
  steps: readonly SeenStep[],
  options: WriteOptions,
): Promise<CallResult> {
  const write = store.atomic();
  for (const step of steps) {
    if (step.op === 'check') write.check(step);
    else if (step.op === 'set') write.set(step.key, step.value, expiryOf(step));
    else if (step.op === 'increment') write.increment(step.key, step.value);
    else if (step.op === 'delete' && 'key' in step) write.delete(step.key);
    else
      throw new RangeError(
        `A transaction with checks does not support this '${step.op}' step. ` +
          "Use only 'check', 'set', 'increment' and single-key 'delete' steps.",
      );
  }
  return writeResultOf(await write.commit(options));
}

/**
 * Performs one step in a transaction. Returns a promise for a read, and `undefined` for a write.
 */
function performStep(tx: Tx, step: SeenStep): Promise<unknown> | undefined {
  if (step.op === 'get') return tx.get(step.key);
  if (step.op === 'count') return tx.count(step.range);
  if (step.op === 'entries' || step.op === 'keys') return list(tx, step);
  if (step.op === 'set') tx.set(step.key, step.value, expiryOf(step));
  else if (step.op === 'increment') tx.increment(step.key, step.value);
  else if (step.op === 'delete' && 'key' in step) tx.delete(step.key);
  else
    throw new RangeError(
      `An interactive transaction does not support this '${step.op}' step. Use only 'get', ` +
        "'count', 'entries', 'keys', 'set', 'increment' and single-key 'delete' steps.",
    );
  return undefined;
}

async function list(
  tx: Tx,
  step: Extract<SeenStep, { op: 'entries' | 'keys' | 'count' }>,
): Promise<Json[]> {
  const { op, limit, reverse } = step;
  const range = { ...step.range, ...(limit && { limit }), ...(reverse && { reverse }) };
  const found: Json[] = [];
  if (op === 'keys') for await (const key of tx.keys(range)) found.push(key);
  else
    for await (const { key, value } of tx.entries(range)) found.push({ key, value: value as Json });
  return found;
}
