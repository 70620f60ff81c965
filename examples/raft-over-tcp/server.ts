/** One node as a process: a port for its peers and clients, a timer, and a log file. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Message } from 'balsa/raft';
import { encode, receive } from './json.ts';
import { LogFile } from './log-file.ts';
import { Replica, type Reply } from './replica.ts';

const host = '127.0.0.1';
const tickMs = 10;
const idleMs = 10_000;
const connectionsMax = 200;
const textLengthMax = 65_536;
const unsentBytesMax = 16 * 1024 * 1024;

const { RAFT_SECRET: secret } = process.env;
const [id = '', directory = '', ...words] = process.argv.slice(2);
const ports = new Map(words.map((word, at) => [`n${at + 1}`, Number(word)]));
const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;
if (!secret || !ports.has(id) || ![...ports.values()].every(isPort)) {
  console.error('Usage: RAFT_SECRET=WORD node server.js n1|n2|n3 DIRECTORY PORT1 PORT2 PORT3');
  process.exit(2);
}

// The port comes first: a second process for this node fails here, before it touches the log.
const server = createServer({ allowHalfOpen: true }, serve).listen(ports.get(id), host);
server.maxConnections = connectionsMax;
await once(server, 'listening');

const peers = new Map<string, Socket>();
const print = (line: string): void => console.log(`${id} ${line}`);
const log = new LogFile(join(directory, `${id}.log`));
const replica = new Replica({ id, voters: [...ports.keys()], log, send, print });
setInterval(() => replica.tick(), tickMs);
print(`is listening on port ${ports.get(id)}`);
// A node that `processes.ts` has started ends with its parent.
process.on('disconnect', () => process.exit());
process.send?.('ready');

/** Raft repeats what is lost, so a message to a dead or slow peer is dropped. */
function send(message: Message): void {
  let socket = peers.get(message.to);
  if (!socket?.writable) {
    socket = connect({ host, port: Number(ports.get(message.to)), noDelay: true });
    socket.on('error', () => {}).resume();
    peers.set(message.to, socket);
  }
  if (socket.writableLength < unsentBytesMax) socket.write(`${encode({ secret, message })}\n`);
}

/** A peer sends messages for as long as it lives. A client sends one request. */
async function serve(socket: Socket): Promise<void> {
  socket.on('error', () => {}).setTimeout(idleMs, () => socket.destroy());
  for await (const input of receive(socket)) {
    const fields = Object(input);
    // The core believes every message, so only members may reach it. If it throws, the node ends.
    if (fields.secret === secret) {
      replica.step(fields.message);
      continue;
    }
    const reply = await execute(fields);
    await new Promise((sent) => socket.write(`${encode(reply)}\n`, sent));
    break;
  }
  socket.destroy();
}

/** A command is checked before it is proposed: once committed, a bad one would stop every node. */
async function execute({ op, key, value }: Record<string, unknown>): Promise<Reply> {
  if (op === 'get' && isText(key)) return replica.get(key);
  if (op === 'set' && isText(key) && isText(value)) return replica.set(key, value);
  return { outcome: 'rejected', reason: 'bad-request' };
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= textLengthMax;
}
