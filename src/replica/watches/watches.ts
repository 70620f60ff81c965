/**
 * The server side of watches: streams a node's key changes to the clients that have subscribed to
 * them.
 *
 * Changes are read from the history, the store's list of recent changes. Each client channel has a
 * `WatchFeed`, which is its cursor in the history. `serve` looks up each new change in the
 * `WatchIndex`, and adds it to the report (the next outgoing message) of each matching feed:
 *
 *     history ──each new change──> index ──watches on its key──> their feeds ──> reports
 *
 * Feeds at the same position read the history together, so a change is looked up once, however many
 * clients have watches.
 *
 * This class also tracks holds (`HistoryHolds`), by which clients keep the old revisions that they
 * still need from being discarded.
 */
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import { clientFrame, topicsOfClient } from '../../protocol/frames.ts';
import { OrderedChannel, topicOf } from '../../protocol/ordered-channel.ts';
import { decodeRequest } from '../../protocol/watch-message.ts';
import type { ChangeNumber, History } from '../../state-machine/keys/history.ts';
import type { Records } from '../../state-machine/keys/records.ts';
import type { NodeBounds } from '../bounds.ts';
import { type Origin, originOf, type Responses } from '../responses.ts';
import { HistoryHolds } from './history-holds.ts';
import { type FedWatch, WatchFeed } from './watch-feed.ts';
import { WatchIndex } from './watch-index.ts';

/** The parts of a replica that watches depend on. */
export interface NodeWatchParts {
  readonly machine: { readonly records: Records };
  readonly limits: { readonly entryBytesMax: number };
  readonly bounds: NodeBounds;
  /**
   * The actor that serves clients in other processes. It multiplexes their channels by topic
   * number.
   */
  readonly gateway?: ActorId | undefined;
}

/** One watch channel of a client. */
interface Connection {
  /**
   * The client's address. Its request id identifies the channel, and a higher id replaces the
   * channel.
   */
  readonly origin: Origin;
  readonly feed: WatchFeed;
  /**
   * True if a snapshot has replaced the history that the feed was reading. The client must open a
   * new channel.
   */
  isReset: boolean;
}

/** Feeds that read the same section of the history in one pass. */
interface Group {
  readonly start: ChangeNumber;
  readonly end: ChangeNumber;
  readonly feeds: Set<WatchFeed>;
}

/**
 * The interval at which a restarted node repeats its request for a client's holds. It does so at
 * most `asksMax` times.
 */
const holdRequestIntervalTicks = 10;
const asksMax = 500;

export class Watches {
  #nextRequestTick = holdRequestIntervalTicks;
  #requestsLeft = 0;
  readonly #parts: NodeWatchParts;
  readonly #responses: Pick<Responses, 'send'>;
  readonly #holds = new HistoryHolds();
  readonly #index = new WatchIndex<FedWatch>();
  /** The open channels, keyed by `keyOf(actor, topic)`. */
  readonly #connections = new Map<number, Connection>();
  /** Closed feeds whose watches have yet to be removed from the index. */
  readonly #closedFeeds: WatchFeed[] = [];
  #history: History;

  constructor(parts: NodeWatchParts, responses: Pick<Responses, 'send'>) {
    this.#parts = parts;
    this.#responses = responses;
    this.#history = parts.machine.records.history;
  }

  /** The number of watches plus the number of clients with holds. */
  get size(): number {
    const feeds = [
      ...Array.from(this.#connections.values(), ({ feed }) => feed),
      ...this.#closedFeeds,
    ];
    return feeds.reduce((sum, { watches }) => sum + watches.size, this.#holds.size);
  }

  /** The total number of changes, ranges and watches examined so far. */
  get examinedCount(): number {
    return this.#index.examinedCount;
  }

  /** Whether any client is waiting for changes from this node. */
  get isServing(): boolean {
    if (this.#connections.size === 0) return false;
    for (const { feed } of this.#connections.values()) {
      if (feed.isServing && feed.watches.size > 0) return true;
    }
    return false;
  }

  /** Handles a `watch` or `hold` frame. */
  receive(frame: Frame): void {
    const history = this.#currentHistory();
    if (frame.kind === clientFrame.hold) {
      this.#holds.receive(frame, history);
      return;
    }
    const connection = this.#connectionOf(frame);
    const message = connection?.feed.channel.receive(frame);
    const request = message && decodeRequest(message);
    if (request === undefined || connection?.isReset !== false) return;
    connection.feed.handleRequest(request, history);
    this.#pin(history);
  }

  /**
   * Requests a client's holds after this node has joined or restarted. The node keeps its whole
   * history until the client responds.
   */
  requestHolds(actor: ActorId): void {
    this.#holds.expect(actor, this.#currentHistory());
    this.#requestsLeft = asksMax;
    this.#sendHoldRequest(actor);
  }

  /**
   * Repeats pending requests for holds, which may have been lost. The number of retries is
   * limited, because the client may just be busy.
   */
  retryHoldRequests(ticks: number): void {
    if (this.#requestsLeft === 0 || ticks < this.#nextRequestTick) return;
    const { unreported } = this.#holds;
    this.#requestsLeft = unreported.length === 0 ? 0 : this.#requestsLeft - 1;
    this.#nextRequestTick = ticks + holdRequestIntervalTicks;
    for (const actor of unreported) this.#sendHoldRequest(actor);
  }

  #sendHoldRequest(actor: ActorId): void {
    const origin = { actor, incarnation: 0, requestId: 0 };
    this.#responses.send(origin, 'control', clientFrame.hold, new Uint8Array(0));
  }

  /** Removes the holds and watches of a client that has disconnected. */
  forget(actor: ActorId): void {
    this.#holds.forget(actor, this.#currentHistory());
    this.closeChannels(actor, 0);
  }

  /**
   * Closes the channels of the client whose topics start at `firstTopic`. A topic is the number of
   * one of an actor's channels, and those of a client in this process start at 0. By default,
   * closes all channels of the actor.
   */
  closeChannels(actor: ActorId, firstTopic?: number): void {
    if (firstTopic === undefined) {
      for (const [key, { origin }] of this.#connections)
        if (origin.actor === actor) this.#closeConnection(key);
    } else {
      for (let at = 0; at < topicsOfClient; at += 1)
        this.#closeConnection(keyOf(actor, firstTopic + at));
    }
    this.#pin(this.#currentHistory());
  }

  /**
   * Sends new changes to the clients, unless a revision is only partly applied (`isApplying`). Does
   * a limited amount of work, and returns true if more is ready immediately.
   */
  serve(isApplying: boolean): boolean {
    const history = this.#currentHistory();
    this.#holds.releaseOutdated(history);
    if (this.#connections.size + this.#closedFeeds.length === 0) return history.hasMore;
    this.#removeClosedFeeds();
    const hasMore = !isApplying && this.#report(this.#parts.machine.records);
    for (const { feed } of this.#connections.values()) feed.channel.flush();
    return hasMore || history.hasMore || this.#closedFeeds.length > 0;
  }

  #report(records: Records): boolean {
    const { history } = records;
    const groups = this.#groups(history);
    const { watchLooksMax } = this.#parts.bounds;
    for (const group of groups) this.#read(records, group, watchLooksMax / groups.length);
    let hasMore = false;
    for (const { feed, isReset } of this.#connections.values()) {
      if (isReset) continue;
      feed.finish(records);
      hasMore ||= feed.oldestUnread < (feed.maySend ? history.end : history.firstKept);
    }
    this.#pin(history);
    return hasMore;
  }

  #groups(history: History): Group[] {
    const groups: Group[] = [];
    for (const { feed, isReset } of this.#connections.values()) {
      const end = isReset ? 0 : feed.begin(history);
      const start = feed.position;
      if (start >= end) continue;
      const group = groups.find((one) => one.start === start && one.end === end);
      if (group) group.feeds.add(feed);
      else groups.push({ start, end, feeds: new Set([feed]) });
    }
    return groups;
  }

  #read(records: Records, { start, end, feeds }: Group, examinedCount: number): void {
    const { history, memory } = records;
    const index = this.#index;
    const examinedLimit = index.examinedCount + examinedCount;
    const found: FedWatch[] = [];
    let change = start;
    for (
      let isFull = false;
      change < end && index.examinedCount < examinedLimit && !isFull;
      change += 1
    ) {
      const key = history.keyOf(change);
      const keyStart = records.keyStart(key);
      index.examinedCount += 1;
      index.find(memory, keyStart, keyStart + records.keyBytes(key), found);
      if (found.length === 0) continue;
      const revision = history.revisionOf(change);
      const hit: WatchFeed[] = [];
      for (const watch of found) {
        const { feed } = watch;
        if (feeds.has(feed) && feed.recordMatch(watch, change, revision)) hit.push(feed);
      }
      found.length = 0;
      for (const feed of hit) isFull = feed.add(records, change) || isFull;
    }
    for (const feed of feeds) feed.position = change;
  }

  /** Makes the history keep the oldest change that any feed has not read yet. */
  #pin(history: History): void {
    let unread = Number.POSITIVE_INFINITY;
    for (const { feed, isReset } of this.#connections.values()) {
      if (!isReset) unread = Math.min(unread, feed.oldestUnread);
    }
    history.unread = unread;
  }

  /**
   * Returns the current history. If a snapshot from the leader has replaced it, resets all feeds
   * first, because their positions are meaningless in the new one.
   */
  #currentHistory(): History {
    const { history } = this.#parts.machine.records;
    if (history === this.#history) return history;
    this.#history = history;
    this.#holds.renew(history);
    for (const connection of this.#connections.values()) {
      if (!connection.isReset) connection.feed.reset(history);
      connection.isReset = true;
    }
    return history;
  }

  /**
   * Finds or creates the connection for a frame. Returns `undefined` if the frame is invalid or
   * belongs to a channel that has been replaced.
   */
  #connectionOf(frame: Frame): Connection | undefined {
    const topic = topicOf(frame);
    if (topic === undefined) return undefined;
    if (topic >= topicsOfClient && frame.source !== this.#parts.gateway) return undefined;
    const key = keyOf(frame.source, topic);
    const known = this.#connections.get(key);
    if (known?.origin.incarnation === frame.sourceIncarnation) {
      if (frame.correlationId === known.origin.requestId) return known;
      if (frame.correlationId < known.origin.requestId) return undefined;
    }
    this.#closeConnection(key);
    const origin = originOf(frame);
    const send = (body: Buffer): boolean => {
      this.#responses.send(origin, 'bulk', clientFrame.watch, body);
      return true;
    };
    const { limits, bounds } = this.#parts;
    const partBytesMax = Math.min(bounds.responsePartBytesMax, limits.entryBytesMax);
    const channel = new OrderedChannel({ send, partBytesMax, topic });
    const feed = new WatchFeed(channel, this.#index, bounds);
    const connection = { origin, feed, isReset: false };
    this.#connections.set(key, connection);
    return connection;
  }

  #closeConnection(key: number): void {
    const connection = this.#connections.get(key);
    if (connection === undefined) return;
    this.#connections.delete(key);
    this.#closedFeeds.push(connection.feed);
  }

  #removeClosedFeeds(): void {
    const [feed] = this.#closedFeeds;
    if (feed === undefined) return;
    let left = this.#parts.bounds.watchRemovalsMax;
    for (const id of feed.watches.keys()) {
      if (left === 0) return;
      feed.close(id);
      left -= 1;
    }
    this.#closedFeeds.shift();
  }
}

function keyOf(actor: ActorId, topic: number): number {
  return topic * 2 ** 16 + actor;
}
