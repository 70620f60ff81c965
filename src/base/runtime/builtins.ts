/**
 * Lazy accessors for built-in Node.js modules, which are loaded on first use. A static import would
 * load them in every thread at startup, and importing `node:crypto` from an ES module also
 * initializes Web Crypto.
 */

let crypto: typeof import('node:crypto') | undefined;
let zlib: typeof import('node:zlib') | undefined;

export function nodeCrypto(): typeof import('node:crypto') {
  crypto ??= process.getBuiltinModule('node:crypto');
  return crypto;
}

export function nodeNet(): typeof import('node:net') {
  return process.getBuiltinModule('node:net');
}

export function nodePerfHooks(): typeof import('node:perf_hooks') {
  return process.getBuiltinModule('node:perf_hooks');
}

/**
 * Calls `zlib.crc32`. `node:zlib` is loaded on first use, because an in-memory cluster starts
 * without it.
 */
export function crc32(data: string | Uint8Array, previous = 0): number {
  zlib ??= process.getBuiltinModule('node:zlib');
  return zlib.crc32(data, previous);
}

/** Returns random bytes as hexadecimal digits. Avoids `randomBytes`, which tests often mock. */
export function randomHex(byteCount: number): string {
  return nodeCrypto().randomFillSync(Buffer.alloc(byteCount)).toString('hex');
}
