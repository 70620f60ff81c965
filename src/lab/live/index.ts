/**
 * The public entry of the live page: `import { dashboard } from 'balsa/dashboard'`.
 */
import '../../runtime/disposal.js';

export { type Dashboard, type DashboardOptions, dashboard } from './dashboard.js';
