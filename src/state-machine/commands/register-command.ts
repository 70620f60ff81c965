/**
 * The state machine's handler for `op.register`, which opens a client session. A session caches the
 * responses to a client's writes so that retries are not applied twice (dissertation §6.3).
 *
 * A session is either named or anonymous. A client can resume a named session by its name. An
 * anonymous session can be owned by a client thread, and is then removed when that thread exits. In
 * a log written by 0.6.0 or 0.7.0, the command may also set the owner of a session that is already
 * open.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag } from '../../protocol/command.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { readUtf8 } from '../../protocol/text.ts';
import { ownerRules } from '../sessions/response-limits.ts';
import type { State } from '../state.ts';

/** Applies `op.register`. The response holds the client id and its highest serial number so far. */
export function register(
  { sessions, time }: State,
  command: BatchReader,
  response: ResponseWriter,
): void {
  const { bytes, keyEnd, valueEnd } = command;
  // If the command's value field is not empty, it holds the name of the session's owner. The first
  // argument is then the id of an open session, or 0 to open a new anonymous session.
  if (command.format >= ownerRules && valueEnd > keyEnd) {
    // If the given session no longer exists, the client finds out with its next batch.
    const clientId = command.argument(0) || sessions.register('', time.sessionMs).clientId;
    sessions.setOwner(clientId, readUtf8(bytes, keyEnd, valueEnd));
    response.push(outcome.registered, numbersAsBytes(clientId, 0));
    return;
  }
  // The command's key field holds the session's name, which is empty for an anonymous session. A
  // command that has an arguments field uses `resume`, which rejects the serial numbers that an
  // evicted session of the same name has seen. Otherwise, an evicted session starts from scratch.
  const session = command.has(commandFlag.hasArguments)
    ? sessions.resume(command.key(), time.sessionMs)
    : sessions.register(command.key(), time.sessionMs);
  if (session === undefined) response.push(outcome.full);
  else response.push(outcome.registered, numbersAsBytes(session.clientId, session.highest));
}
