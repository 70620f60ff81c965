/**
 * What the adapter uses of socket.io-adapter. socket.io allows versions that lack some of it. With
 * those, an import by name would be a `SyntaxError` that gives no advice.
 */
import * as base from 'socket.io-adapter';
import { invalidOption } from '../../../base/options/options.js';

export const Adapter: typeof base.Adapter = exported('Adapter');
export const ClusterAdapter: typeof base.ClusterAdapter = exported('ClusterAdapter');
export const MessageType: typeof base.MessageType = exported('MessageType');
export type MessageType = base.MessageType;

function exported<Name extends keyof typeof base>(name: Name): (typeof base)[Name] {
  const { [name]: found } = base;
  if (found !== undefined) return found;
  const advice = 'npm install socket.io@4 socket.io-adapter@2';
  throw invalidOption('socket.io-adapter', 'is too old', `version 2.5.4 or later: ${advice}`);
}
