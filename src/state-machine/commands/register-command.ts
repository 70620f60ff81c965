/** `op.register`: opens a session, or names the owner of one that an earlier release has opened. */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, commandFlag } from '../../protocol/command.js';
import { outcome } from '../../protocol/outcome.js';
import { readUtf8 } from '../../protocol/text.js';
import { ownerRules } from '../sessions/answer-limits.js';
import type { State } from '../state.js';

export function register(
  { sessions, time }: State,
  command: BatchReader,
  answer: AnswerWriter,
): void {
  const { bytes, keyEnd, valueEnd } = command;
  if (command.format >= ownerRules && valueEnd > keyEnd) {
    // If the session is gone, its next batch learns that.
    const clientId = command.argument(0) || sessions.register('', time.sessionMs).clientId;
    sessions.own(clientId, readUtf8(bytes, keyEnd, valueEnd));
    answer.push(outcome.registered, numbersAsBytes(clientId, 0));
    return;
  }
  const session = command.has(commandFlag.hasArguments)
    ? sessions.resume(command.key(), time.sessionMs)
    : sessions.register(command.key(), time.sessionMs);
  if (session === undefined) answer.push(outcome.full);
  else answer.push(outcome.registered, numbersAsBytes(session.clientId, session.highest));
}
