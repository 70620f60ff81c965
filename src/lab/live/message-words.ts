/** A message between two nodes in a few words. */

import { isRaftError } from '../../base/errors.js';
import type { SeenMessage } from '../../status/network-status.js';
import type { MessageEvent } from '../recording/recording.js';

/** A longer message is not read: the values in it could be large. */
const readBytesMax = 16_384;

/** `AppendEntries`, `term=3 prevLogIndex=7 …`. Lists are shown by their length. */
export function wordsOf(message: SeenMessage): Pick<MessageEvent, 'type' | 'text'> {
  const { kind, byteLength } = message;
  const type = kind.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
  const text = byteLength > readBytesMax ? undefined : fieldsOf(message);
  return { type, text: text ?? `${byteLength} bytes` };
}

/** `undefined` for bytes that nobody can read. The node that gets them will refuse them. */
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
