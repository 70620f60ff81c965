/**
 * How the page of a live cluster and its server talk.
 *
 *     GET  /?token=T        the page; its element `data` holds a `PageData`
 *     GET  /events?token=T  server-sent events: each message is a JSON array of recorded events, at
 *                           first all that the server remembers
 *     GET  /film?token=T    the same; deprecated
 *     POST /order?token=T   an `Order` as JSON; the response is an `OrderResult`
 *     POST /store?token=T   `part` and a question of `store-view.ts`; the response is a `Reply`
 */
import type { Recording } from './recording.js';
import type { Access, JobState } from './store-view.js';

/** What the page finds in its element `data`. */
export interface PageData {
  /** Complete, or the beginning of a live one. */
  readonly recording: Recording;
  /** Whether the page is connected to a cluster that can be given orders. */
  readonly isLive: boolean;
  /** Whether the nodes of a live cluster have disks that could fail. Default: false. */
  readonly hasDisks?: boolean;
  /** Which orders the server carries out. Default: `control`. */
  readonly access?: Access;
  /** Whether another process runs the cluster, so that the page asks before a fault. */
  readonly isAttached?: boolean;
  /** Whether the page opens on the data, and not on the nodes. Default: false. */
  readonly isStoreFirst?: boolean;
}

/** `state` and `token` are what the person has seen. If that has changed, nothing is done. */
export type StoreOrder =
  | { readonly order: 'retry-job' | 'cancel-job'; readonly queue: string; readonly id: string }
  | { readonly order: 'retry-failed' | 'pause-queue' | 'resume-queue'; readonly queue: string }
  | { readonly order: 'clear-cache'; readonly name: string }
  | {
      readonly order: 'remove-job';
      readonly queue: string;
      readonly id: string;
      readonly state: JobState;
    }
  | { readonly order: 'delete-key'; readonly key: string; readonly revision?: number | undefined }
  | { readonly order: 'break-lock'; readonly name: string; readonly token: number };

/** What a person can ask of a live cluster. */
export type Order =
  | StoreOrder
  | {
      readonly order: 'pause' | 'resume' | 'crash' | 'restart' | 'isolate' | 'lead';
      readonly node: string;
    }
  /** Changes of the members are never taken back. A new node gets the next free name. */
  | { readonly order: 'add'; readonly isLearner?: boolean }
  | { readonly order: 'promote' | 'replace' | 'remove'; readonly node: string }
  /** Both directions. `slow` and `lossy` leave the link usable. */
  | {
      readonly order: 'link';
      readonly between: readonly [string, string];
      readonly fault: 'cut' | 'slow' | 'lossy';
    }
  | {
      readonly order: 'disk';
      readonly node: string;
      readonly fault: 'full' | 'failing' | 'slow' | 'sound';
    }
  /** Ends one fault, as `FaultEvent.fault` names it. Without a name: all, and every node runs. */
  | { readonly order: 'heal'; readonly fault?: string }
  | { readonly order: 'pace'; readonly hopMs: number }
  /**
   * A line of the console: `set x 1`. Without a node, any node that can answers it. Changes that a
   * watch sees come as calls.
   */
  | { readonly order: 'call'; readonly node?: string; readonly line: string }
  /** Clients that read and write all the time, so that there is something to see and to check. */
  | { readonly order: 'load'; readonly isOn: boolean }
  /** Checks the last minute. The verdict comes as an event. */
  | { readonly order: 'check' };

export interface OrderResult {
  readonly isDone: boolean;
  /** What to tell the person: the answer of a call, or why the order was refused. */
  readonly text: string;
}
