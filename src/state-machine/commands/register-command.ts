/**
 * The state machine's handler for `op.register`, which opens a client session. A session caches the
 * responses to a client's writes so that retries are not applied twice (dissertation §6.3).
 *
 * A session is either named, and can then be resumed by its name, or anonymous. An anonymous
 * session can have an owner, the client thread with whose exit it is removed. In a log that 0.6.0
 * or 0.7.0 wrote, the command may also set the owner of a session that is already open.
 */

import type { BatchReader } from '../../protocol/batch-reader.js';
import { commandFlag } from '../../protocol/command.js';
import { outcome } from '../../protocol/outcome.js';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.js';
import { readUtf8 } from '../../protocol/text.js';
import { ownerRules } from '../sessions/response-limits.js';
import type { State } from '../state.js';

/** Applies `op.register`. The response holds the client id and its highest serial number so far. */
export function register(
  { sessions, time }: State,
  command: BatchReader,
  response: ResponseWriter,
): void {
  const { bytes, keyEnd, valueEnd } = command;
  // A value is the owner's name. The argument is then the id of an open session, or 0 to open one.
  if (command.format >= ownerRules && valueEnd > keyEnd) {
    // If the given session no longer exists, the client finds out with its next batch.
    const clientId = command.argument(0) || sessions.register('', time.sessionMs).clientId;
    sessions.setOwner(clientId, readUtf8(bytes, keyEnd, valueEnd));
    response.push(outcome.registered, numbersAsBytes(clientId, 0));
    return;
  }
  // The key is the session's name. Only `resume` remembers the serial numbers of an evicted session
  // of that name, and the command requests it by having an arguments field.
  const session = command.has(commandFlag.hasArguments)
    ? sessions.resume(command.key(), time.sessionMs)
    : sessions.register(command.key(), time.sessionMs);
  if (session === undefined) response.push(outcome.full);
  else response.push(outcome.registered, numbersAsBytes(session.clientId, session.highest));
}
