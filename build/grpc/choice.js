/**
 * A target of `#grpc` (`src/etcd/connection/grpc.ts`). Export conditions cannot tell Rollup from
 * Nitro. So this imports a folder: Rollup follows `module` in its package.json, and Nitro `main`.
 */
export { importByName } from './by-field';
