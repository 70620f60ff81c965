/**
 * The `send_msg` command of `.chi` scripts, which delivers a hand-written JSON message directly to
 * the node in its `destination` field. A `get` or `set` is executed as a client request. Any other
 * type is injected as a Raft message from another node. Error messages follow the original
 * chistributed simulator.
 */
import { isRaftError } from '../../../base/errors.ts';
import { mapOutsideStrings } from '../../text/scanning.ts';
import {
  chistributedException,
  type JsonValue,
  PythonError,
  pythonLiteral,
  pythonText,
} from '../python.ts';
import type { ChiNode, Run } from '../run.ts';
import { executeRequest } from './requests.ts';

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
  // This id is not registered as pending, so the response is printed as unexpected.
  void executeRequest(run, node, { kind: type, key, value }).then((response) => {
    if (response !== undefined) run.requests.respond(id, type, response);
  });
}

/**
 * Injects a message between nodes. It is ignored unless it has a known type and names another node
 * as its source.
 */
async function inject(run: Run, node: ChiNode | undefined, message: Message): Promise<void> {
  const cluster = await run.open();
  const { type, source = message['leaderId'] ?? message['candidateId'] } = message;
  if (cluster.inject === undefined) {
    const text = `On this cluster, send_msg supports only get and set, not ${pythonText(type)}.`;
    throw chistributedException(text);
  }
  if (node === undefined || typeof type !== 'string' || typeof source !== 'string') return;
  if (source === node.id || !run.nodes.has(source)) return;
  try {
    cluster.inject({ type, source, destination: node.id, fields: message });
  } catch (error) {
    // The node would have discarded the message, so continue the run but tell the user why.
    if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
    run.printer.warning(`${node.id} ignored this invalid ${type} message: ${error.message}`);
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

/** A placeholder for NaN, which JSON cannot represent. */
const notANumber = '\0NaN';

/** Parses JSON as Python does, accepting `NaN` and `Infinity` as numbers. */
function readJson(text: string): JsonValue {
  const words: Readonly<Record<string, string>> = {
    NaN: JSON.stringify(notANumber),
    // This overflows a double, so it parses as Infinity.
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

/** Returns the message's id. Responses are matched by integer id, so any other kind is an error. */
function numberOf({ id }: Message): number {
  if (typeof id === 'number' && Number.isSafeInteger(id)) return id;
  throw new PythonError(
    'TypeError',
    `The message id must be an integer, not ${pythonLiteral(id)}.`,
  );
}
