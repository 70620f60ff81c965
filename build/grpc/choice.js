/**
 * A target of `#grpc` (`src/etcd/connection/grpc.ts`). Rollup and Nitro have the same conditions,
 * but only Rollup reads the field `module` in the package.json of a folder.
 */
export { importByName } from './by-field';
