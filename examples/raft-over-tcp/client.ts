/** A client: one request to one node, over a connection of its own. */
import { connect } from 'node:net';
import { encode, receive } from './json.ts';
import type { Reply } from './replica.ts';

export type Request =
  | { readonly op: 'get'; readonly key: string }
  | { readonly op: 'set'; readonly key: string; readonly value: string };

const timeoutMs = 2000;

export async function call(port: number, request: Request): Promise<Reply> {
  let isSent = false;
  const socket = connect(port, '127.0.0.1', () => {
    isSent = true;
    socket.write(`${encode(request)}\n`);
  });
  socket.setTimeout(timeoutMs, () => socket.destroy());
  let reply: Reply | undefined;
  for await (const value of receive(socket)) reply = value as Reply;
  // A node may commit a write and die before it answers.
  return reply ?? { outcome: isSent ? 'unknown' : 'rejected', reason: 'no-answer' };
}
