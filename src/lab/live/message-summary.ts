/** Summarizes a Raft message between two nodes as a type and a line of text, for the dashboard. */

import { isRaftError } from '../../base/errors.ts';
import type { SeenMessage } from '../../status/network-status.ts';
import type { MessageEvent } from '../recording/recording.ts';

/**
 * Larger messages are not decoded, because they may contain large values. Only their size is shown.
 */
const readBytesMax = 16_384;

/**
 * Returns a type such as `AppendEntries` and a text such as `term=3 prevLogIndex=7 …`. Lists are
 * shown by their length.
 */
export function summarizeMessage(message: SeenMessage): Pick<MessageEvent, 'type' | 'text'> {
  const { kind, byteLength } = message;
  const type = kind.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
  const text = byteLength > readBytesMax ? undefined : fieldsOf(message);
  return { type, text: text ?? `${byteLength} bytes` };
}

/** Returns `undefined` if the message cannot be decoded. The receiving node will reject it too. */
function fieldsOf(message: SeenMessage): string | undefined {
  try {
    const fields = Object.entries(message.record.fields).map(([name, value]) => {
      return `${name}=${Array.isArray(value) ? `[${value.length}]` : String(value)}`;
    });
    return fields.join(' ');
  } catch (error) {
    if (!isRaftError(error)) throw error;
    return undefined;
  }
}
