#!/usr/bin/env node
/**
 * Entry point of the `balsa-node` executable, which runs one Raft node as a separate process under
 * chistributed, a simulator used in a distributed systems course.
 *
 * The simulator's broker spawns one such process per node and relays all messages between them over
 * ZeroMQ. This file parses the broker's arguments, opens the node's storage, and connects the Raft
 * node (`BrokerNode`) to the broker's sockets.
 */
import { systemClock } from '../base/time/clock.ts';
import { BrokerNode, entryBytesMax } from '../lab/chistributed/broker/broker-node.ts';
import { BrokerSockets, loadZeromq } from '../lab/chistributed/broker/broker-sockets.ts';
import { lockDirectory } from '../storage/directory/directory-lock.ts';
import { directoryIdOf } from '../storage/directory/identity.ts';
import { openFileStorage } from '../storage/index.ts';
import { nodeHelp, parseNodeArguments } from './chi/node-arguments.ts';
import { openNodeDirectory } from './chi/node-directory.ts';
import { exitCode, failureOf } from './command.ts';

/** Scripts write few log entries, so the log's segments and its total size can be small. */
const segmentBytes = 2 ** 21;
const logBytesMax = 2 ** 26;

// The broker stops its nodes with SIGTERM and expects them to exit. No shutdown message is needed.
process.on('SIGTERM', () => process.exit(exitCode.ok));
process.on('SIGINT', () => process.exit(exitCode.interrupted));
// Ignore write errors on standard error, which may be a pipe to a broker that has exited.
process.stderr.on('error', () => {});

try {
  const words = process.argv.slice(2);
  if (words.length === 1 && ['-h', '--help'].includes(words[0] ?? '')) {
    process.stdout.write(nodeHelp);
  } else await runNode(words);
} catch (error) {
  fail(error);
}

/**
 * Starts the node, and resolves once it has begun to connect to the broker. The node keeps running
 * until the process exits.
 */
async function runNode(words: readonly string[]): Promise<void> {
  const node = parseNodeArguments(words);
  const { name, peers, pubEndpoint, routerEndpoint, debug } = node;
  const zeromq = await loadZeromq();
  const beganMs = systemClock.nowMs();
  const log = (line: string): void => {
    const at = ((systemClock.nowMs() - beganMs) / 1_000).toFixed(3);
    if (debug) process.stderr.write(`${at} ${name} ${line}\n`);
  };
  const directory = openNodeDirectory(node);
  await lockDirectory(directory);
  log(`stores its state in ${directory}`);
  // The state must survive a killed process but not a machine crash, so writes are not synced.
  const storage = openFileStorage({
    directory,
    directoryId: directoryIdOf('', name),
    syncPolicy: 'none',
    segmentBytes,
    entryBytesMax,
    logBytesMax,
  });
  const sockets = new BrokerSockets(zeromq, {
    name,
    pubEndpoint,
    routerEndpoint,
    clock: systemClock,
    onConnected: () => running.connected(),
    onMessage: (message) => {
      running.receive(message);
      running.turn();
    },
    onLost: fail,
  });
  const running = new BrokerNode({
    name,
    peers,
    clock: systemClock,
    storage,
    seed: `${name} ${process.pid} ${systemClock.nowMs()}`,
    incarnation: 1 + (process.pid % 1_000_000),
    send: (message) => sockets.send(message),
    hasSpace: () => sockets.hasSpace,
    log,
  });
}

function fail(error: unknown): void {
  const failure = failureOf(error);
  process.stderr.write(`${(failure.text ?? '').replace(/^balsa:/, 'balsa-node:')}\n`, () =>
    process.exit(failure.exitCode),
  );
}
