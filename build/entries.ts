/**
 * The entries of the package. The build, the reference and knip read this list, and
 * `npm run entries` writes it into package.json and tsconfig.json.
 */

export interface Entry {
  /** The name of its files in lib/src/. */
  readonly name: string;
  /** What a program imports. */
  readonly specifier: string;
  /** Its path below src/, without an extension. */
  readonly module: string;
  /** It contains a cluster, is of use without one, or uses a store and contains none of its code. */
  readonly kind: 'cluster' | 'alone' | 'feature';
}

const rows: readonly [name: string, module: string, kind: Entry['kind']][] = [
  ['index', 'index', 'cluster'],
  ['actor', 'actor/index', 'alone'],
  ['cache', 'features/cache/index', 'feature'],
  ['chaos', 'lab/index', 'alone'],
  ['dashboard', 'lab/live/index', 'cluster'],
  ['express-rate-limit', 'features/adapters/express-rate-limit', 'feature'],
  ['express-session', 'features/adapters/express-session', 'feature'],
  ['fastify-session', 'features/adapters/fastify-session', 'feature'],
  ['keyv', 'features/adapters/keyv', 'feature'],
  ['level', 'features/adapters/level/index', 'feature'],
  ['queue', 'features/queue/index', 'feature'],
  ['raft', 'raft/index', 'alone'],
  ['socket.io', 'features/adapters/socket-io/index', 'feature'],
  ['test', 'lab/test/index', 'cluster'],
  ['unstorage', 'features/adapters/unstorage/index', 'feature'],
];

export const entries: readonly Entry[] = rows.map(([name, module, kind]) => {
  return { name, module, kind, specifier: name === 'index' ? 'balsa' : `balsa/${name}` };
});
