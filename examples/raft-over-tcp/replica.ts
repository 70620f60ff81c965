/** A replicated map of strings: the loop around `ready()`. It knows nothing of sockets. */
import { randomInt } from 'node:crypto';
import {
  type Message,
  type OutboundMessage,
  Raft,
  type Ready,
  type SnapshotPart,
} from 'balsa/raft';
import type { LogFile } from './log-file.ts';

/** `rejected`: it had no effect, so try again. `unknown`: the write may still be committed. */
export type Reply =
  | { readonly outcome: 'ok'; readonly value?: string | null }
  | { readonly outcome: 'rejected'; readonly reason: string; readonly leaderId?: string }
  | { readonly outcome: 'unknown'; readonly reason: string };

export interface ReplicaOptions {
  readonly id: string;
  readonly voters: readonly string[];
  readonly log: LogFile;
  /** It may lose, repeat and reorder messages. */
  readonly send: (message: Message) => void;
  readonly print: (line: string) => void;
}

interface Pending {
  /** The value of `raft.ticks` at which the request times out. */
  readonly deadline: number;
  readonly respond: (reply: Reply) => void;
}

/** Longer than a typical election, and shorter than the timeout in `client.ts`. */
const timeoutTicks = 150;

// Both are small, so that a short run sends a snapshot in several parts.
const snapshotEntries = 100;
const partBytes = 2048;

/** A follower that is at most this far behind the snapshot can still catch up from the log. */
const trailingEntries = 50;

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #log: LogFile;
  readonly #raft: Raft;
  /** Two pending writes can share an index if this node loses its leadership and regains it. */
  readonly #writes = new Set<Pending & { index: number; term: number }>();
  /** By `readId`. The index is Infinity until the leader has confirmed one. */
  readonly #reads = new Map<number, Pending & { key: string; index: number }>();
  #values = new Map<string, string>();
  #lastApplied = 0;
  #parts: Uint8Array[] = [];
  #flush: NodeJS.Immediate | undefined;

  constructor(options: ReplicaOptions) {
    const { id, voters, log } = options;
    const { hardState, snapshot, entries } = log;
    this.#options = options;
    this.#log = log;
    this.#raft = new Raft({
      id,
      configuration: { voters },
      hardState,
      log: { snapshotIndex: snapshot.index, snapshotTerm: snapshot.term, entries },
      incarnation: log.starts,
      heartbeatTicks: 5,
      electionTicksMin: 30,
      electionTicksMax: 60,
      drawElectionTicks: (min, max) => randomInt(min, max + 1),
    });
    // The entries after the snapshot wait until a leader says that they are committed.
    if (snapshot.index > 0) this.#restore();
  }

  tick(): void {
    this.#raft.tick();
    this.#expireRequests();
    this.#flushSoon();
  }

  step(message: Message): void {
    this.#raft.step(message);
    this.#flushSoon();
  }

  /** Only the leader accepts a write. Other nodes reply with its `leaderId`, if they know it. */
  async set(key: string, value: string): Promise<Reply> {
    const result = this.#raft.propose(Buffer.from(JSON.stringify([key, value])));
    if (!result.accepted) {
      const { reason, leaderId } = result;
      return { outcome: 'rejected', reason, ...(leaderId && { leaderId }) };
    }
    this.#flushSoon();
    const { index, term } = result;
    const deadline = this.#raft.ticks + timeoutTicks;
    return new Promise((respond) => this.#writes.add({ index, term, deadline, respond }));
  }

  /** A read is linearizable at any node. */
  async get(key: string): Promise<Reply> {
    const result = this.#raft.readIndex();
    if (!result.accepted) return { outcome: 'rejected', reason: result.reason };
    this.#flushSoon();
    const deadline = this.#raft.ticks + timeoutTicks;
    return new Promise((respond) => {
      this.#reads.set(result.readId, { key, index: Infinity, deadline, respond });
    });
  }

  /** All that arrives in one turn of the event loop shares one batch, and so one fsync. */
  #flushSoon(): void {
    this.#flush ??= setImmediate(() => {
      this.#flush = undefined;
      while (this.#raft.hasReady()) this.#handle(this.#raft.ready());
    });
  }

  #handle(ready: Ready): void {
    const log = this.#log;
    if (ready.leadership !== undefined && this.#raft.role === 'leader') {
      this.#options.print(`is the leader of term ${this.#raft.currentTerm}`);
    }

    // 1. Store.
    log.append(ready.hardState, ready.entries);
    for (const part of ready.snapshotParts) this.#receivePart(part);

    // 2. Send what promises nothing. The followers then write while the leader does.
    for (const message of ready.messages) this.#send(message);

    // 3. Wait for the disk. Only then may votes and acknowledgements leave.
    log.sync();
    for (const message of ready.messagesAfterDurable) this.#send(message);
    const last = log.entries.at(-1) ?? log.snapshot;
    this.#raft.durable(last.index, last.term, ready.batch);

    // 4. Apply what is committed, and answer its writers.
    while (this.#lastApplied < ready.commitIndex) this.#applyNext();
    this.#raft.applied(this.#lastApplied);

    // 5. Answer the reads.
    this.#respondToReads(ready);

    // A snapshot that is on its way to a follower must stay until it has arrived.
    const isDue = this.#lastApplied - log.snapshot.index >= snapshotEntries;
    if (isDue && this.#raft.transfer === undefined) this.#takeSnapshot();
  }

  /** The core holds no bytes, so two kinds of message get theirs here. */
  #send(message: OutboundMessage): void {
    const { send } = this.#options;
    const { snapshot } = this.#log;
    if (message.kind === 'append-entries') {
      send({ ...message, entries: message.entries.map(({ index }) => this.#log.entryAt(index)) });
    } else if (message.kind !== 'install-snapshot') {
      send(message);
    } else if (message.snapshotIndex === snapshot.index) {
      const end = message.offset + partBytes;
      const bytes = snapshot.bytes.subarray(message.offset, end);
      send({ ...message, bytes, isLast: end >= snapshot.bytes.length });
    } else {
      this.#raft.snapshotGone(message.to);
    }
  }

  #applyNext(): void {
    const { index, term, kind, payload } = this.#log.entryAt(this.#lastApplied + 1);
    if (kind === 'command') {
      const [key, value] = JSON.parse(Buffer.from(payload).toString());
      this.#values.set(key, value);
    }
    this.#lastApplied = index;
    for (const write of this.#writes) {
      if (write.index !== index) continue;
      // §5.3: an index and a term identify an entry, whichever leader commits it.
      if (write.term === term) write.respond({ outcome: 'ok' });
      else write.respond({ outcome: 'rejected', reason: 'entry-replaced' });
      this.#writes.delete(write);
    }
  }

  #respondToReads({ reads, readsAborted }: Ready): void {
    for (const { readId, index } of reads) {
      const read = this.#reads.get(readId);
      if (read !== undefined) read.index = index;
    }
    for (const readId of readsAborted) {
      this.#reads.get(readId)?.respond({ outcome: 'rejected', reason: 'read-aborted' });
      this.#reads.delete(readId);
    }
    for (const [readId, { key, index, respond }] of this.#reads) {
      if (index > this.#lastApplied) continue;
      respond({ outcome: 'ok', value: this.#values.get(key) ?? null });
      this.#reads.delete(readId);
    }
  }

  /** A request's index may never be applied here, for example if this node is cut off. */
  #expireRequests(): void {
    for (const write of this.#writes) {
      if (write.deadline > this.#raft.ticks) continue;
      write.respond({ outcome: 'unknown', reason: 'timeout' });
      this.#writes.delete(write);
    }
    for (const [readId, read] of this.#reads) {
      if (read.deadline > this.#raft.ticks) continue;
      read.respond({ outcome: 'rejected', reason: 'timeout' });
      this.#reads.delete(readId);
    }
  }

  #takeSnapshot(): void {
    const { index, term } = this.#log.entryAt(this.#lastApplied);
    const bytes = Buffer.from(JSON.stringify([...this.#values]));
    // The file also keeps the entry at baseIndex: after a restart, the core needs its term in
    // order to send the next entry.
    const baseIndex = index - trailingEntries;
    this.#log.saveSnapshot({ index, term, bytes }, baseIndex);
    this.#raft.snapshotTaken(index, term);
    this.#raft.compact(baseIndex);
  }

  /** The core hands out the parts in order. An offset of 0 begins another snapshot. */
  #receivePart(part: SnapshotPart): void {
    const { snapshotIndex: index, snapshotTerm: term } = part;
    if (part.offset === 0) this.#parts = [];
    this.#parts.push(part.bytes);
    if (!part.isLast) return;
    this.#log.saveSnapshot({ index, term, bytes: Buffer.concat(this.#parts.splice(0)) });
    this.#restore();
    this.#raft.installed(index, term, part.membership);
    // A snapshot does not record which writes produced it.
    for (const write of this.#writes) {
      if (write.index > index) continue;
      write.respond({ outcome: 'unknown', reason: 'snapshot-installed' });
      this.#writes.delete(write);
    }
    this.#options.print(`installed a snapshot from ${part.from}, up to entry ${index}`);
  }

  #restore(): void {
    const { index, bytes } = this.#log.snapshot;
    this.#values = new Map(JSON.parse(Buffer.from(bytes).toString()));
    this.#lastApplied = index;
  }
}
