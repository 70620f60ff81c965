/** `send_msg`: a message that a person wrote, straight to the node that it names. */
import { isRaftError } from '../../../base/errors.js';
import { mapOutsideStrings } from '../../text/scanning.js';
import {
  chistributedException,
  type JsonValue,
  PythonError,
  pythonLiteral,
  pythonText,
} from '../python.js';
import type { ChiNode, Run } from '../run.js';
import { answerOf } from './requests.js';

interface Message {
  readonly [field: string]: JsonValue;
}

export async function sendMessage(run: Run, text: string): Promise<void> {
  const message = readMessage(text);
  const { destination, type } = message;
  const node = typeof destination === 'string' ? run.nodes.get(destination) : undefined;
  if (type !== 'get' && type !== 'set') {
    await inject(run, node, message);
    return;
  }
  const id = numberOf(message);
  if (node === undefined) return;
  const { key, value } = message;
  // No request is pending for it, so its answer is printed as an unexpected one.
  void answerOf(run, node, { kind: type, key, value }).then((answer) => {
    if (answer !== undefined) run.requests.answer(id, type, answer);
  });
}

/** A node hears nothing but what another node says, in words that it knows. */
async function inject(run: Run, node: ChiNode | undefined, message: Message): Promise<void> {
  const cluster = await run.open();
  const { type, source = message['leaderId'] ?? message['candidateId'] } = message;
  if (cluster.inject === undefined) {
    const text = `send_msg can send get and set to this cluster, not ${pythonText(type)}`;
    throw chistributedException(text);
  }
  if (node === undefined || typeof type !== 'string' || typeof source !== 'string') return;
  if (source === node.id || !run.nodes.has(source)) return;
  try {
    cluster.inject({ type, source, destination: node.id, fields: message });
  } catch (error) {
    // The node would have thrown it away: the run goes on, and the person learns why.
    if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
    run.printer.warning(`${node.id} cannot read this ${type}: ${error.message}`);
  }
}

function readMessage(text: string): Message {
  const message = readJson(text);
  const isObject = typeof message === 'object' && message !== null && !Array.isArray(message);
  if (!isObject) throw chistributedException(`Not a valid message: ${text}`);
  const fields = message as Message;
  const { type } = fields;
  if (type === 'getResponse' || type === 'setResponse') {
    throw chistributedException(`Not a valid message: ${text}`);
  }
  const ofRequest = type === 'set' ? ['id', 'key', 'value'] : type === 'get' ? ['id', 'key'] : [];
  const missing = ['type', 'destination', ...ofRequest].find(
    (field) => !Object.hasOwn(fields, field),
  );
  if (missing === undefined) return fields;
  const found = `Message does not have '${missing}' field: ${pythonLiteral(fields)}`;
  throw chistributedException(found);
}

/** Stands for NaN, which no number of JSON is. */
const notANumber = '\0NaN';

/** Reads JSON as the tool does, to which NaN and Infinity are numbers. */
function readJson(text: string): JsonValue {
  const words: Readonly<Record<string, string>> = {
    NaN: JSON.stringify(notANumber),
    // Too large for a double.
    Infinity: '1e999',
  };
  const standard = mapOutsideStrings(text, (piece) =>
    piece.replace(/NaN|Infinity/g, (found) => words[found] ?? found),
  );
  try {
    return JSON.parse(standard, (_name, value) => (value === notANumber ? Number.NaN : value));
  } catch {
    throw new PythonError('ValueError', 'the message is not valid JSON');
  }
}

/** Answers are matched by number, so another kind of id could never be answered. */
function numberOf({ id }: Message): number {
  if (typeof id === 'number' && Number.isSafeInteger(id)) return id;
  throw new PythonError('TypeError', `id must be a number, not ${pythonLiteral(id)}`);
}
