/** Runs the etcd engine's write plans on the fake cluster that the client tests use. */
import { etcdLimits } from '../../src/etcd/limits.ts';
import { WritePlanner } from '../../src/etcd/plans/planner.ts';

/** Makes `client` plan each write as on etcd, whenever `isPlanned` returns true. */
export function planWrites(client, isPlanned: () => boolean = () => true): void {
  const send = client.write.bind(client);
  const planner = new WritePlanner({
    ...client.common,
    // The client compares all expected values except the shortest.
    limits: { ...etcdLimits, comparedBytesMax: 1 },
    closing: client.closing.signal,
    readPage: (query, call) => client.readPage(query, { ...call, once: undefined }),
    commit: (operations, call) =>
      send({
        method: call.countsDeleted ? 'deleteMany' : 'atomic',
        operations,
        call: { ...call, once: undefined },
      }),
  });
  client.write = (write) => (isPlanned() ? planner.write(write) : send(write));
}
