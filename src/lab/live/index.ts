/**
 * The public entry of the dashboard: `import { dashboard } from 'balsa/dashboard'`.
 *
 * The dashboard is a local web page that shows a running cluster and its data, and can inject
 * faults. This module is its server, and the browser code is in `web/dashboard/`. `dashboard.ts`
 * assembles three data flows behind an HTTP server (`server.ts`):
 *
 * - Events: `recorder.ts` polls the cluster, and `broadcaster.ts` streams the changes to each page.
 * - Commands: `controls.ts` executes fault injection, membership changes and data changes.
 * - Queries: `store/` reads keys, locks, queues and caches on request.
 *
 * All three use the `LiveCluster` interface, so the cluster can run in this process or in another
 * one (`attached-cluster.ts`).
 */

export { type Dashboard, type DashboardOptions, dashboard } from './dashboard.ts';
