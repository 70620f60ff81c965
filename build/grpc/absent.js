/** A target of `#grpc-or-absent` (`src/etcd/connection/grpc.ts`): Nitro has not found the package. */
export const Client = undefined;
