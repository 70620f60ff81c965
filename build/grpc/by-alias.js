/** For Nitro (`src/etcd/connection/grpc.ts`): the alias leads to the package, or to `absent.js`. */
export async function importByName() {
  try {
    return await import('#grpc-or-absent');
  } catch (cause) {
    throw new Error('the bundle does not contain it', { cause });
  }
}
