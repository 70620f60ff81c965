/** A target of `#grpc` (`src/etcd/connection/grpc.ts`): Nitro has not found the package. */
export function importByName() {
  throw new Error('the bundle does not contain it');
}
