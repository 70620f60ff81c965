/**
 * Helpers for tests that use `FakeCluster`: setup, scripted reactions to writes, and a request log.
 */
import {
  FakeCluster,
  type FakeClusterOptions,
  type Reaction,
  type Request,
  serialsOf,
} from './fake-cluster.ts';

/**
 * Applies these reactions to the first requests, in order. Later requests, and all session
 * registrations, get a normal response.
 */
export function reactions(cluster: FakeCluster, ...first: readonly Reaction[]): void {
  const left = [...first];
  cluster.reaction = (request) =>
    isRegistration(request) ? 'respond' : (left.shift() ?? 'respond');
}

export function isRegistration(request: Request): boolean {
  return request.kind === 'write' && serialsOf(request).clientId === 0;
}

/** Writes that arrived, as `node firstSerial+count`. */
export function writes(cluster: FakeCluster): string[] {
  return cluster.requests
    .filter((request) => request.kind === 'write' && !isRegistration(request))
    .map((request) => {
      const { firstSerial, count } = serialsOf(request);
      return `${request.node} ${firstSerial}+${count}`;
    });
}

/** Returns a fake cluster in which n1 is the leader and the client's session is open. */
export async function ready(options?: FakeClusterOptions): Promise<FakeCluster> {
  const cluster = new FakeCluster(options);
  cluster.node('n1').hint('n1', 1);
  await cluster.settle();
  void cluster.client.set('first', options?.client?.codec === 'bytes' ? new Uint8Array(1) : 0);
  await cluster.settle();
  cluster.requests.length = 0;
  return cluster;
}

/** What another client sends to open a session. */
export function registration(): Buffer {
  const body = Buffer.alloc(48);
  body.writeUInt32LE(48, 0);
  body.writeUInt32LE(1, 4);
  body[40] = 4;
  return body;
}
