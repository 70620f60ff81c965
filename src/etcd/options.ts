/** The options of a store on etcd, and its address. */
import { type CallBudget, callBudgetOf } from '../api/call-budget.js';
import { type ClientLimits, clientLimits } from '../api/client-limits.js';
import { type CodecName, codecOption } from '../api/codec.js';
import {
  checkOption,
  checkOptions,
  flag,
  group,
  type Option,
  type OptionTable,
  optional,
  text,
  whole,
} from '../base/options/options.js';

/** TLS. All files are in the PEM format. */
export interface EtcdCredentials {
  /** The CA certificate that signs those of the members. Default: the CAs that Node.js trusts. */
  readonly rootCertificate?: string | Uint8Array;
  /** The client certificate, for members that require one (`--client-cert-auth`). */
  readonly certChain?: string | Uint8Array;
  /** The key of `certChain`. Give both or neither. */
  readonly privateKey?: string | Uint8Array;
}

/** How `openStore` connects to a real etcd, and how it keeps its data there. */
export interface EtcdOptions {
  /** Connects with TLS; `{}` is enough for a certificate that Node.js trusts. Default: no TLS. */
  readonly credentials?: EtcdCredentials;
  /** A user of etcd, if its authentication is enabled. */
  readonly username?: string;
  /** The password of `username`. Give both or neither. */
  readonly password?: string;
  /** A namespace: it is prepended to all keys in etcd, and hidden in the store. */
  readonly prefix?: string;
  /**
   * How values are serialized. Default `balsa`, which other programs cannot read; they can read
   * `json` and `bytes`.
   */
  readonly codec?: CodecName;
  /** The timeout of `openStore`, and of a call without `timeoutMs`. Whole ms > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /**
   * Retries calls through transient faults, such as a lost member. Each takes effect exactly once,
   * because this turns `exactlyOnce` on. Only their own `signal` or `timeoutMs` ends them. Default
   * false.
   */
  readonly retry?: boolean;
  /**
   * The maximum encoded size of a value, or of all values of one write. etcd does not report its
   * own limit, `--max-request-bytes`, so set this to the same. 64 to 256 MiB. Default 10 MiB. That
   * default is the most that etcd recommends.
   */
  readonly valueBytesMax?: number;
  /**
   * Encoded bytes of the writes that one client may have in flight. Further ones reject with
   * `RAFT_OVERLOADED`. From 4 KiB, default 512 MiB. In a container, the default is an eighth of the
   * memory limit, for all stores of a thread together.
   */
  readonly outstandingBytesMax?: number;
  /** Watches that one client may have open. 1 to 8,388,608, default 250,000. */
  readonly watchesMax?: number;
  /**
   * Gives each write an idempotency key. Then a retry is safe, and `error.settle()` can find out
   * what happened. Without one, a write has an unknown outcome if its member is lost. With one, it
   * takes longer; docs/benchmarks.md has figures. Default false.
   */
  readonly exactlyOnce?: boolean;
  /**
   * Keeps the keys of locks apart from the keys of the store. Then `count`, `locks` and range
   * deletes need not look at each key. All programs that share a lock must agree on this option.
   * Default false: the keys are where `etcdctl lock` has them.
   */
  readonly separateLocks?: boolean;
  /**
   * Connects through an HTTP proxy. It is taken from `grpc_proxy`, `https_proxy` or `http_proxy`,
   * unless `no_proxy` names the host. Default false: the store connects directly.
   */
  readonly httpProxy?: boolean;
}

/** `EtcdCredentials`, checked. */
export interface Certificates {
  readonly rootCertificate: Buffer | undefined;
  readonly certChain: Buffer | undefined;
  readonly privateKey: Buffer | undefined;
}

/** `EtcdOptions`, checked. */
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
  /** What the calls in flight of all stores may take. Absent: each has its own limit. */
  readonly callBudget: CallBudget | undefined;
}

const pem: Option<Buffer | undefined> = {
  expected: 'the text of a PEM file',
  default: undefined,
  accept: (given) => {
    if (typeof given !== 'string' && !ArrayBuffer.isView(given)) return undefined;
    const bytes = Buffer.from(given as string | Uint8Array);
    return bytes.includes('-----BEGIN ') ? bytes : undefined;
  },
};

/** An option that has to be given if another one is, and only then. */
function together<T>(other: unknown, name: string, option: Option<T>): Option<T | undefined> {
  const { expected, accept } = option;
  return other === undefined
    ? { expected: `a ${name} beside it`, default: undefined, accept: () => undefined }
    : { expected: `${expected}, because ${name} is given`, accept };
}

const credentials = group<Certificates>({
  rootCertificate: pem,
  certChain: pem,
  privateKey: ({ certChain }) => together(certChain, 'certChain', pem),
});

const onWithRetry: Option<boolean> = {
  expected: 'true beside retry, or nothing',
  default: true,
  accept: (given) => (given === true ? given : undefined),
};

export const etcdOptions: OptionTable<Omit<ResolvedEtcdOptions, 'callBudget'>> = {
  credentials: optional(credentials),
  username: optional(text('the name of a user')),
  password: ({ username }) => together(username, 'username', text('the password of the user')),
  prefix: {
    expected: 'a string',
    default: '',
    accept: (prefix) => (typeof prefix === 'string' ? prefix : undefined),
  },
  codec: codecOption,
  requestTimeoutMs: whole({ min: 1, max: 86_400_000, default: 5_000 }),
  valueBytesMax: whole({ min: 64, max: 2 ** 28, default: 10 * 2 ** 20 }),
  ...clientLimits,
  exactlyOnce: ({ retry }) => (retry ? onWithRetry : flag(false)),
  separateLocks: flag(false),
  httpProxy: flag(false),
};

export function resolveEtcdOptions(options?: EtcdOptions): ResolvedEtcdOptions {
  const given = options ?? {};
  return { ...checkOptions(etcdOptions, given), callBudget: callBudgetOf(given) };
}

const standardPort = 2379;
const host = /^(?:[\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i;

const url: Option<readonly string[]> = {
  expected:
    'etcd://HOST:PORT, or several members as in etcd://HOST:PORT,HOST:PORT; or a path such as ./data',
  accept: (target) => {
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

/** The members that a URL names, as `HOST:PORT`. Throws `RAFT_INVALID_OPTION`. */
export function membersOfUrl(target: string): readonly string[] {
  return [...new Set(checkOption(url, 'target', target))];
}
