/**
 * Modules of Node.js that are loaded on first use. A static import would load them in every thread
 * at startup, and importing `node:crypto` from an ES module also initializes Web Crypto.
 */

let crypto: typeof import('node:crypto') | undefined;

export function nodeCrypto(): typeof import('node:crypto') {
  crypto ??= process.getBuiltinModule('node:crypto');
  return crypto;
}

export function nodeNet(): typeof import('node:net') {
  return process.getBuiltinModule('node:net');
}

/** Returns random bytes as hexadecimal digits. Avoids `randomBytes`, which tests often mock. */
export function randomHex(byteCount: number): string {
  return nodeCrypto().randomFillSync(Buffer.alloc(byteCount)).toString('hex');
}
