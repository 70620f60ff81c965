/**
 * Re-exports the base classes and message types that balsa's socket.io adapter needs from the
 * socket.io-adapter package.
 *
 * socket.io accepts versions of that package that lack some of them. A named import would then fail
 * with an unhelpful `SyntaxError`, so this file looks them up and throws an error that says what to
 * install.
 */
import * as base from 'socket.io-adapter';
import { optionError } from '../../../base/options/options.ts';

export const Adapter: typeof base.Adapter = exported('Adapter');
export const ClusterAdapter: typeof base.ClusterAdapter = exported('ClusterAdapter');
export const MessageType: typeof base.MessageType = exported('MessageType');
export type MessageType = base.MessageType;

function exported<Name extends keyof typeof base>(name: Name): (typeof base)[Name] {
  const { [name]: found } = base;
  if (found !== undefined) return found;
  const advice = 'Run "npm install socket.io@4 socket.io-adapter@2".';
  throw optionError(
    'socket.io-adapter',
    'The installed socket.io-adapter package is too old: ' +
      `balsa requires version 2.5.4 or later. ${advice}`,
  );
}
