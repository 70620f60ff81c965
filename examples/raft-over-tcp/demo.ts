/**
 * Starts three nodes, kills the leader and then all three, and reads back every write.
 *
 *     node examples/raft-over-tcp/demo.js
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { call, type Request } from './client.ts';
import { type NodeProcess, threeNodes } from './processes.ts';

const directory = mkdtempSync(join(tmpdir(), 'raft-over-tcp-'));
const nodes = await threeNodes(directory, (line) => console.log(`  ${line}`));
const keys = Array.from({ length: 250 }, (_, at) => `key-${at}`);

/** Tries these nodes until one succeeds. Each key gets only one value, so a repeat is harmless. */
async function callAny(candidates: readonly NodeProcess[], request: Request) {
  for (const endMs = performance.now() + 30_000; performance.now() < endMs; await setTimeout(50)) {
    for (const node of candidates) {
      const reply = await call(node.port, request);
      if (reply.outcome === 'ok') return { node, value: reply.value };
    }
  }
  throw new Error('No node responded within 30 seconds.');
}

try {
  console.log('Starting three nodes.');
  await Promise.all(nodes.map((node) => node.start()));
  const { node: leader } = await callAny(nodes, { op: 'set', key: 'greeting', value: 'hello' });

  console.log(`Killing the leader, ${leader.id}, and writing ${keys.length} keys without it.`);
  await leader.kill();
  for (const key of keys) await callAny(nodes, { op: 'set', key, value: key.toUpperCase() });

  console.log(`Restarting ${leader.id}.`);
  await leader.start();
  const { value } = await callAny([leader], { op: 'get', key: 'key-249' });
  console.log(`${leader.id} caught up and read the last value written: ${value}`);

  console.log('Killing and restarting all three nodes.');
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  for (const key of keys) {
    assert.equal((await callAny(nodes, { op: 'get', key })).value, key.toUpperCase());
  }
  console.log(`All ${keys.length} keys survived the restart.`);
} finally {
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(directory, { recursive: true });
}
