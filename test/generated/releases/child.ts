/**
 * One process of a shared store, with the release of a checkout: node child.js CHECKOUT OPTIONS.
 * It answers on stdout, whose writes end before it goes on. So a kill hides nothing that it has done.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { serialize } from 'node:v8';
import { clientOf, perform } from '../agent.js';
import { methods } from '../methods.js';

const [checkout, options] = process.argv.slice(2);
const tell = (message: object) => console.log(serialize(message).toString('base64'));

async function open() {
  const [main, queue] = ['index.js', 'queue.js'].map((file) => join(checkout, 'lib/src', file));
  const { openStore } = await import(pathToFileURL(main).href);
  const queues = existsSync(queue) ? await import(pathToFileURL(queue).href) : {};
  return clientOf(await openStore(JSON.parse(options)), queues, (event) => tell({ event }));
}

const opened = open();
const all = { ...methods, isHost: ({ store }) => store.isHost };
process.on('message', async ({ id, call }) =>
  tell({ id, outcome: await perform(await opened, all, call) }),
);
process.on('disconnect', () => process.exit());
