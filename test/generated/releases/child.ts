/**
 * A child process that opens a shared store with a given checkout's release: `node child.js
 * CHECKOUT OPTIONS`. It responds with synchronous writes to stdout, so a kill can't hide anything
 * that it has done.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { serialize } from 'node:v8';
import { clientOf, perform } from '../agent.ts';
import { urlsOf } from '../machine/methods.ts';
import { methods } from '../methods.ts';

const [checkout, options] = process.argv.slice(2);
const tell = (message: object) => console.log(serialize(message).toString('base64'));

async function load(file: string) {
  const path = join(checkout, 'lib/src', file);
  return existsSync(path) ? await import(pathToFileURL(path).href) : {};
}

/**
 * Stands in for `outside` in the releases that find a call's transaction through its async stack
 * trace. The trace ends at a promise with two consumers.
 */
function untraced(call: () => unknown): Promise<unknown> {
  const result = Promise.resolve().then(call);
  result.catch(() => undefined);
  result.catch(() => undefined);
  return result;
}

async function open() {
  const { openStore, outside = untraced } = await load('index.js');
  const features = { outside, queues: await load('queue.js'), caches: await load('cache.js') };
  const given = JSON.parse(options, (name, value) => (name === 'machines' ? urlsOf(value) : value));
  return clientOf(await openStore(given), features, (event) => tell({ event }));
}

const opened = open();
const all = { ...methods, isHost: ({ store }) => store.isHost };
process.on('message', async ({ id, call }) =>
  tell({ id, outcome: await perform(await opened, all, call) }),
);
process.on('disconnect', () => process.exit());
