/**
 * The public entry of the live page: `import { dashboard } from 'balsa/dashboard'`.
 */
import '../../base/runtime/disposal.js';

export { type Dashboard, type DashboardOptions, dashboard } from './dashboard.js';
