/**
 * The options of a client and of its calls: documented, defaulted and validated here.
 */
import { clientLimits } from '../api/client-limits.js';
import { type CodecName, codecOption } from '../api/codec.js';
import { checkOptions, type Option, type OptionTable, whole } from '../base/options/options.js';

/** All have defaults; a cluster hands its own limits to its clients. */
export interface ClientOptions {
  /** Time limit of a call that states none. Whole ms > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /** @internal See `PortOptions`. */
  readonly resendMs?: number;
  /** Whether calls wait out passing faults and bursts, with no default time limit. Default false. */
  readonly retry?: boolean;
  /** Calls that may be under way; one more rejects with `RAFT_OVERLOADED`. Default 65,536. */
  readonly outstandingMax?: number;
  /** Encoded bytes of the writes in flight, and of the reads. From 4 KiB, default 512 MiB. */
  readonly outstandingBytesMax?: number;
  /** Watches that may be open. 1 to 8,388,608, default 250,000. */
  readonly watchesMax?: number;
  /** Calls that travel together at most. 1 to 65,536, default 512. */
  readonly batchMax?: number;
  /**
   * Bytes of the largest batch, and so of one `setMany`. The nodes store a batch as one log entry.
   * 4 KiB to 16 MiB, default 1 MiB.
   */
  readonly batchBytesMax?: number;
  /** Bytes of a key in UTF-8. 1 to 65,535, default 1,024. */
  readonly keyBytesMax?: number;
  /** Bytes of an encoded value. Default: half of `batchBytesMax`, which is also the maximum. */
  readonly valueBytesMax?: number;
  /**
   * Serial numbers that may be under way in a session; at most as many as the nodes remember.
   * 8,192.
   */
  readonly serialWindowMax?: number;
  /** How values are stored. Default `balsa`. */
  readonly codec?: CodecName;
  /** Seeds the jitter of the back-off. A safe integer, default 0. */
  readonly seed?: number;
}

export type ResolvedClientOptions = Required<ClientOptions>;

export const batchMaxDefault = 512;

const timeLimit = { min: 1, max: 86_400_000 };

export const resendMs: Option<number> = whole({ ...timeLimit, default: 500 });

const table: OptionTable<ResolvedClientOptions> = {
  requestTimeoutMs: whole({ ...timeLimit, default: 5_000 }),
  resendMs,
  outstandingMax: whole({ min: 1, max: 2 ** 24, default: 65_536 }),
  ...clientLimits,
  batchMax: whole({ min: 1, max: 65_536, default: batchMaxDefault }),
  batchBytesMax: whole({ min: 4_096, max: 2 ** 24, default: 2 ** 20 }),
  keyBytesMax: whole({ min: 1, max: 0xffff, default: 1_024 }),
  valueBytesMax: ({ batchBytesMax }) => {
    const max = Math.floor(batchBytesMax / 2);
    return whole({ min: 1, max, default: max });
  },
  serialWindowMax: whole({ min: 1, max: 2 ** 24, default: 8_192 }),
  codec: codecOption,
  seed: whole({ min: 0, max: Number.MAX_SAFE_INTEGER, default: 0 }),
};

/** Checks all options and fills in the defaults. Throws `RAFT_INVALID_OPTION`. */
export function resolveClientOptions(options: ClientOptions = {}): ResolvedClientOptions {
  return checkOptions(table, options);
}
