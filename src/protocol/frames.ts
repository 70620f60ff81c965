/**
 * The frames between a client and a node. Their bodies are little endian. The correlation id of a
 * frame is the request id that the client chose.
 *
 *     write           client -> node   a client batch (command.ts)
 *     redirect-write  node -> leader   the same bytes; the correlation id is the forwarding node's
 *     read            client -> node   u32 consistency, u32 is for this node only, a get batch
 *     write-reply     node -> client   a write response (answer.ts)
 *     write-pending   node -> client   empty: the write is in the leader's log, so do not resend it
 *     part-of-reply   node -> client   u32 offset, u32 total, then that part of a response: to a
 *                                      read always, to a write if it is long
 *     refusal         node -> client   u32 reason, u32 leader actor or `noActor`
 *     leader-hint     node -> client   u32 leader actor or `noActor`, u32 reserved, f64 term
 *     lock-news       node -> client   what has happened to its locks; nobody has asked for it
 *     watch           both ways        a frame of a channel (ordered-channel.ts, watch-message.ts);
 *                                      the correlation id names the channel
 *     hold            client -> node   f64 serial, f64 lower bound, f64 revision …
 *                     node -> client   empty: the node has restarted, and asks for the holds
 */

/** Kinds below 64 are messages between nodes. */
export const clientFrame = {
  write: 64,
  redirectWrite: 65,
  read: 66,
  writeReply: 67,
  partOfReply: 68,
  refusal: 69,
  leaderHint: 70,
  lockNews: 71,
  writePending: 72,
  watch: 80,
  hold: 81,
} as const;

/**
 * Frames between a node and the gateway, which is one client that stands for many.
 *
 *     started         gateway -> node   empty: it knows nothing of earlier frames
 *     owner           node -> gateway   the name of an owner: does it live?
 *                     gateway -> node   the same; the correlation id is its `ownerState`
 *     owner-news      node -> gateway   the name of an owner, then the body of a `lock-news`
 *     watches-ended   gateway -> node   empty; the correlation id is the first topic of a client
 */
export const gatewayFrame = { started: 96, owner: 97, ownerUpdates: 98, watchesEnded: 99 } as const;

/** `asked`: the gateway has not answered yet. `lost`: nobody can tell whether it lives. */
export const ownerState = { asked: 0, alive: 1, dead: 2, lost: 3 } as const;
export type OwnerState = (typeof ownerState)[keyof typeof ownerState];

/** A client has a channel for its usual watches, and one for those at one node only. */
export const topicsOfClient = 2;

/** Bytes before the get batch in a `read`. */
export const readHeaderBytes = 8;
/** Bytes before the part in a `part-of-reply`. */
export const partHeaderBytes = 8;
export const refusalBytes = 8;
export const leaderHintBytes = 16;
/** Bytes before the revisions in a `hold`. */
export const holdHeaderBytes = 16;

/** The place of an actor id that is not known. */
export const noActor = 0xffff;

export const consistencyCode = { linearizable: 0, lease: 1, stale: 2 } as const;
/** How fresh a read has to be. `ReadOptions` explains the three levels. */
export type Consistency = keyof typeof consistencyCode;

/**
 * Why a node did not do what it was asked. After `in-doubt`, nobody knows whether the write was or
 * will be done. All others say that this attempt had no effect and never will.
 */
export const refusalCode = {
  'not-leader': 1,
  'no-leader': 2,
  overloaded: 3,
  'log-full': 4,
  'in-doubt': 5,
  'read-aborted': 6,
  malformed: 7,
  transferring: 8,
  stopping: 9,
  'wrong-machine': 10,
  'answer-too-large': 11,
  'disk-full': 20,
  'memory-full': 21,
  'out-of-order': 22,
} as const;
export type RefusalReason = keyof typeof refusalCode;

const reasons = new Map<number, string>(
  Object.entries(refusalCode).map(([reason, code]) => [code, reason]),
);

export function refusalReason(code: number): RefusalReason {
  return (reasons.get(code) ?? 'malformed') as RefusalReason;
}

/** The thread of a client, as a lease names it. `run` names the run of the cluster. */
export function ownerName(run: string, actor: number, incarnation: number): string {
  return `${run} ${actor} ${incarnation}`;
}

/** The length of the name of a peer. */
export const peerOwnerBytes = 17;

/** A client that can outlive a run of the cluster is a peer. It draws its name at random. */
export function isPeerOwner(name: string): boolean {
  return name[0] === '@' && /^@[0-9a-f]{16}$/.test(name);
}

export function ownerOf(name: string): {
  readonly ownersRun: string;
  readonly actor: number;
  readonly incarnation: number;
} {
  const [ownersRun = '', actor, incarnation] = name.split(' ');
  return { ownersRun, actor: Number(actor), incarnation: Number(incarnation) };
}
