/** The options of the adapter for socket.io. */
import type { RaftError } from '../../../base/errors.js';
import {
  callback,
  type Option,
  type OptionTable,
  optional,
  whole,
} from '../../../base/options/options.js';
import { namespaceOption } from '../namespace.js';

/** Which servers belong together, how long they wait, and how much they hold. */
export interface SocketIoOptions {
  /** Servers reach each other if they have the same namespace. It has nothing to do with `io.of`. */
  readonly namespace?: string;
  /**
   * How long a server waits for the answers of the others, or at its close for the store.
   * The method `timeout` of socket.io replaces it for one `fetchSockets` or broadcast.
   */
  readonly timeoutMs?: number;
  /**
   * The most bytes of messages that wait in this process for the store. A message beyond it reaches
   * only the clients of this server.
   */
  readonly waitingBytesMax?: number;
  /** The most bytes that this server keeps in the store for a server that lags, if there is room. */
  readonly keptBytesMax?: number;
  /**
   * Gets the failures that no call can report. Without it, they are warnings of the process.
   * Each kind of failure is reported at most once in 10 s.
   */
  readonly onError?: ((error: RaftError) => void) | undefined;
}

export type CheckedOptions = Required<SocketIoOptions>;

export const socketIoOptions: OptionTable<CheckedOptions> = {
  namespace: namespaceOption,
  timeoutMs: whole({ min: 1, max: 86_400_000, default: 5_000 }),
  waitingBytesMax: whole({ min: 1, max: 2 ** 30, default: 128 * 2 ** 20 }),
  keptBytesMax: whole({ min: 0, default: 8 * 2 ** 20 }),
  onError: optional(callback) as Option<CheckedOptions['onError']>,
};
