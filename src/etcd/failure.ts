/**
 * Classifies a failed gRPC request of the etcd-backed store. `classifyFailure` decides whether the
 * request may have taken effect and whether a retry could succeed, and builds the `RaftError` for
 * the caller.
 *
 * Only an error from etcd itself can prove that a write was not applied, because a proxy may return
 * any status and any text after it has forwarded the request. etcd identifies its errors by their
 * text, so an error counts as etcd's own only if its entire text matches a row of `etcdErrors`. The
 * gRPC status is no evidence, because `etcd grpc-proxy` replaces it.
 */
import { type ErrorCode, isRaftError, packError, RaftError } from '../base/errors.ts';

/** What is known about the effect of a failed attempt on the data in etcd. */
export type AttemptEffect =
  /** The attempt was not applied, and never will be. */
  | 'none'
  /** The attempt may have been applied. If it was not, it never will be. */
  | 'past'
  /** The attempt may have been applied, or may still be applied later. */
  | 'open';

export interface ClassifiedFailure {
  readonly effect: AttemptEffect;
  /** Whether a retry would fail in the same way, at any member. */
  readonly isFinal: boolean;
  /** The error as a read reports it. For a write, `WriteAttempts` supplies the outcome. */
  readonly error: RaftError;
}

/** Maps an error text to a balsa error code. */
interface ErrorPattern {
  readonly text: RegExp;
  readonly code: ErrorCode;
  /** Set if the error is transient: the same request may succeed later, or at another member. */
  readonly isTransient?: true;
  /** Advice for the user, appended to the error message. */
  readonly advice?: string;
}

export const needsMajority =
  'A majority of the etcd members must be running and able to reach each other.';
const checkUser = "Check the 'username' and 'password' options, and the user's roles in etcd.";
const hiddenKeys =
  "Unless 'exactlyOnce' is false, a user who writes also needs write permission for the store's " +
  "hidden keys, which start with its 'prefix' and the bytes ff ff ff.";
const sizeLimit =
  'By default, etcd limits a write to 1.5 MiB. Write less data, or raise its --max-request-bytes.';
const wrongPort =
  "Check that this is etcd's client port. Set the 'credentials' option if etcd uses TLS, and " +
  'omit it otherwise.';

/** The names of the etcd errors that the store recognizes. */
export type EtcdErrorName =
  | ('badToken' | 'noUser' | 'badUser' | 'denied' | 'authOff')
  | ('tooLarge' | 'tooMany' | 'invalid' | 'compacted' | 'future')
  | ('leaseNotFound' | 'leaseExists')
  | ('busy' | 'noLeader' | 'learner' | 'full' | 'corrupt');

/**
 * etcd's own errors, matched without their `etcdserver:` or `auth:` prefix. All except `full` prove
 * that the request had no effect.
 */
const etcdErrors: Readonly<Record<EtcdErrorName, ErrorPattern>> = {
  badToken: {
    text: /^(?:invalid auth token|revision of auth store is old|revision in header is old)$/,
    code: 'RAFT_ACCESS_DENIED',
    isTransient: true,
    advice: "This client's login has expired. It logs in again automatically, so retry the call.",
  },
  noUser: {
    text: /^user name is empty$/,
    code: 'RAFT_ACCESS_DENIED',
    advice: "This etcd cluster requires authentication. Set the 'username' and 'password' options.",
  },
  badUser: {
    text: /^authentication failed, invalid user ID or password$/,
    code: 'RAFT_ACCESS_DENIED',
    advice: checkUser,
  },
  denied: {
    text: /^permission denied$/,
    code: 'RAFT_ACCESS_DENIED',
    advice: `${checkUser} ${hiddenKeys}`,
  },
  authOff: { text: /^authentication is not enabled$/, code: 'RAFT_WRONG_SERVER' },
  tooLarge: { text: /^request is too large$/, code: 'RAFT_VALUE_TOO_LARGE', advice: sizeLimit },
  tooMany: {
    text: /^too many operations in txn request$/,
    code: 'RAFT_INVALID_OPTION',
    advice:
      'Split the write into smaller ones. By default (--max-txn-ops), etcd allows 128 checks and ' +
      '128 writes per request. Each lock, and each key that is read, incremented or set with ' +
      "'keepTtl', uses one check. 'once' uses one check and one write. The store option " +
      "'exactlyOnce', which is on by default, uses one check, or three if there are 128 writes.",
  },
  invalid: {
    text: /^(?:duplicate key given in txn request|too large lease TTL)$/,
    code: 'RAFT_INVALID_OPTION',
  },
  compacted: {
    text: /^mvcc: required revision has been compacted$/,
    code: 'RAFT_COMPACTED',
    advice: 'Use a more recent revision.',
  },
  future: {
    text: /^mvcc: required revision is a future revision$/,
    code: 'RAFT_INVALID_OPTION',
    advice: 'Use a revision that already exists.',
  },
  leaseNotFound: {
    text: /^requested lease not found$/,
    code: 'RAFT_LEASE_ENDED',
    advice: 'The lease has expired or was revoked. Create a new one.',
  },
  leaseExists: { text: /^lease already exists$/, code: 'RAFT_OVERLOADED' },
  busy: {
    text: /^too many requests$/,
    code: 'RAFT_OVERLOADED',
    isTransient: true,
    advice: 'Make fewer concurrent calls.',
  },
  noLeader: {
    text: /^no leader$/,
    code: 'RAFT_NO_LEADER',
    isTransient: true,
    advice: needsMajority,
  },
  learner: {
    text: /^rpc not supported for learner$/i,
    code: 'RAFT_NOT_LEADER',
    isTransient: true,
    advice: 'Put a voting member in the URL.',
  },
  // etcd also returns this error after it has applied the write that exceeds its quota.
  full: {
    text: /^mvcc: database space exceeded$/,
    code: 'RAFT_OVERLOADED',
    advice:
      'etcd is full, but reads, compact() and unconditional delete() still work. To recover, ' +
      'delete the keys that you do not need, compact to the latest revision, run "etcdctl defrag ' +
      '--cluster", and then run "etcdctl alarm disarm". To delete idempotency records, use ' +
      'delete(onceRange), because other ranges exclude them. If you use queues, ' +
      '"balsa queue list" shows how many jobs they hold.',
  },
  corrupt: {
    text: /^corrupt cluster$/,
    code: 'RAFT_STORAGE_CORRUPT',
    advice:
      'The etcd members have inconsistent data, so they reject all writes. Replace the member ' +
      'that "etcdctl alarm list" reports, and then run "etcdctl alarm disarm".',
  },
};

/** Returns the advice for one of etcd's own errors, if there is any. */
export function adviceOn(name: EtcdErrorName): string | undefined {
  return etcdErrors[name].advice;
}

/**
 * Errors from gRPC, from proxies and from this client. They explain a failure, but prove nothing
 * about the request's effect. The first matching row is used.
 */
const hints: readonly ErrorPattern[] = [
  { text: /message larger than max|code 413/, code: 'RAFT_VALUE_TOO_LARGE', advice: sizeLimit },
  {
    text: /certificate|altnames|self.signed|CERT_|wrong version number/i,
    code: 'RAFT_WRONG_SERVER',
    advice: "Check the TLS settings in the 'credentials' option.",
  },
  { text: /Protocol error/, code: 'RAFT_WRONG_SERVER', advice: wrongPort },
  {
    text: /before secure TLS connection|without gRPC status/,
    code: 'RAFT_WRONG_SERVER',
    isTransient: true,
    advice: wrongPort,
  },
  {
    text: /HTTP status code (?:408|429|5\d\d)/,
    code: 'RAFT_NODE_DOWN',
    isTransient: true,
    advice:
      'If a proxy is in front of etcd, check that the proxy can reach etcd and is not overloaded.',
  },
  {
    text: /HTTP status code 40[13]/,
    code: 'RAFT_ACCESS_DENIED',
    advice: "If a proxy is in front of etcd, check the proxy's access rules.",
  },
  {
    text: /does not implement|unknown (?:method|service)|Received HTTP status code/,
    code: 'RAFT_WRONG_SERVER',
    advice: 'The server at this address is not etcd 3.4 or newer.',
  },
  // The server closed the connection immediately.
  { text: /Failed to connect/, code: 'RAFT_NODE_DOWN', isTransient: true, advice: wrongPort },
  {
    text: /No connection established|Name resolution failed|Connection dropped|ECONNRESET/,
    code: 'RAFT_NODE_DOWN',
    isTransient: true,
    advice: 'Check that etcd is running and reachable at that address.',
  },
  {
    text: /deadline exceeded|^no response (?:to the login|on the watch connection)$/i,
    code: 'RAFT_TIMEOUT',
    isTransient: true,
    advice: 'Check that etcd is reachable and not overloaded.',
  },
  {
    text: /^the response (?:cannot be decoded|has no header),/,
    code: 'RAFT_NO_QUORUM',
    isTransient: true,
    advice: "Check that this is etcd's client port, and that no proxy alters the responses.",
  },
];

/** The gRPC status codes for which a retry is pointless. Used only if no row matches the text. */
const finalStatuses: Readonly<Record<number, ErrorCode>> = {
  3: 'RAFT_WRONG_SERVER', // INVALID_ARGUMENT
  5: 'RAFT_WRONG_SERVER', // NOT_FOUND
  7: 'RAFT_ACCESS_DENIED', // PERMISSION_DENIED
  9: 'RAFT_WRONG_SERVER', // FAILED_PRECONDITION
  11: 'RAFT_WRONG_SERVER', // OUT_OF_RANGE
  12: 'RAFT_WRONG_SERVER', // UNIMPLEMENTED
  15: 'RAFT_STORAGE_CORRUPT', // DATA_LOSS
  16: 'RAFT_ACCESS_DENIED', // UNAUTHENTICATED
};

/** The grpc-js error for a failed call. `EtcdMember` adds the length of the request. */
interface GrpcFailure {
  readonly code: number;
  readonly details: string;
  readonly requestBytes?: number;
}

/**
 * Returns the name of the etcd error in a grpc-js failure, or in the `RaftError` that
 * `classifyFailure` built from it. Returns `undefined` if the failure is not one of etcd's
 * recognized errors. A `RaftError` carries this name, etcd's response, in `details.answer`.
 */
export function etcdErrorIn(failure: unknown): EtcdErrorName | undefined {
  if (isRaftError(failure)) return failure.details?.['answer'] as EtcdErrorName | undefined;
  const { details, requestBytes } = detailsOf(failure);
  // The error quotes the length of this request, so it cannot refer to a response. The request was
  // therefore rejected before anyone read it.
  if (details.startsWith(`grpc: received message larger than max (${requestBytes} vs. `)) {
    return 'tooLarge';
  }
  const text = /^(?:etcdserver|auth): (.*)$/.exec(details)?.[1] ?? '';
  return (Object.keys(etcdErrors) as EtcdErrorName[]).find((name) =>
    etcdErrors[name].text.test(text),
  );
}

/** The endpoint to which the failed request was sent. */
export interface Endpoint {
  readonly address: string;
  /** A hint about HTTP proxies, which is added to the message if there is no connection. */
  readonly proxyNote?: string | undefined;
}

/**
 * Classifies a failed request: its possible effect, whether it is final, and the error to report.
 */
export function classifyFailure(
  { address, proxyNote }: Endpoint,
  failure: unknown,
): ClassifiedFailure {
  const { code: status, details } = detailsOf(failure);
  const answer = etcdErrorIn(failure);
  const row: ErrorPattern | undefined = answer
    ? etcdErrors[answer]
    : hints.find(({ text }) => text.test(details));
  const reason = simplifyDetails(details).replace(/[.\s]+$/, '');
  const summary = `The request to etcd at ${address} failed: ${reason}.`;
  const error = new RaftError(
    row?.code ?? finalStatuses[status] ?? 'RAFT_NO_QUORUM',
    [summary, row?.advice, proxyNote].filter(Boolean).join(' '),
    { details: { outcome: 'rejected', nodeId: address, ...(answer && { answer }) } },
  );
  return {
    effect: answer === undefined ? 'open' : answer === 'full' ? 'past' : 'none',
    isFinal: row ? !row.isTransient : status in finalStatuses,
    error,
  };
}

/**
 * Returns the gRPC status and text of a failure. Also accepts errors that do not come from gRPC,
 * such as a response that cannot be decoded.
 */
function detailsOf(failure: unknown): GrpcFailure {
  const { code, details } = (failure ?? {}) as Partial<GrpcFailure>;
  if (typeof details === 'string' && typeof code === 'number') return failure as GrpcFailure;
  return { code: -1, details: failure ? packError(failure).message : 'no response' };
}

/** Shortens a grpc-js error text by removing internal details that are of no use to the user. */
function simplifyDetails(details: string): string {
  return details
    .replace(/No connection established\. Last error: (?:Error: )?/, 'no connection: ')
    .replace(/\w+:error:\w+:SSL routines:\w*:([^:]+):.*$/s, 'TLS: $1')
    .replace(/ \(\d{4}-[^)]*\)/, '')
    .replace(/\.? Resolution note: .*$/, '')
    .replace(/^Deadline exceeded after .*/, 'no response')
    .replace(/^Cancelled on client$/, 'this client cancelled it before etcd responded');
}
