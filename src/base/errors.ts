/**
 * Defines `RaftError`, the error type that balsa throws to its users, along with its error codes
 * and the functions that carry errors between threads.
 *
 * Error codes are part of the API and messages are not, so callers should compare `error.code`.
 * Each code has a section in `docs/errors.md` that explains what it means, what to do, and whether
 * the failed request may have taken effect (its outcome).
 *
 * Posting an `Error` to another thread loses its class and any added properties, because the
 * structured clone keeps only the name, message and stack. Errors therefore cross threads as a
 * plain `ErrorRecord`, which `packError` creates and `unpackError` turns back into an error.
 */

/** The list of all error codes that balsa uses. See docs/errors.md for an explanation of each. */
export const errorCodes = [
  'RAFT_ACCESS_DENIED',
  'RAFT_BROKEN_INVARIANT',
  'RAFT_CHANGE_IN_PROGRESS',
  'RAFT_CLOCK_SKEW',
  'RAFT_COMPACTED',
  'RAFT_CONTROL_FAILED',
  'RAFT_GRPC_MISSING',
  'RAFT_INVALID_HISTORY',
  'RAFT_INVALID_OPTION',
  'RAFT_INVALID_SCRIPT',
  'RAFT_INVALID_TAPE',
  'RAFT_JOB_CANCELLED',
  'RAFT_KEY_TOO_LONG',
  'RAFT_LEASE_ENDED',
  'RAFT_LOG_FULL',
  'RAFT_MACHINE_FAILED',
  'RAFT_NODE_DOWN',
  'RAFT_NO_JOB',
  'RAFT_NO_LEADER',
  'RAFT_NO_QUORUM',
  'RAFT_NOT_A_NUMBER',
  'RAFT_NOT_LEADER',
  'RAFT_OVERLOADED',
  'RAFT_SESSION_EXPIRED',
  'RAFT_SIMULATION_FAILED',
  'RAFT_SIMULATION_STUCK',
  'RAFT_SNAPSHOT_FOREIGN',
  'RAFT_SNAPSHOT_NEWER',
  'RAFT_SNAPSHOT_STALE',
  'RAFT_STOPPED',
  'RAFT_STORAGE_CORRUPT',
  'RAFT_STORAGE_FAILED',
  'RAFT_STORAGE_LOCKED',
  'RAFT_STORAGE_LOST',
  'RAFT_STORAGE_NEWER',
  'RAFT_TIMEOUT',
  'RAFT_TRY_GET',
  'RAFT_UNKNOWN_NODE',
  'RAFT_UNSUPPORTED_RUNTIME',
  'RAFT_VALUE_NOT_CLONEABLE',
  'RAFT_VALUE_TOO_LARGE',
  'RAFT_VALUE_UNREADABLE',
  'RAFT_WORKER_FAILED',
  'RAFT_WRONG_MACHINE',
  'RAFT_WRONG_SERVER',
  'RAFT_ZEROMQ_MISSING',
] as const;

/** A stable identifier for one kind of failure: one of `errorCodes`. */
export type ErrorCode = (typeof errorCodes)[number];

/**
 * What is known about the effect of a failed request.
 *
 * `rejected` means that the request did not take effect and never will, so it is safe to retry.
 * `unknown` means that it may have taken effect, or may still do so.
 */
export type FailedOutcome = 'rejected' | 'unknown';

/** Structured details of an error, as plain data that can be sent between threads. */
export interface ErrorDetails {
  /**
   * Whether the failed request had no effect (`rejected`) or may have had one (`unknown`). Absent
   * if the error is not about a request, for example if a thread or a disk failed.
   */
  readonly outcome?: FailedOutcome;
  /** The id of the node, client or internal thread that the error is about. */
  readonly nodeId?: string;
  /** The current leader, if the node that rejected the request knows it. */
  readonly leaderId?: string;
  /** The name of the invalid option, with its path if nested, as in `electionTimeout.minMs`. */
  readonly option?: string;
  /** The timeout that expired, in milliseconds. */
  readonly timeoutMs?: number;
  readonly [name: string]: unknown;
}

/**
 * Whether a request took effect even though its call failed, for example with a timeout.
 * `RaftError.settle()` resolves to this object.
 */
export interface Settled {
  /** Whether the request took effect. If it did not, it never will. */
  readonly done: boolean;
  /**
   * The store revision (version number) at which the write was applied. `undefined` if the write
   * was not applied.
   */
  readonly revision: number | undefined;
}

/** Optional arguments of the `RaftError` constructor. */
export interface RaftErrorOptions {
  /** The error that caused this one. Default: none. */
  readonly cause?: unknown;
  /** Structured information for the code that handles the error. Default: no details. */
  readonly details?: ErrorDetails | undefined;
  /**
   * The function that `error.settle()` calls to find out whether the request took effect. Default:
   * the outcome stays unknown.
   */
  readonly settle?: (() => Promise<Settled>) | undefined;
}

/**
 * An error as a plain object, as returned by `RaftError.toJSON()`. It includes the fields that a
 * structured clone of the error would drop, such as `code` and `details`.
 */
export interface ErrorRecord {
  /** The name of the error, such as `RaftError`. */
  readonly name: string;
  /** A human-readable description of what happened. */
  readonly message: string;
  /** The stack trace from the thread that threw the error. */
  readonly stack?: string;
  /** A balsa error code, or the code of another error (`ERR_WORKER_OUT_OF_MEMORY`, `EACCES`). */
  readonly code?: string;
  /** The details of a `RaftError`. */
  readonly details?: ErrorDetails;
  /** The error that caused this one. */
  readonly cause?: ErrorRecord;
}

/** The maximum length of a packed `cause` chain. The limit also terminates cyclic chains. */
const causeDepthMax = 8;

/** The maximum number of elements to include in the message when the thrown value is an array. */
const thrownElementsMax = 100;

const threadUrl = /data:text\/javascript,[^\s"]{200,}/g;

const knownCodes: ReadonlySet<unknown> = new Set(errorCodes);

/** The codes of transient failures, which usually clear up without intervention. */
const transientCodes: ReadonlySet<ErrorCode> = new Set([
  'RAFT_CHANGE_IN_PROGRESS',
  'RAFT_LOG_FULL',
  'RAFT_NODE_DOWN',
  'RAFT_NO_LEADER',
  'RAFT_NO_QUORUM',
  'RAFT_NOT_LEADER',
  'RAFT_OVERLOADED',
  'RAFT_STORAGE_LOCKED',
  'RAFT_TIMEOUT',
  'RAFT_TRY_GET',
]);

/**
 * The error that balsa throws or rejects with. Check its stable `code`, not its message.
 *
 * @example
 * try {
 *   await store.set('key', 'value');
 * } catch (error) {
 *   if (!(error instanceof RaftError) || error.code !== 'RAFT_TIMEOUT') throw error;
 *   const { done } = await error.settle(); // Was the write applied?
 * }
 */
export class RaftError extends Error {
  /** The error code. Compare this, not the message. See docs/errors.md for all codes. */
  readonly code: ErrorCode;
  /** Structured details of the error, such as the failed request's `outcome`. */
  readonly details: ErrorDetails;
  /** A private field, so that the callback is neither printed nor cloned with the error. */
  readonly #settle: (() => Promise<Settled>) | undefined;

  /** Creates an error with the given code and message. */
  constructor(code: ErrorCode, message: string, options: RaftErrorOptions = {}) {
    super(withoutThreadSource(message), 'cause' in options ? { cause: options.cause } : undefined);
    this.name = 'RaftError';
    this.code = code;
    this.details = options.details ?? {};
    this.#settle = options.settle;
  }

  /**
   * Whether the failure is transient and the request is safe to retry.
   *
   * A failed write may still have been applied, for example after a timeout. Such a write is safe
   * to retry only if it has an idempotency key (the `once` option).
   */
  get retryable(): boolean {
    const { outcome, once, resource, answer, failures, heals, isUnproven } = this.details;
    const needsRepair = resource || answer === 'full' || (failures && !heals) || isUnproven;
    const isHarmless = outcome !== 'unknown' || once !== undefined;
    return transientCodes.has(this.code) && !needsRepair && isHarmless;
  }

  /**
   * Finds out whether the request that failed with this error took effect anyway, as a write can
   * after a timeout. Resolves once that is certain.
   *
   * Rejects with this error's code if the outcome cannot be determined. Call the method in the
   * thread that made the request: a copy of the error in another thread cannot look the request up.
   */
  async settle(): Promise<Settled> {
    if (this.details.outcome === 'rejected') return { done: false, revision: undefined };
    if (this.#settle) return await this.#settle();
    throw unsettled(this);
  }

  /**
   * Makes `instanceof` work across copies of balsa. `import` and `require` load separate copies,
   * and each must recognize the other's errors.
   */
  static override [Symbol.hasInstance](error: unknown): boolean {
    // Do not refer to `RaftError` by name here. The bundler would rename the class, and Node.js
    // would print the new name.
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this method.
    if (Object.getPrototypeOf(this) !== Error) return super[Symbol.hasInstance](error);
    return isRaftError(error) && 'settle' in error;
  }

  /** Returns the error as plain data, for `JSON.stringify` or for sending to another thread. */
  toJSON(): ErrorRecord {
    return packError(this);
  }

  /**
   * Restores an error from the result of `toJSON`. Throws if the record does not have a balsa error
   * code.
   */
  static fromJSON(record: ErrorRecord): RaftError {
    return raftErrorOf(record);
  }
}

/**
 * Checks whether `error` is a balsa error, from any thread. If `code` is given, the error must have
 * that code.
 */
export function isRaftError(error: unknown, code?: ErrorCode): error is RaftError {
  if (!(error instanceof Error) || !('code' in error)) return false;
  return code === undefined ? knownCodes.has(error.code) : error.code === code;
}

/**
 * Converts any thrown value to a plain record that can be sent to another thread. `unpackError` is
 * the inverse.
 */
export function packError(error: unknown): ErrorRecord {
  return pack(error, causeDepthMax);
}

/**
 * Restores an error that `packError` packed. The result is a `RaftError` if the record has a balsa
 * error code, and otherwise an `Error` with the original name and code.
 */
export function unpackError(record: ErrorRecord): Error {
  const options = record.cause === undefined ? {} : { cause: unpackError(record.cause) };
  const error = isErrorCode(record.code)
    ? new RaftError(record.code, record.message, { ...options, details: record.details ?? {} })
    : new Error(record.message, options);
  if (record.stack !== undefined) error.stack = record.stack;
  error.name = record.name;
  if (record.code !== undefined) Object.assign(error, { code: record.code });
  return error;
}

/**
 * Exhaustiveness check for a switch over a union: adding a member is a compile error until the
 * switch handles it.
 */
export function assertNever(value: never): never {
  throw bugError(`Internal error: no code handles the case ${JSON.stringify(value)}.`);
}

/** Creates the `RAFT_BROKEN_INVARIANT` error for a state that only a bug in balsa can cause. */
export function bugError(message: string): RaftError {
  const advice = 'This is a bug in balsa. Please report it.';
  return new RaftError('RAFT_BROKEN_INVARIANT', `${message} ${advice}`);
}

// The next two functions are outside the class because bundlers rename a class that refers to
// itself by name, and Node.js would print the new name.

function unsettled(error: RaftError): RaftError {
  const isRequest = error.details.outcome !== undefined;
  const why = isRequest
    ? 'this error has no way to look up the request. Read the data to see whether it changed'
    : 'this error did not come from a request. Call it only on the error of a failed write';
  return new RaftError(error.code, `settle() cannot determine the outcome, because ${why}.`, {
    cause: error,
    details: { outcome: 'unknown' },
  });
}

function raftErrorOf(record: ErrorRecord): RaftError {
  const error = unpackError(record);
  if (error instanceof RaftError) return error;
  throw new RaftError(
    'RAFT_BROKEN_INVARIANT',
    `Cannot restore a RaftError: '${record.code}' is not a balsa error code. Pass ` +
      'RaftError.fromJSON() only the result of toJSON() on a RaftError.',
    {
      cause: error,
    },
  );
}

function pack(error: unknown, depth: number): ErrorRecord {
  if (!isErrorLike(error)) return { name: 'Error', message: describe(error) };
  const code: unknown = 'code' in error ? error.code : undefined;
  return {
    name: error.name ?? 'Error',
    message: withoutThreadSource(error.message),
    ...(error.stack === undefined ? {} : { stack: withoutThreadSource(error.stack) }),
    ...(typeof code === 'string' ? { code } : {}),
    ...(error instanceof RaftError ? { details: error.details } : {}),
    ...(error.cause === undefined || depth === 0 ? {} : { cause: pack(error.cause, depth - 1) }),
  };
}

/**
 * Replaces long `data:` URLs in a message or stack trace. In a bundled application, a worker
 * thread's URL contains its entire source code, and Node.js quotes that URL in errors.
 */
function withoutThreadSource(text: string): string {
  return typeof text === 'string' ? text.replace(threadUrl, 'a thread of balsa') : text;
}

/**
 * Recognizes errors by their shape as well as their class. Under Jest, errors from Node.js have a
 * different `Error` class, and Vitest replaces a cause with a plain copy.
 */
function isErrorLike(thrown: unknown): thrown is Error {
  const { message, stack } = Object(thrown);
  return thrown instanceof Error || (typeof message === 'string' && typeof stack === 'string');
}

function describe(thrown: unknown): string {
  if (typeof thrown === 'string') return thrown;
  // An object without a prototype cannot be converted to a string.
  const hasText = typeof Object(thrown).toString === 'function';
  if (!hasText) return 'a thrown object';
  // `String` joins all elements of nested arrays, which can take practically forever if the same
  // array is referenced many times.
  const flat = (part: unknown): unknown => (Array.isArray(part) ? '[…]' : part);
  const shown = Array.isArray(thrown) ? thrown.slice(0, thrownElementsMax).map(flat) : thrown;
  return `a thrown ${typeof thrown}: ${String(shown)}`;
}

function isErrorCode(code: unknown): code is ErrorCode {
  return knownCodes.has(code);
}

/** Returns the result of `read`, or `undefined` if it throws. */
export function tryOrUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
