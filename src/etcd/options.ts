/**
 * Defines and validates the options that `openStore` accepts for an external etcd cluster, and
 * parses its `etcd://HOST:PORT,HOST:PORT` URL into member addresses.
 */
import { type CallBudget, callBudgetOf } from '../api/call-budget.ts';
import { type ClientLimits, clientLimits } from '../api/client-limits.ts';
import { type CodecName, codecOption } from '../api/codec.ts';
import {
  checkOption,
  flag,
  group,
  integer,
  type Option,
  type OptionTable,
  optional,
  optionError,
  protective,
  text,
} from '../base/options/options.ts';

/** The TLS certificates and key for connecting to etcd, all in PEM format. */
export interface EtcdCredentials {
  /**
   * The CA certificate that signed the etcd servers' certificates. Default: the CAs that Node.js
   * trusts.
   */
  readonly rootCertificate?: string | Uint8Array;
  /** The client certificate, for etcd servers that require one (`--client-cert-auth`). */
  readonly certChain?: string | Uint8Array;
  /** The private key of the client certificate in `certChain`. Specify both or neither. */
  readonly privateKey?: string | Uint8Array | undefined;
}

/** Options for how `openStore` connects to an external etcd and stores its data there. */
export interface EtcdOptions {
  /**
   * The TLS settings for connecting to etcd. An empty object enables TLS, and verifies the server's
   * certificate against the CAs that Node.js trusts. Default: no TLS.
   */
  readonly credentials?: EtcdCredentials;
  /** The etcd user name, if etcd has authentication enabled. */
  readonly username?: string;
  /** The password of the etcd user in `username`. Specify both or neither. */
  readonly password?: string;
  /** A prefix that the store adds to every key in etcd. Your code sees keys without the prefix. */
  readonly prefix?: string;
  /**
   * The format in which values are stored in etcd. Other etcd clients can read the `json` and
   * `bytes` formats, but not the `balsa` format. Default: `balsa`.
   */
  readonly codec?: CodecName | undefined;
  /**
   * The timeout in milliseconds for `openStore` and for calls without `timeoutMs`. An integer > 0.
   * Default: 5,000.
   */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * Retries calls through transient faults, such as the loss of an etcd member. Each call takes
   * effect exactly once, so this option cannot be combined with `exactlyOnce: false`.
   * A call keeps retrying until its own `signal` or `timeoutMs` stops it.
   * Default: false.
   */
  readonly retry?: boolean | undefined;
  /**
   * The maximum encoded size in bytes of a value, or of all values in one write. etcd does not
   * report its own limit, `--max-request-bytes`, so set this option to match it. etcd recommends
   * at most 10 MiB. The range is 64 bytes to 256 MiB. Default: 10 MiB.
   */
  readonly valueBytesMax?: number | undefined;
  /**
   * The maximum encoded size in bytes of all writes that one client may have in flight. Further
   * writes reject with `RAFT_OVERLOADED`. From 4 KiB, default 512 MiB. In a container, the default
   * is an eighth of the container's memory limit, and all stores in a thread share that amount.
   */
  readonly outstandingBytesMax?: number | undefined;
  /** The maximum number of open watches per client. 1 to 8,388,608, default 250,000. */
  readonly watchesMax?: number | undefined;
  /**
   * Adds a hidden idempotency key to each write, so that the store can resend the write safely. A
   * write that has failed is never applied after the store's next write to the same key, and its
   * error's `settle()` method can determine whether it was applied. With `false`, writes are faster
   * (docs/benchmarks.md has figures), but a write that loses its connection fails immediately, its
   * outcome stays unknown, and it may still undo a later write. The adapters and the cache use
   * idempotency keys even then. Default: true.
   */
  readonly exactlyOnce?: boolean | undefined;
  /**
   * Stores locks under their own key prefix in etcd, apart from the application's keys. Each lock
   * is represented by etcd keys. Without this option, those keys are mixed with your data, where
   * `etcdctl lock` also puts them. `store.locks()` and range operations must then check whether
   * each key is a lock, which is slower. All applications that share a lock must use the same
   * setting. Default: false.
   */
  readonly separateLocks?: boolean;
  /**
   * Connects through an HTTP proxy. The proxy is taken from `grpc_proxy`, `https_proxy` or
   * `http_proxy`, unless `no_proxy` lists the host. Default false: the store connects directly.
   */
  readonly httpProxy?: boolean | undefined;
}

/** `EtcdCredentials` after validation. */
export interface Certificates {
  readonly rootCertificate: Buffer | undefined;
  readonly certChain: Buffer | undefined;
  readonly privateKey: Buffer | undefined;
}

/** `EtcdOptions` after validation, with defaults applied. */
export interface ResolvedEtcdOptions extends ClientLimits {
  readonly credentials: Certificates | undefined;
  readonly username: string | undefined;
  readonly password: string | undefined;
  readonly prefix: string;
  readonly codec: CodecName;
  readonly requestTimeoutMs: number;
  readonly valueBytesMax: number;
  readonly exactlyOnce: boolean;
  readonly separateLocks: boolean;
  readonly httpProxy: boolean;
  /**
   * The memory budget shared by the in-flight calls of all stores. If undefined, each store has its
   * own limit.
   */
  readonly callBudget: CallBudget | undefined;
}

const pem: Option<Buffer | undefined> = {
  expected: 'the contents of a PEM file',
  default: undefined,
  accept: (given) => {
    if (typeof given !== 'string' && !ArrayBuffer.isView(given)) return undefined;
    const bytes = Buffer.from(given as string | Uint8Array);
    return bytes.includes('-----BEGIN ') ? bytes : undefined;
  },
};

/** Makes an option's error omit the rejected value, which may contain a password or private key. */
function secret<T>(option: Option<T>): Option<T> {
  return {
    ...option,
    accept: (given, name) => {
      const accepted = option.accept(given, name);
      if (accepted !== undefined) return accepted;
      throw optionError(name, `'${name || 'options'}' must be ${option.expected}.`);
    },
  };
}

/**
 * Builds an option that is required if the option `name` is set (to `other`), and forbidden
 * otherwise.
 */
function together<T>(other: unknown, name: string, option: Option<T>): Option<T | undefined> {
  const { expected, accept } = secret(option);
  // The message never shows the value, which is a password or a private key.
  const reject = (own: string): never => {
    const message = `The options '${name}' and '${own}' must be used together. Set both or neither.`;
    throw optionError(own, message);
  };
  if (other === undefined) return { expected, default: undefined, accept: (_, own) => reject(own) };
  return {
    expected,
    accept: (given, own) => (given === undefined ? reject(own) : accept(given, own)),
  };
}

const credentials = group<Certificates>({
  rootCertificate: protective(
    pem,
    'Pass the CA certificate. To accept all the CAs that Node.js trusts, omit the option.',
  ),
  certChain: protective(
    pem,
    "Pass the client certificate. To connect without one, omit 'certChain' and 'privateKey'.",
  ),
  privateKey: ({ certChain }) => together(certChain, 'certChain', pem),
});

const onWithRetry: Option<boolean> = {
  expected: 'true',
  default: true,
  accept: (given, name) => {
    if (given !== false) return given === true ? given : undefined;
    throw optionError(
      name,
      `'${name}' cannot be false when 'retry' is true, because a retried write could then be ` +
        `applied twice. Omit '${name}', or turn off 'retry'.`,
    );
  },
};

const loginAdvice =
  "Pass both 'username' and 'password'. To connect without logging in, omit both options.";

export const etcdOptions: OptionTable<Omit<ResolvedEtcdOptions, 'callBudget'>> = {
  credentials: protective(
    optional(secret(credentials)),
    'Pass the TLS settings. To connect without encryption, omit the option.',
  ),
  username: protective(optional(text('a non-empty string')), loginAdvice),
  password: ({ username }) =>
    protective(together(username, 'username', text('a non-empty string')), loginAdvice),
  prefix: protective(
    {
      expected: 'a string',
      default: '',
      accept: (prefix) => (typeof prefix === 'string' ? prefix : undefined),
    },
    "Pass the prefix of this application's keys, or '' to use all the keys in etcd.",
  ),
  codec: codecOption,
  requestTimeoutMs: integer({ min: 1, max: 86_400_000, default: 5_000 }),
  valueBytesMax: integer({ min: 64, max: 2 ** 28, default: 10 * 2 ** 20 }),
  ...clientLimits,
  exactlyOnce: ({ retry }) => (retry ? onWithRetry : flag(true)),
  separateLocks: protective(
    flag(false),
    'Pass true or false, as the other applications that share the locks do.',
  ),
  httpProxy: flag(false),
};

export function resolveEtcdOptions(options?: EtcdOptions): ResolvedEtcdOptions {
  const given = options ?? {};
  const checked = checkOption(secret(group(etcdOptions)), '', given);
  return { ...checked, callBudget: callBudgetOf(given) };
}

const standardPort = 2379;
const host = /^(?:[\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i;

const url: Option<readonly string[]> = {
  expected:
    'a URL such as etcd://HOST:PORT or etcd://HOST:PORT,HOST:PORT, or a directory such as ./data',
  accept: (target, name) => {
    if (String(target).includes('@')) {
      // The message must not repeat the URL.
      const advice =
        "Pass them as the 'username' and 'password' options instead. " +
        'If you meant a directory, start its path with "./".';
      throw optionError(name, `An etcd URL cannot contain credentials. ${advice}`);
    }
    const list = /^etcd:\/\/([^/]+)\/?$/.exec(String(target))?.[1]?.split(',') ?? [''];
    const isKnown = list.every((address) => {
      const port = host.exec(address)?.[1] ?? standardPort;
      return host.test(address) && Number(port) > 0 && Number(port) < 65_536;
    });
    if (!isKnown) return undefined;
    return list.map((address) =>
      host.exec(address)?.[1] === undefined ? `${address}:${standardPort}` : address,
    );
  },
};

/**
 * Parses an `etcd://` URL into distinct `HOST:PORT` addresses. Throws `RAFT_INVALID_OPTION` if it
 * is malformed.
 */
export function membersOfUrl(target: string): readonly string[] {
  return [...new Set(checkOption(url, 'target', target))];
}
