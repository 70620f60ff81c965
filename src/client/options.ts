/**
 * The options of a store client (timeouts, retries, and limits on batches, keys and values), with
 * their defaults and validation. A _batch_ is a group of calls that the client sends as one
 * request.
 */
import { clientLimits } from '../api/client-limits.ts';
import { type CodecName, codecOption } from '../api/codec.ts';
import { checkOptions, integer, type Option, type OptionTable } from '../base/options/options.ts';

/**
 * The options of a client. All have defaults, and a cluster passes its own limits to its clients.
 */
export interface ClientOptions {
  /** The timeout of a call that does not specify its own. An integer > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /** @internal See `PortOptions`. */
  readonly resendMs?: number;
  /**
   * Whether calls wait out transient faults and overload, with no default timeout. Default false.
   */
  readonly retry?: boolean;
  /**
   * The maximum number of calls in flight. Further calls reject with `RAFT_OVERLOADED`. Default
   * 65,536.
   */
  readonly outstandingMax?: number;
  /**
   * The maximum encoded size of the writes in flight, and separately of the reads. From 4 KiB,
   * default 512 MiB.
   */
  readonly outstandingBytesMax?: number;
  /** The maximum number of open watches. 1 to 8,388,608, default 250,000. */
  readonly watchesMax?: number;
  /** The maximum number of calls that are sent in one batch. 1 to 65,536, default 512. */
  readonly batchMax?: number;
  /**
   * The maximum size of a batch, and therefore of one `setMany`. The nodes store a batch as one log
   * entry. 4 KiB to 16 MiB, default 1 MiB.
   */
  readonly batchBytesMax?: number;
  /** The maximum size of a key, in UTF-8 bytes. 1 to 65,535, default 1,024. */
  readonly keyBytesMax?: number;
  /**
   * The maximum size of an encoded value. Default: half of `batchBytesMax`, which is also the
   * maximum.
   */
  readonly valueBytesMax?: number;
  /**
   * The maximum number of write commands (serial numbers) in flight in one session. It must not
   * exceed the number of results that the nodes remember for detecting duplicates. Default 8,192.
   */
  readonly serialWindowMax?: number;
  /** The codec that converts values to bytes. Default `balsa`. */
  readonly codec?: CodecName;
  /** Seeds the jitter of the back-off. A safe integer, default 0. */
  readonly seed?: number;
}

export type ResolvedClientOptions = Required<ClientOptions>;

export const batchMaxDefault = 512;

const timeLimit = { min: 1, max: 86_400_000 };

export const resendMs: Option<number> = integer({ ...timeLimit, default: 500 });

const table: OptionTable<ResolvedClientOptions> = {
  requestTimeoutMs: integer({ ...timeLimit, default: 5_000 }),
  resendMs,
  outstandingMax: integer({ min: 1, max: 2 ** 24, default: 65_536 }),
  ...clientLimits,
  batchMax: integer({ min: 1, max: 65_536, default: batchMaxDefault }),
  batchBytesMax: integer({ min: 4_096, max: 2 ** 24, default: 2 ** 20 }),
  keyBytesMax: integer({ min: 1, max: 0xffff, default: 1_024 }),
  valueBytesMax: ({ batchBytesMax }) => {
    const max = Math.floor(batchBytesMax / 2);
    return integer({ min: 1, max, default: max });
  },
  serialWindowMax: integer({ min: 1, max: 2 ** 24, default: 8_192 }),
  codec: codecOption,
  seed: integer({ min: 0, max: Number.MAX_SAFE_INTEGER, default: 0 }),
};

/** Checks all options and fills in the defaults. Throws `RAFT_INVALID_OPTION`. */
export function resolveClientOptions(options: ClientOptions = {}): ResolvedClientOptions {
  return checkOptions(table, options);
}
