/**
 * The versions of Rollup's node-resolve that crash at an alias of a missing package also ignore
 * `exports` in the target of an alias. So they get `by-name.js`, and later ones `by-alias.js`.
 * That is the only use of the entry `./lib/src/grpc/by-name.js` in package.json.
 */
export { importByName } from '#grpc-by-version';
