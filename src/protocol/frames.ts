/**
 * Defines the kinds of frames that clients and nodes exchange, and the codes that they carry. Frame
 * bodies are little endian. Each frame also has a correlation id, which is normally the request id
 * that the client chose.
 *
 *     write           client -> node   a batch of commands (command.ts)
 *     redirect-write  node -> leader   the same batch, forwarded under the node's correlation id
 *     read            client -> node   u32 consistency, u32 is for this node only, a read batch
 *     write-reply     node -> client   the response to a write (response.ts)
 *     write-pending   node -> client   empty: the write is in the leader's log, so do not resend it
 *     part-of-reply   node -> client   u32 offset, u32 total, then that part of a response; used
 *                                      for all reads, and for writes with a long response
 *     refusal         node -> client   a rejection: u32 reason, u32 leader actor or `noActor`
 *     leader-hint     node -> client   u32 leader actor or `noActor`, u32 reserved, f64 term
 *     lock-news       node -> client   unsolicited updates on the client's locks
 *     watch           both ways        a channel frame (ordered-channel.ts, watch-message.ts);
 *                                      the correlation id identifies the channel
 *     hold            client -> node   the history that the client's readers still need:
 *                                      f64 serial, f64 lower bound, f64 revision …
 *                     node -> client   empty: the node has restarted and requests the holds again
 *
 * An actor is an addressable participant with a mailbox, such as a node or a client. The file also
 * defines owner names, which identify the client that a lease, lock or session depends on.
 */

/**
 * The kinds of frames between a client and a node. Kinds below 64 are reserved for messages between
 * nodes.
 */
export const clientFrame = {
  write: 64,
  redirectWrite: 65,
  read: 66,
  writeResponse: 67,
  partOfResponse: 68,
  refusal: 69,
  leaderHint: 70,
  lockNews: 71,
  writePending: 72,
  watch: 80,
  hold: 81,
} as const;

/**
 * The kinds of frames between a node and the gateway, which acts as a single client on behalf of
 * all clients in other processes.
 *
 *     started         gateway -> node   empty: the gateway has started and has no earlier state
 *     owner           node -> gateway   an owner name, to query whether that owner is alive
 *                     gateway -> node   the same name, with its `ownerState` as the correlation id
 *     owner-updates   node -> gateway   an owner name, then the body of a `lock-news` frame
 *     watches-ended   gateway -> node   empty; the correlation id is the client's first topic
 */
export const gatewayFrame = { started: 96, owner: 97, ownerUpdates: 98, watchesEnded: 99 } as const;

/**
 * Whether an owner in another process is alive. `asked` means that the gateway has not responded
 * yet, and `lost` that it cannot be determined.
 */
export const ownerState = { asked: 0, alive: 1, dead: 2, lost: 3 } as const;
export type OwnerState = (typeof ownerState)[keyof typeof ownerState];

/**
 * The number of channel topics per client: one for ordinary watches, and one for watches on a
 * specific node.
 */
export const topicsOfClient = 2;

/** The size of the header that precedes the batch in a `read` frame. */
export const readHeaderBytes = 8;
/** The size of the header that precedes the data in a `part-of-reply` frame. */
export const partHeaderBytes = 8;
export const rejectionBytes = 8;
export const leaderHintBytes = 16;
/** The size of the header that precedes the revisions in a `hold` frame. */
export const holdHeaderBytes = 16;

/** The value of an actor id field when the actor is unknown. */
export const noActor = 0xffff;

export const consistencyCode = { linearizable: 0, lease: 1, stale: 2 } as const;
/**
 * The consistency level of a read. A `linearizable` read sees every write that was acknowledged
 * before the call. A `lease` read does too, as long as clock drift stays within the cluster's
 * `leaseDriftMs`. A `stale` read sees whatever one node has applied, which may be out of date.
 */
export type Consistency = keyof typeof consistencyCode;

/**
 * The reasons why a node can reject a request. `in-doubt` means that the write may have been
 * applied, or still may be. All other reasons guarantee that this attempt had no effect and never
 * will.
 */
export const rejectionCode = {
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
  'response-too-large': 11,
  'disk-full': 20,
  'memory-full': 21,
  'out-of-order': 22,
} as const;
export type RejectionReason = keyof typeof rejectionCode;

const reasons = new Map<number, string>(
  Object.entries(rejectionCode).map(([reason, code]) => [code, reason]),
);

export function rejectionReason(code: number): RejectionReason {
  return (reasons.get(code) ?? 'malformed') as RejectionReason;
}

/**
 * Returns the owner name of a client thread. `run` identifies this start of the cluster, and
 * `incarnation` counts the starts of the actor.
 */
export function ownerName(run: string, actor: number, incarnation: number): string {
  return `${run} ${actor} ${incarnation}`;
}

/** The length of a peer's owner name. */
export const peerOwnerBytes = 17;

/**
 * Whether an owner name belongs to a peer: a client of a shared store, which can outlive a run of
 * the cluster. A peer generates its name at random.
 */
export function isPeerOwner(name: string): boolean {
  return name[0] === '@' && /^@[0-9a-f]{16}$/.test(name);
}

/** Splits a name that `ownerName` built into its parts. A peer's name has no such parts. */
export function ownerOf(name: string): {
  readonly ownersRun: string;
  readonly actor: number;
  readonly incarnation: number;
} {
  const [ownersRun = '', actor, incarnation] = name.split(' ');
  return { ownersRun, actor: Number(actor), incarnation: Number(incarnation) };
}
