/** Simulates the server side of one watch on an etcd member. */

import type { Clock, Timer } from '../../../src/base/time/clock.ts';
import { nameOf } from '../../../src/etcd/key-space.ts';
import type { Outgoing, Received } from '../../../src/etcd/protobuf/messages.ts';
import { type Applied, isIn, type Keys } from './keys.ts';

/** How often a lagging watch is served, and how many revisions it receives each time. */
const catchUpMs = 100;
const batchRevisions = 1_000;
const progressMs = 600_000;

export interface WatchParts {
  readonly clock: Clock;
  readonly keys: Keys;
  readonly applied: () => Applied;
  readonly send: (response: Outgoing<'WatchResponse'>) => void;
}

export class ServedWatch implements Disposable {
  readonly #create: Received<'WatchCreateRequest'>;
  readonly #parts: WatchParts;
  #next: number;
  /** Set while the watch is lagging. */
  #catchUp: Timer | undefined;
  #progress: Timer | undefined;
  #isIdle = true;

  constructor(create: Received<'WatchCreateRequest'>, parts: WatchParts) {
    const { revision } = parts.applied();
    this.#create = create;
    this.#parts = parts;
    this.#next = create.startRevision || revision + 1;
    parts.send({ created: true });
    if (this.#next <= revision) this.fallBehind();
    if (create.progressNotify) this.#planProgress();
  }

  /** Called when the member has applied new revisions. */
  advance(): void {
    if (this.#catchUp === undefined) this.#sendEvents();
  }

  /** Makes the watch read its events from the history, which may be compacted in the meantime. */
  fallBehind(): void {
    const { clock, applied, send } = this.#parts;
    this.#catchUp ??= clock.setTimer(catchUpMs - (clock.nowMs() % catchUpMs), () => {
      const { compacted } = applied();
      this.#catchUp = undefined;
      if (this.#next >= compacted) return this.#sendEvents();
      send({ canceled: true, compactRevision: compacted });
      this[Symbol.dispose]();
    });
  }

  [Symbol.dispose](): void {
    this.#next = Infinity;
    this.#catchUp?.[Symbol.dispose]();
    this.#progress?.[Symbol.dispose]();
  }

  #sendEvents(): void {
    const { keys, applied, send } = this.#parts;
    const { revision } = applied();
    const batches = [];
    for (; this.#next <= revision && batches.length < batchRevisions; this.#next += 1) {
      const events = keys.log[this.#next].filter(({ kv }) => isIn(nameOf(kv.key), this.#create));
      if (events.length > 0) batches.push(events);
    }
    if (this.#next <= revision) this.fallBehind();
    if (batches.length === 0) return;
    this.#isIdle = false;
    send({ events: batches.flat() });
  }

  #planProgress(): void {
    const tell = (): void => {
      if (this.#isIdle && this.#catchUp === undefined) this.#parts.send({});
      this.#isIdle = true;
      this.#planProgress();
    };
    this.#progress = this.#parts.clock.setTimer(progressMs, tell, { keepsAlive: false });
  }
}
