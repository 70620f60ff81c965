/** Tells a client who leads. */
import type { ActorId } from '../actor/space.js';
import { clientFrame, leaderHintBytes, noActor } from '../protocol/frames.js';
import type { Replies } from './replies.js';

export function sendLeaderHint(
  replies: Replies,
  client: ActorId,
  { leader, term }: { readonly leader: ActorId | undefined; readonly term: number },
): void {
  const body = Buffer.alloc(leaderHintBytes);
  body.writeUInt32LE(leader ?? noActor, 0);
  body.writeDoubleLE(term, 8);
  const origin = { actor: client, incarnation: 0, requestId: 0 };
  replies.send(origin, 'control', clientFrame.leaderHint, body);
}
