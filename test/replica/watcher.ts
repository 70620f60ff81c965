/**
 * Provides `Watcher`, a test client for one node's watches, which runs without threads or the rest
 * of a replica.
 */
import type { Frame } from '../../src/actor/mailbox/mailbox.ts';
import { codecs } from '../../src/api/codec.ts';
import type { StoreEntry } from '../../src/api/store.ts';
import { entryAt } from '../../src/client/batches/responses.ts';
import { clientFrame } from '../../src/protocol/frames.ts';
import { OrderedChannel } from '../../src/protocol/ordered-channel.ts';
import {
  encodeRequest,
  type ReportHead,
  readRecords,
  readReportHead,
  type WatchRequest,
} from '../../src/protocol/watch-message.ts';
import { nodeBounds } from '../../src/replica/bounds.ts';
import { Watches } from '../../src/replica/watches/watches.ts';
import type { StateMachine } from '../../src/state-machine/state-machine.ts';

export interface Received {
  readonly changes: StoreEntry[];
  /** The newest revision that the watch has missed. */
  missed: number | undefined;
}

const entryBytesMax = 2 ** 20;

export class Watcher {
  readonly watches: Watches;
  /** What each watch has received, by watch id. */
  readonly heard: Map<number, Received> = new Map();
  readonly reports: (ReportHead & { readonly byteLength: number })[] = [];
  readonly #channel: OrderedChannel;
  readonly #inbox: Buffer[] = [];

  constructor(machine: StateMachine) {
    this.watches = new Watches(
      { machine, limits: { entryBytesMax }, bounds: nodeBounds },
      { send: (_origin, _lane, _kind, body) => void this.#inbox.push(Buffer.from(body)) },
    );
    const send = (bytes: Buffer): boolean => {
      this.watches.receive(frameOf(clientFrame.watch, bytes));
      return true;
    };
    this.#channel = new OrderedChannel({ send, partBytesMax: entryBytesMax, topic: 0 });
  }

  ask(request: Partial<WatchRequest>): void {
    const nothing = { isServing: true, wantsReport: false, covered: 0, closed: [], opened: [] };
    this.#channel.post(encodeRequest({ ...nothing, ...request }), { wantsResponse: true });
    this.#channel.flush();
  }

  /** Runs the node's loop and acknowledges its reports, until it sends no more. */
  settle(): void {
    while (this.watches.serve(false) || this.#inbox.length > 0) {
      for (const bytes of this.#inbox.splice(0)) {
        const report = this.#channel.receive({ bytes, start: 0, end: bytes.length });
        if (report !== undefined) this.#read(report);
      }
      this.#channel.flush();
    }
  }

  heardBy(id: number): Received {
    const received = this.heard.get(id) ?? { changes: [], missed: undefined };
    this.heard.set(id, received);
    return received;
  }

  #read(report: Buffer): void {
    this.reports.push({ ...readReportHead(report), byteLength: report.length });
    readRecords(report, {
      changed: (id, entry) => void this.heardBy(id).changes.push(entryAt(entry, codecs.balsa)),
      missed: (id, revision) => {
        this.heardBy(id).missed = revision;
      },
    });
  }
}

/** Builds a frame from the client, which is actor 9. */
export function frameOf(kind: number, bytes: Buffer): Frame {
  const way = { source: 9, sourceIncarnation: 1, destination: 1, lane: 'bulk' } as const;
  return { ...way, kind, correlationId: 1, bytes, start: 0, end: bytes.length };
}

/** Returns the changes that a new watch on a key range receives. */
export function changesAfter(
  machine: StateMachine,
  since: number,
  { key, end }: { readonly key: string; readonly end?: string | undefined } = { key: '' },
): Received {
  const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');
  const watcher = new Watcher(machine);
  const span = { start: bytesOf(key), end: end === undefined ? undefined : bytesOf(end) };
  watcher.ask({ opened: [{ id: 1, since, ...span }] });
  watcher.settle();
  watcher.watches.forget(9);
  return watcher.heardBy(1);
}
