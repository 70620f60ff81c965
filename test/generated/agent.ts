/**
 * An agent executes a generated program's calls in one client, and reports their outcomes. It
 * imports nothing from balsa, so it also works with other releases.
 */
import type { Call } from './dice.ts';
import { messages } from './messages.ts';

export interface Outcome {
  readonly beginMs: number;
  readonly endMs: number;
  readonly kind: 'ok' | 'rejected' | 'unknown';
  readonly result?: unknown;
  /** The error code. `aborted` and `thrown` come from the program itself. */
  readonly code?: string;
  readonly message?: string;
  /** The result of `settle()` for an unknown outcome. `endMs` is then the time of that result. */
  readonly done?: boolean;
  /** `onRepeat` was called. */
  readonly isRepeat?: boolean;
}

/** Something that happens in a client outside of its calls, such as the start of a job. */
export interface Event {
  readonly type: string;
  readonly handle: string;
  readonly atMs: number;
  readonly [field: string]: unknown;
}

/** The store, modules and open handles that an agent uses. */
export interface Client {
  readonly store: unknown;
  /** What `balsa/queue` and `balsa/cache` export. */
  readonly queues: unknown;
  readonly caches: unknown;
  /** Runs code outside the enclosing transaction, as `outside` from 'balsa' does. */
  readonly outside: <T>(code: () => T) => T;
  /** Whether the client is known to run this release rather than an earlier one. */
  readonly isCurrent?: boolean;
  emit(type: string, handle: string, fields?: object): void;
  /** The locks, leases, watches, workers, jobs and caches of this client. */
  readonly handles: Map<string, unknown>;
}

/** The function that executes each method. It receives real options, not their plain-data form. */
export type Methods = Record<string, (client: Client, call: Call) => unknown>;

/** All processes of a machine share this clock. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

export function ownError(code: 'aborted' | 'thrown'): Error {
  return Object.assign(new Error(code), { code, stack: code + '\n    at a call'.repeat(30) });
}

/** Resolves to whether a call is refused, as one without `tx` must be inside a transaction. */
export async function isRefused(call: () => unknown): Promise<boolean> {
  try {
    await call();
    return false;
  } catch ({ code, message }) {
    return code === 'RAFT_INVALID_OPTION' && messages.insideTransaction.test(message);
  }
}

export function clientOf(store, features, onEvent: (event: Event) => void): Client {
  const emit = (type, handle, fields) => onEvent({ type, handle, atMs: nowMs(), ...fields });
  return { store, ...features, emit, handles: new Map() };
}

export function perform(client: Client, methods: Methods, call: Call): Promise<Outcome> {
  const make = (options) => methods[call.method](client, { ...call, options });
  return outcomeOf(client, call.options, make);
}

/** Calls `make` with the real form of `options`, and records the outcome. */
export async function outcomeOf(client: Client, options, make): Promise<Outcome> {
  const beginMs = nowMs();
  const repeat = {};
  try {
    const result = await make(realOptions(client, options, repeat));
    return { beginMs, endMs: nowMs(), kind: 'ok', result, ...repeat };
  } catch (error) {
    const { code = error.stack, message, details } = error;
    const wasAborted = code === 'aborted' && options.signal !== 0;
    const kind = wasAborted || details?.outcome === 'unknown' ? 'unknown' : 'rejected';
    const settled = kind === 'unknown' ? await error.settle?.().catch(() => {}) : undefined;
    return { beginMs, endMs: nowMs(), kind, code, message, done: settled?.done };
  }
}

/** Converts plain data to signals, locks and callbacks. Empty options become `undefined`. */
function realOptions({ handles }: Client, options, repeat): object | undefined {
  if (Object.keys(options ?? {}).length === 0) return undefined;
  const { signal, lock, once } = options;
  const lockOf = (handle: string) => handles.get(handle).lock;
  const onRepeat = () => Object.assign(repeat, { isRepeat: true });
  return {
    ...options,
    ...(signal !== undefined && { signal: signalOf(signal) }),
    ...(lock && { lock: Array.isArray(lock) ? lock.map(lockOf) : lockOf(lock) }),
    ...(once?.onRepeat && { once: { ...once, onRepeat } }),
  };
}

function signalOf(afterMs: number | 'never'): AbortSignal {
  const controller = new AbortController();
  const abort = () => controller.abort(ownError('aborted'));
  if (afterMs === 0) abort();
  else if (afterMs !== 'never') setTimeout(abort, afterMs);
  return controller.signal;
}
