/**
 * The errors that balsa gives to its users.
 *
 * Codes are API, messages are not: compare `error.code`. `instanceof` does not survive a thread and
 * neither does a property added to an `Error`, since the structured clone keeps name, message and
 * stack only. What crosses a thread is therefore an `ErrorRecord`, made by `packError` and turned
 * back by `unpackError`.
 *
 * Every code is a heading in `docs/errors.md` that says what it means, what to do, and what it says
 * about the outcome.
 */

/** Every code that an error of balsa can carry, as a list. docs/errors.md explains each. */
export const errorCodes = [
  'RAFT_ACCESS_DENIED',
  'RAFT_BROKEN_INVARIANT',
  'RAFT_CHANGE_IN_PROGRESS',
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
  'RAFT_OLD_WORKER',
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

/** The stable name of one kind of failure: one of `errorCodes`. */
export type ErrorCode = (typeof errorCodes)[number];

/**
 * What is known about the request that failed.
 *
 * `rejected`: it has not taken effect and never will, so a retry is safe. `unknown`: it may have
 * taken effect, or still may.
 */
export type FailedOutcome = 'rejected' | 'unknown';

/** Structured details of an error. They are plain data, so that they can cross threads. */
export interface ErrorDetails {
  /** What became of the request. Absent if there was none, as when a thread or a disk fails. */
  readonly outcome?: FailedOutcome;
  /** The node, or another actor, that the error is about. */
  readonly nodeId?: string;
  /** The leader, where one is known to the node that refused. */
  readonly leaderId?: string;
  /** The option that was refused, by its full name. */
  readonly option?: string;
  /** The timeout, in ms. */
  readonly timeoutMs?: number;
  readonly [name: string]: unknown;
}

/** What is certain about a request that failed. */
export interface Settled {
  /** Whether it was done. If not, it never will be. */
  readonly done: boolean;
  /** The revision of the write; `undefined` if it was not done. */
  readonly revision: number | undefined;
}

/** What a `RaftError` has besides code and message. */
export interface RaftErrorOptions {
  /** The error that led to this one. Default: none. */
  readonly cause?: unknown;
  /** What a program may read besides the code. Default: no details. */
  readonly details?: ErrorDetails;
  /** Finds out what happened to a request whose outcome is unknown. Default: nobody can. */
  readonly settle?: (() => Promise<Settled>) | undefined;
}

/** Any error as plain data. It keeps what the structured clone of an `Error` would lose. */
export interface ErrorRecord {
  /** The name of the error, such as `RaftError`. */
  readonly name: string;
  /** What happened, for people. */
  readonly message: string;
  /** The stack trace in the thread that threw it. */
  readonly stack?: string;
  /** A code of balsa, or that of a foreign error (`ERR_WORKER_OUT_OF_MEMORY`, `EACCES`). */
  readonly code?: string;
  /** The details of a `RaftError`. */
  readonly details?: ErrorDetails;
  /** The error that led to this one. */
  readonly cause?: ErrorRecord;
}

/** A chain of causes is kept this deep, so that a cyclic one ends too. */
const causeDepthMax = 8;

/** Of an array that was thrown. */
const thrownElementsMax = 100;

const threadUrl = /data:text\/javascript,[^\s"]{200,}/g;

const knownCodes: ReadonlySet<unknown> = new Set(errorCodes);

/** Their causes usually pass by themselves. */
const passingCodes: ReadonlySet<ErrorCode> = new Set([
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
 * An error with a stable code.
 *
 * @example
 * throw new RaftError('RAFT_NOT_LEADER', 'n2 is a follower; n1 leads term 7', {
 *   details: { outcome: 'rejected', leaderId: 'n1' },
 * });
 */
export class RaftError extends Error {
  /** The error code. Compare this, not the message. docs/errors.md has all codes. */
  readonly code: ErrorCode;
  /** Structured details of the error. */
  readonly details: ErrorDetails;
  /** A private field: it is neither printed nor cloned. */
  readonly #settle: (() => Promise<Settled>) | undefined;

  /** Makes an error with this code. */
  constructor(code: ErrorCode, message: string, options: RaftErrorOptions = {}) {
    super(withoutCode(message), 'cause' in options ? { cause: options.cause } : undefined);
    this.name = 'RaftError';
    this.code = code;
    this.details = options.details ?? {};
    this.#settle = options.settle;
  }

  /**
   * Whether the failure is transient and a retry is safe. After an unknown outcome, that needs an
   * idempotency key (`once`).
   */
  get retryable(): boolean {
    const { outcome, once, resource, answer, failures, heals, isUnproven } = this.details;
    const needsRepair = resource || answer === 'full' || (failures && !heals) || isUnproven;
    const isHarmless = outcome !== 'unknown' || once !== undefined;
    return passingCodes.has(this.code) && !needsRepair && isHarmless;
  }

  /**
   * Finds out whether the request took effect, and resolves once that is certain.
   *
   * Rejects with the same code if it is still unknown. An error that came from another thread
   * cannot find out.
   */
  async settle(): Promise<Settled> {
    if (this.details.outcome === 'rejected') return { done: false, revision: undefined };
    if (this.#settle) return await this.#settle();
    throw unsettled(this);
  }

  /** `import` and `require` load two copies of balsa. Each recognizes the errors of the other. */
  static override [Symbol.hasInstance](error: unknown): boolean {
    // Do not write `RaftError` here. The bundler would rename the class, and Node.js would print
    // the new name.
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this method.
    if (Object.getPrototypeOf(this) !== Error) return super[Symbol.hasInstance](error);
    return isRaftError(error) && 'settle' in error;
  }

  /** The error as plain data, for `JSON.stringify` and for another thread. */
  toJSON(): ErrorRecord {
    return packError(this);
  }

  /** The inverse of `toJSON`. Refuses a record whose code is not one of balsa's. */
  static fromJSON(record: ErrorRecord): RaftError {
    return raftErrorOf(record);
  }
}

/** Whether `error` is one of balsa's, from this thread or another, and has the code asked for. */
export function isRaftError(error: unknown, code?: ErrorCode): error is RaftError {
  if (!(error instanceof Error) || !('code' in error)) return false;
  return code === undefined ? knownCodes.has(error.code) : error.code === code;
}

/** Anything that was thrown, as a plain record that survives a thread; see `unpackError`. */
export function packError(error: unknown): ErrorRecord {
  return pack(error, causeDepthMax);
}

/** The error that `packError` packed: a `RaftError`, or an `Error` with its name and code. */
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

/** Ends a switch over a union: a new member does not compile until it is handled. */
export function assertNever(value: never): never {
  throw new RaftError('RAFT_BROKEN_INVARIANT', `unhandled case ${JSON.stringify(value)}`);
}

// Outside the class: bundlers rename a class that uses its own name, and Node.js prints it.

function unsettled(error: RaftError): RaftError {
  const isRequest = error.details.outcome !== undefined;
  const why = isRequest ? 'this error cannot find out what happened' : 'it was no request';
  return new RaftError(error.code, `the outcome stays unknown: ${why}`, {
    cause: error,
    details: { outcome: 'unknown' },
  });
}

function raftErrorOf(record: ErrorRecord): RaftError {
  const error = unpackError(record);
  if (error instanceof RaftError) return error;
  throw new RaftError('RAFT_BROKEN_INVARIANT', `'${record.code}' is not a code of balsa`, {
    cause: error,
  });
}

function pack(error: unknown, depth: number): ErrorRecord {
  if (!isLikeError(error)) return { name: 'Error', message: describe(error) };
  const code: unknown = 'code' in error ? error.code : undefined;
  return {
    name: error.name ?? 'Error',
    message: withoutCode(error.message),
    ...(error.stack === undefined ? {} : { stack: withoutCode(error.stack) }),
    ...(typeof code === 'string' ? { code } : {}),
    ...(error instanceof RaftError ? { details: error.details } : {}),
    ...(error.cause === undefined || depth === 0 ? {} : { cause: pack(error.cause, depth - 1) }),
  };
}

/** In a bundled program, the URL of a thread is all of its code. Node.js quotes it in errors. */
function withoutCode(text: string): string {
  return typeof text === 'string' ? text.replace(threadUrl, 'a thread of balsa') : text;
}

/** Under Jest, errors of Node.js have another class. Vitest replaces a cause by a plain copy. */
function isLikeError(thrown: unknown): thrown is Error {
  const { message, stack } = Object(thrown);
  return thrown instanceof Error || (typeof message === 'string' && typeof stack === 'string');
}

function describe(thrown: unknown): string {
  if (typeof thrown === 'string') return thrown;
  // An object without a prototype cannot be made a text.
  const hasText = typeof Object(thrown).toString === 'function';
  if (!hasText) return 'a thrown object';
  // `String` joins all elements of nested arrays. With shared parts, that has no end.
  const flat = (part: unknown): unknown => (Array.isArray(part) ? '[…]' : part);
  const shown = Array.isArray(thrown) ? thrown.slice(0, thrownElementsMax).map(flat) : thrown;
  return `a thrown ${typeof thrown}: ${String(shown)}`;
}

function isErrorCode(code: unknown): code is ErrorCode {
  return knownCodes.has(code);
}

/** What `read` returns, or `undefined` if it throws. */
export function orNothing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
