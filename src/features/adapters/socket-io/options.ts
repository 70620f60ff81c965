/** Declares and validates the options of `createAdapter`, balsa's adapter for socket.io. */
import type { RaftError } from '../../../base/errors.js';
import {
  callback,
  integer,
  type Option,
  type OptionTable,
  optional,
} from '../../../base/options/options.js';
import { namespaceOption } from '../namespace.js';

/** The options of the socket.io adapter. */
export interface SocketIoOptions {
  /**
   * The name of the server group. Servers communicate if they have the same namespace. This is
   * unrelated to socket.io's own namespaces (`io.of`).
   */
  readonly namespace?: string;
  /**
   * How long a server waits for responses from the others, or for the store when closing.
   * socket.io's `timeout` method overrides this for one `fetchSockets` or broadcast.
   */
  readonly timeoutMs?: number;
  /**
   * The most bytes of messages that this process queues for the store. A message that exceeds the
   * limit reaches only this server's clients.
   */
  readonly waitingBytesMax?: number;
  /**
   * The most bytes of messages that this server keeps in the store for lagging servers. It keeps
   * less if the store is low on space.
   */
  readonly keptBytesMax?: number;
  /**
   * Called with failures that no call can report. Without it, they are emitted as process warnings.
   * Each kind of failure is reported at most once every 10 s.
   */
  readonly onError?: ((error: RaftError) => void) | undefined;
}

export type CheckedOptions = Required<SocketIoOptions>;

export const socketIoOptions: OptionTable<CheckedOptions> = {
  namespace: namespaceOption,
  timeoutMs: integer({ min: 1, max: 86_400_000, default: 5_000 }),
  waitingBytesMax: integer({ min: 1, max: 2 ** 30, default: 128 * 2 ** 20 }),
  keptBytesMax: integer({ min: 0, default: 8 * 2 ** 20 }),
  onError: optional(callback) as Option<CheckedOptions['onError']>,
};
