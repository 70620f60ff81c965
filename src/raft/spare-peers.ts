/**
 * Spares the peers that no majority needs: with the option `sparesPeers`, a Raft leader sends them
 * many entries at once. Within one process, waking a thread costs more than handling an entry.
 *
 * At each commit, the peers that have stored the entry are _quick_, and form a majority with the
 * leader. The others are _spare_. New entries are held back from a spare peer until:
 *
 * - the next heartbeat, or the peer needs them for a read
 * - 64 KiB or 128 entries have gathered
 * - everything is committed, unless the leader is _streaming_
 *
 * A leader is streaming while its proposals follow each other within five ticks, or within a shorter
 * heartbeat interval. It then sends heartbeats at that interval, and none to announce a commit,
 * because the next entry will carry the commit index.
 *
 * No peer is spare while a client waits, a fault is injected or a node is down
 * (`TickOptions.isAwaited`), nor during a change of the members or the leader. Any delay of a quick
 * peer also ends sparing, until the next commit shows who is quick now.
 *
 * Safety is unaffected, because the network could have delayed the same messages. But only a quick
 * peer can succeed the leader, so it shortens its election timeout to keep failover as fast.
 */
import { bytesBetween } from './log.ts';
import { fitsWindow, type Progress } from './progress.ts';
import type { LeaderState, RaftState } from './state.ts';

/** The most that is held back from a spare peer. */
const heldMax = { bytes: 2 ** 16, entries: 128, ticks: 5 } as const;

/** Whether entries are held back from this peer. */
export function isSpare({ dueThrough }: Progress): boolean {
  return dueThrough !== Number.POSITIVE_INFINITY;
}

/** Whether the leader's last two proposals were close together, and another is likely to follow. */
export function isStreaming({ timers, maySpare }: RaftState, leadership: LeaderState): boolean {
  return maySpare && timers.leaseNow < leadership.streamsUntil;
}

/** Returns the leader's heartbeat interval, which limits how far a spare peer can lag. */
export function heartbeatInterval(state: RaftState, leadership: LeaderState): number {
  const { heartbeatTicks } = state.options;
  const isShortened = heartbeatTicks > heldMax.ticks && isStreaming(state, leadership);
  return isShortened ? heldMax.ticks : heartbeatTicks;
}

/**
 * Makes the peers spare whose `field` is below `agreed`, a value that a majority has just reached.
 */
export function chooseSpares(
  state: RaftState,
  leadership: LeaderState,
  field: 'matchIndex' | 'ackedReadId',
  agreed: number,
): void {
  if (!state.maySpare || leadership.isChanging || leadership.transferee !== undefined) return;
  leadership.hasSpares = false;
  for (const peer of leadership.progress.values()) {
    if (peer[field] >= agreed) {
      peer.dueThrough = Number.POSITIVE_INFINITY;
    } else {
      peer.dueThrough = Math.min(peer.dueThrough, state.log.lastIndex);
      leadership.hasSpares = true;
    }
  }
}

/** Sends every peer each entry again, until a majority responds and spares are chosen anew. */
export function endSparing(leadership: LeaderState): void {
  leadership.hasSpares = false;
  for (const peer of leadership.progress.values()) peer.dueThrough = Number.POSITIVE_INFINITY;
}

/** Records that the leader has appended a proposal, and releases what has grown too large. */
export function recordProposal(state: RaftState, leadership: LeaderState): void {
  const { log, timers, options } = state;
  const now = timers.leaseNow;
  const ticks = Math.min(options.heartbeatTicks, heldMax.ticks);
  if (now - leadership.proposedAt < ticks) leadership.streamsUntil = now + ticks;
  leadership.proposedAt = now;
  if (!leadership.hasSpares) return;
  for (const peer of leadership.progress.values()) {
    if (peer.dueThrough < log.lastIndex && !mayHold(state, peer.dueThrough, log.lastIndex))
      peer.dueThrough = log.lastIndex;
  }
}

/** Whether the entries in (`after`, `through`] are few and small enough to be held back. */
function mayHold({ log, options }: RaftState, after: number, through: number): boolean {
  // They must fit into the peer's window when they are released, and take little of a small log.
  const { inflightEntriesMax, inflightBytesMax, uncommittedBytesMax } = options;
  const bytesMax = Math.min(heldMax.bytes, inflightBytesMax / 2, uncommittedBytesMax / 4);
  const entriesMax = Math.min(heldMax.entries, inflightEntriesMax / 2);
  return through - after < entriesMax && bytesBetween(log, after, through) < bytesMax;
}

/** Makes all entries due that are held back now. Returns whether there were any. */
export function releaseHeld({ log }: RaftState, leadership: LeaderState): boolean {
  let hasReleased = false;
  for (const peer of leadership.progress.values()) {
    if (peer.dueThrough >= log.lastIndex) continue;
    peer.dueThrough = log.lastIndex;
    hasReleased = true;
  }
  return hasReleased;
}

/** Releases the entries of a leader that has committed them all, and expects no more soon. */
export function releaseIfIdle(state: RaftState): boolean {
  const { leadership, commitIndex, log } = state;
  if (!leadership?.hasSpares || commitIndex < log.lastIndex) return false;
  return !isStreaming(state, leadership) && releaseHeld(state, leadership);
}

/**
 * Returns the index after which some peer lacks entries only because they were held back, or
 * `Infinity`. That includes entries that have just been released, and wait for the next `Ready`.
 */
export function heldAfter(state: RaftState): number {
  const { leadership, log, options } = state;
  let index = Number.POSITIVE_INFINITY;
  if (leadership === undefined || !options.sparesPeers) return index;
  for (const peer of leadership.progress.values()) {
    const sent = peer.nextIndex - 1;
    const isUnsent = peer.state === 'replicate' && sent >= log.baseIndex && sent < log.lastIndex;
    if (
      isUnsent &&
      fitsWindow(peer, log, options, sent + 1) &&
      mayHold(state, sent, log.lastIndex - 1)
    )
      index = Math.min(index, sent);
  }
  return index;
}

/**
 * Whether the quick peers have kept a write or a read waiting. Call this once at each tick. While
 * the leader is streaming, some entry is nearly always on its way, so an entry counts as late only
 * if it already existed at the previous tick.
 */
export function areQuickPeersLate(state: RaftState, leadership: LeaderState): boolean {
  const { log, commitIndex, reads } = state;
  const expected = isStreaming(state, leadership) ? leadership.tickedIndex : log.lastIndex;
  leadership.tickedIndex = log.lastIndex;
  return leadership.hasSpares && (commitIndex < expected || reads.pendingReadId > 0);
}

/**
 * Follower: records whether the leader's latest message shows that this node is a quick peer. It is
 * if it already had the committed entries through `index`, and another member lacks them.
 */
export function learnIfQuick(state: RaftState, index: number, replicatedByAll: number): void {
  state.timers.isQuick = state.maySpare && index > replicatedByAll;
}

/**
 * Returns the node's current election timeout. Only half of the followers are quick, so they use
 * the lower half of the range. The first timeout then comes as early as among all followers, and a
 * split vote is no more likely.
 */
export function electionTimeout({ timers, options }: RaftState): number {
  const { electionTicks, isQuick } = timers;
  return isQuick ? Math.floor((options.electionTicksMin + electionTicks) / 2) : electionTicks;
}
