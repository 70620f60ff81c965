/**
 * The entries of the package. The build, the reference and knip read this list, and
 * `npm run entries` writes it into package.json and tsconfig.json.
 */

/**
 * @typedef {object} Entry
 * @property {string} name Of its files in lib/src/.
 * @property {string} specifier What a program imports.
 * @property {string} module Below src/, without an extension.
 * @property {'cluster' | 'alone' | 'feature'} kind It contains a cluster, is of use without one, or
 *   uses a store and contains none of its code.
 */

/** @type {readonly Entry[]} */
export const entries = [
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
].map(([name, module, kind]) => {
  if (!['cluster', 'alone', 'feature'].includes(kind)) {
    throw new RangeError(`${name} has the kind '${kind}'; expected cluster, alone or feature`);
  }
  return { name, module, kind, specifier: name === 'index' ? 'balsa' : `balsa/${name}` };
});
