/**
 * The HTTP protocol between the web dashboard of a live cluster and its server.
 *
 *     GET  /?token=T        the page; its element `data` holds a `PageData`
 *     GET  /events?token=T  server-sent events; each message is a JSON array of recorded events,
 *                           and the first has all events that the server has retained
 *     POST /order?token=T   an `Order` as JSON; the response is an `OrderResult`
 *     POST /store?token=T   `part` plus a query from `store-view.ts`; returns a `QueryResponse`
 *
 * An "order" is a user's command to the cluster, such as injecting a fault or deleting a key.
 */
import type { Recording } from './recording.ts';
import type { Access, JobState } from './store-view.ts';

/** The JSON embedded in the page's `data` element. */
export interface PageData {
  /** A complete recording, or the beginning of a live one. */
  readonly recording: Recording;
  /** Whether the page is connected to a running cluster that accepts commands. */
  readonly isLive: boolean;
  /** Whether the nodes of a live cluster use disks, so that disk faults apply. Default: false. */
  readonly hasDisks?: boolean;
  /** Which commands the server accepts. Default: `control`. */
  readonly access?: Access;
  /**
   * Whether another process runs the cluster, in which case the page asks for confirmation before
   * injecting a fault.
   */
  readonly isAttached?: boolean;
  /** Whether the page opens on the store's data rather than on the nodes. Default: false. */
  readonly isStoreFirst?: boolean;
}

/**
 * A command that changes the store's data. `state`, `revision` and `token` are the values that the
 * user saw, and the command has no effect if they have changed since.
 */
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
  /** `text` is the edited `Draft`. Without `ttlMs` or `isPermanent`, the key keeps its deadline. */
  | {
      readonly order: 'edit-key';
      readonly key: string;
      readonly revision: number;
      readonly text: string;
      readonly ttlMs?: number | undefined;
      readonly isPermanent?: boolean;
    }
  | { readonly order: 'delete-key'; readonly key: string; readonly revision?: number | undefined }
  | { readonly order: 'break-lock'; readonly name: string; readonly token: number };

/** A command that a user can send to a live cluster. */
export type Order =
  | StoreOrder
  | {
      readonly order: 'pause' | 'resume' | 'crash' | 'restart' | 'isolate' | 'lead';
      readonly node: string;
    }
  /**
   * Membership changes are permanent: `heal` does not undo them. A new node gets the next free
   * name.
   */
  | { readonly order: 'add'; readonly isLearner?: boolean }
  | { readonly order: 'promote' | 'replace' | 'remove'; readonly node: string }
  /** Affects both directions of the link. `slow` and `lossy` leave it usable. */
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
  /**
   * Heals the fault whose id (`FaultEvent.fault`) is given. Without an id, heals all faults and
   * gets every node running again.
   */
  | { readonly order: 'heal'; readonly fault?: string }
  | { readonly order: 'pace'; readonly hopMs: number }
  /**
   * Runs a console line such as `set x 1`. Without `node`, any available node serves it. Changes
   * seen by a watch arrive as call events.
   */
  | { readonly order: 'call'; readonly node?: string; readonly line: string }
  /**
   * Starts or stops the demo clients, which read and write continuously so that there is something
   * to display and check.
   */
  | { readonly order: 'load'; readonly isOn: boolean }
  /** Checks the last minute of calls for linearizability. The verdict arrives as an event. */
  | { readonly order: 'check' };

export interface OrderResult {
  readonly isDone: boolean;
  /** The text to show the user: a call's result, or why the command was rejected. */
  readonly text: string;
}
