/** The store that all processes share. It is opened on first use, and so not by `next build`. */
import { openStore } from 'balsa';

let opening;

export function getStore() {
  opening ??= open().catch((error) => {
    opening = undefined;
    throw error;
  });
  return opening;
}

async function open() {
  const dataDir = process.env.DATA_DIR;
  if (!dataDir)
    throw new Error('Set the DATA_DIR environment variable to a directory outside the project.');
  return await openStore(dataDir, { shared: true, retry: true });
}
