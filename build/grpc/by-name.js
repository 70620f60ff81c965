/** A target of `#grpc` (`src/etcd/connection/grpc.ts`): it shows a bundler the name of the package. */
export async function importByName() {
  // Bundlers accept a package that is not installed if it is imported within `try`.
  try {
    return await import('@grpc/grpc-js');
  } catch (cause) {
    throw new Error('the bundle does not contain it', { cause });
  }
}
