// Type declarations for Comlink's Node.js adapter, which `control.ts` imports. Comlink ships these
// types under a file name that TypeScript's `nodenext` module resolution does not look for.
declare module 'comlink/dist/esm/node-adapter.mjs' {
  import type { MessagePort } from 'node:worker_threads';
  import type { Endpoint } from 'comlink';

  export default function nodeEndpoint(port: MessagePort): Endpoint;
}
