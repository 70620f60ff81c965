/** The live page of a cluster: its recording, and its data, and controls for faults. */

import {
  checkOptions,
  flag,
  invalidOption,
  invalidValue,
  type Option,
  type OptionTable,
  whole,
} from '../../base/options/options.js';
import type { Cluster } from '../../cluster/cluster.js';
import type { Json } from '../check/json.js';
import { webPage } from '../check/page/web-page.js';
import type { PageData } from '../recording/live.js';
import type { Access } from '../recording/store-view.js';
import { accessOption } from './access.js';
import { Broadcaster } from './broadcaster.js';
import { type ControlOptions, Controls } from './controls.js';
import type { LiveCluster } from './live-cluster.js';
import { PageServer } from './server.js';
import { StoreView } from './store/store-view.js';

/** Where the page is served, and when it records. */
export interface DashboardOptions {
  /** The port of the page; 0 is any free one. 0 to 65,535, default 0. */
  readonly port?: number;
  /**
   * What the page may do: only look, also change data, or also inject faults. Give `write` in
   * production: the page then retries jobs and deletes keys, but cannot stop a node. Default:
   * `control`.
   */
  readonly access?: 'read' | 'write' | 'control';
  /**
   * Starts three clients when the page opens, so that there is something to see. They write keys of
   * their own to this cluster, and delete them later. Default: false; a button starts them.
   */
  readonly hasClients?: boolean;
  /**
   * Records also while no page is open. So a page that opens later shows what has happened.
   * Default: false.
   */
  readonly isAlwaysRecording?: boolean;
  /** @deprecated Use `isAlwaysRecording`, which means the same. */
  readonly isAlwaysFilming?: boolean;
}

export const portOption: Option<number> = whole({ min: 0, max: 65_535, default: 0 });

export const dashboardOptions: OptionTable<Required<DashboardOptions>> = {
  port: portOption,
  access: accessOption,
  hasClients: flag(false),
  isAlwaysRecording: flag(false),
  isAlwaysFilming: flag(false),
};

/** A live page that is served. It ends with its cluster. */
export interface Dashboard extends AsyncDisposable {
  /** The address for a browser on this machine. Keep it secret: it grants what `access` allows. */
  readonly url: string;
  /** Stops the server, and heals the faults of the page. Nodes that it has added or removed stay so. */
  close(): Promise<void>;
}

/**
 * Serves a page that shows a running cluster: its leader, logs and messages, and its keys, locks and
 * queues. The page can also inject and heal faults. It costs the cluster nothing while nobody looks
 * at it.
 *
 * Rejects with `RAFT_INVALID_OPTION`, also for a port that is in use, and with `RAFT_STOPPED` for a
 * closed cluster.
 *
 * @example
 * const { url } = await dashboard(cluster);
 * console.log(`See the cluster at ${url}`);
 */
export async function dashboard(
  cluster: Cluster,
  options: DashboardOptions = {},
): Promise<Dashboard> {
  const checked = checkOptions(dashboardOptions, options);
  const { port, access, hasClients } = checked;
  const isAlwaysRecording = checked.isAlwaysRecording || checked.isAlwaysFilming;
  if (typeof cluster?.onMessage !== 'function') {
    throw invalidValue('cluster', cluster, 'what createCluster resolves to');
  }
  if (hasClients && access !== 'control') {
    throw invalidOption('hasClients', `is given beside the access ${access}`, 'the access control');
  }
  // Rejects if the cluster is closed.
  await cluster.port();
  return await servePage(cluster, { port, access, hasClients, isAlwaysRecording });
}

export interface PageOptions extends Required<Omit<DashboardOptions, 'isAlwaysFilming'>> {
  readonly handover?: ControlOptions['handover'];
  readonly isDemonstration?: ControlOptions['isDemonstration'];
  /** The page opens on the data, and not on the nodes. Default: false. */
  readonly isStoreFirst?: boolean;
}

/** The same for a cluster in any process. */
export async function servePage(cluster: LiveCluster, options: PageOptions): Promise<Dashboard> {
  const { port, hasClients, isAlwaysRecording, handover, isStoreFirst = false } = options;
  const isAttached = (): boolean => handover?.signal.aborted === true;
  const access: Access = handover && isAttached() ? handover.access : options.access;
  const title = cluster.options.name ?? 'A live cluster';
  const data: PageData = {
    recording: { title, nodes: cluster.nodes, events: [] },
    isLive: true,
    hasDisks: cluster.options.dataDir !== undefined,
    access,
    isAttached: isAttached(),
    isStoreFirst,
  };
  let closing: Promise<void> | undefined;
  /** Resolves when all that earlier viewers did is undone. Absent while the page has viewers. */
  let unwatched: Promise<void> | undefined = Promise.resolve();
  const broadcaster = new Broadcaster(cluster, {
    isAlwaysRecording,
    onEmpty: () => {
      unwatched = controls.undo();
    },
  });
  const controls = new Controls(cluster, broadcaster, { ...options, access });
  const store = new StoreView(cluster, () => {
    return { access: controls.access(), isAttached: isAttached() };
  });
  const startClients = (): void => {
    if (hasClients && closing === undefined) void controls.carryOut({ order: 'load', isOn: true });
  };
  const server = await PageServer.open({
    port,
    html: webPage('dashboard', { title, data: data as unknown as Json }),
    show: (viewer) => {
      const viewing = broadcaster.show(viewer);
      // Only for the first viewer: a reload must not start clients that somebody has stopped.
      void unwatched?.then(startClients);
      unwatched = undefined;
      return viewing;
    },
    carryOut: (order) => controls.carryOut(order),
    answer: (question) => store.answer(question),
  });
  if (isAlwaysRecording) broadcaster.start();
  const end = async (): Promise<void> => {
    listener[Symbol.dispose]();
    await server[Symbol.asyncDispose]();
    broadcaster[Symbol.dispose]();
    await controls[Symbol.asyncDispose]();
  };
  const close = (): Promise<void> => {
    closing ??= end();
    return closing;
  };
  const listener = cluster.onAny(({ kind }) => {
    if (kind === 'closed') void close();
  });
  return { url: server.url, close, [Symbol.asyncDispose]: close };
}
