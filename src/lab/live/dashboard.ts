/**
 * Starts the dashboard, a local web page that shows a running cluster and its data and can inject
 * faults. `dashboard` is the public function, and the CLI calls `servePage` directly.
 *
 * This file connects the HTTP server (`PageServer`) to three components:
 *
 * - `Broadcaster` records the cluster and streams the events to each open page.
 * - `Controls` executes the page's commands, and undoes its faults when the last viewer leaves.
 * - `StoreView` responds to the page's queries about keys, locks, queues and caches.
 */

import {
  checkOptions,
  type Filled,
  flag,
  integer,
  invalidValue,
  type Option,
  type OptionTable,
  optionError,
} from '../../base/options/options.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Json } from '../check/json.ts';
import { webPage } from '../check/page/web-page.ts';
import type { PageData } from '../recording/live.ts';
import type { Access } from '../recording/store-view.ts';
import { accessOption } from './access.ts';
import { Broadcaster } from './broadcaster.ts';
import { type ControlOptions, Controls } from './controls.ts';
import type { LiveCluster } from './live-cluster.ts';
import { PageServer } from './server.ts';
import { StoreView } from './store/store-view.ts';

/** Options for `dashboard`. */
export interface DashboardOptions {
  /** The dashboard's TCP port, from 0 to 65,535. 0 picks a free port. Default: 0. */
  readonly port?: number | undefined;
  /**
   * What dashboard users are allowed to do. `read` only shows the cluster and its data. `write`
   * also allows data changes, such as retrying jobs and deleting keys. `control` also allows fault
   * injection and membership changes, so avoid it in production. Default: `control`.
   */
  readonly access?: 'read' | 'write' | 'control';
  /**
   * Whether to start three demo clients when the dashboard is opened. They generate traffic by
   * writing temporary keys to the cluster. Requires `access: 'control'`. Default: false.
   */
  readonly hasClients?: boolean | undefined;
  /**
   * Whether to record cluster events even while no browser has the dashboard open. A browser that
   * connects later can then replay the last five minutes. Default: false.
   */
  readonly isAlwaysRecording?: boolean | undefined;
}

export const portOption: Option<number> = integer({ min: 0, max: 65_535, default: 0 });

export const dashboardOptions: OptionTable<Filled<DashboardOptions>> = {
  port: portOption,
  access: accessOption,
  hasClients: flag(false),
  isAlwaysRecording: flag(false),
};

/** A running dashboard server. It closes automatically when its cluster closes. */
export interface Dashboard extends AsyncDisposable {
  /**
   * The dashboard's URL, to open in a browser on this machine. Keep the URL secret, because it
   * contains an access token. Anyone who has the token can do everything that the dashboard's
   * `access` option allows.
   */
  readonly url: string;
  /**
   * Stops the dashboard server and removes any faults that users injected from the dashboard.
   * Changes that users made to the data or to the cluster's membership are not undone.
   */
  close(): Promise<void>;
}

/**
 * Serves a web page that shows a running cluster and its data.
 *
 * The page shows the leader, logs and messages, as well as keys, locks and queues. It can also
 * inject and heal faults. It adds no load to the cluster while nobody is viewing it.
 *
 * Rejects with `RAFT_INVALID_OPTION` if an option is invalid or the port is in use, and with
 * `RAFT_STOPPED` if the cluster is closed.
 *
 * @example
 * const { url } = await dashboard(cluster);
 * console.log(`See the cluster at ${url}`);
 */
export async function dashboard(
  cluster: Cluster,
  options: DashboardOptions = {},
): Promise<Dashboard> {
  const { port, access, hasClients, isAlwaysRecording } = checkOptions(dashboardOptions, options);
  if (typeof cluster?.onMessage !== 'function') {
    throw invalidValue('cluster', cluster, 'a Cluster from createCluster()');
  }
  if (hasClients && access !== 'control') {
    throw optionError(
      'hasClients',
      `The option 'hasClients' cannot be used while 'access' is '${access}'. ` +
        "Set 'access' to 'control', or omit 'hasClients'.",
    );
  }
  // This call serves only to reject if the cluster is closed.
  await cluster.port();
  return await servePage(cluster, { port, access, hasClients, isAlwaysRecording });
}

export interface PageOptions extends Filled<DashboardOptions> {
  readonly handover?: ControlOptions['handover'];
  readonly isDemonstration?: ControlOptions['isDemonstration'];
  /** Whether the page opens on the data view instead of the node view. Default: false. */
  readonly isStoreFirst?: boolean;
}

/** Like `dashboard`, but with validated options, and the cluster may run in another process. */
export async function servePage(cluster: LiveCluster, options: PageOptions): Promise<Dashboard> {
  const { port, hasClients, isAlwaysRecording, handover, isStoreFirst = false } = options;
  const isAttached = (): boolean => handover?.signal.aborted === true;
  const access: Access = handover && isAttached() ? handover.access : options.access;
  const title = cluster.options.name ?? 'balsa';
  const data: PageData = {
    recording: { title, nodes: cluster.nodes, events: [] },
    isLive: true,
    hasDisks: cluster.options.dataDir !== undefined,
    access,
    isAttached: isAttached(),
    isStoreFirst,
  };
  let closing: Promise<void> | undefined;
  /** Resolves once the actions of earlier viewers are undone. Undefined while there are viewers. */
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
    if (hasClients && closing === undefined) void controls.execute({ order: 'load', isOn: true });
  };
  const server = await PageServer.open({
    port,
    html: webPage('dashboard', { title, data: data as unknown as Json }),
    show: (viewer) => {
      const viewing = broadcaster.show(viewer);
      // Start the demo clients only for the first viewer, so that reloading the page does not
      // restart clients that the user has stopped.
      void unwatched?.then(startClients);
      unwatched = undefined;
      return viewing;
    },
    carryOut: (order) => controls.execute(order),
    respond: (query) => store.query(query),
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
