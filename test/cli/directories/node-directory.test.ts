/**
 * Tests `openNodeDirectory()`, which gives a node a temporary data directory when it runs under
 * chistributed, a teaching tool for distributed systems. There, each node is a process, and a
 * broker process starts the nodes and routes their messages.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import test from 'ava';
import type { NodeArguments } from '../../../src/cli/chi/node-arguments.ts';
import { openNodeDirectory } from '../../../src/cli/chi/node-directory.ts';

const home = mkdtempSync(join(tmpdir(), 'balsa-'));
process.env['TMPDIR'] = home;
process.on('exit', () => rmSync(home, { recursive: true }));

function node(name: string, peers: readonly string[], port = 23_311): NodeArguments {
  const endpoint = `tcp://127.0.0.1:${port}`;
  return { name, peers, pubEndpoint: endpoint, routerEndpoint: endpoint, debug: false };
}

test.serial('a node gets the same private directory again while its broker is running', (t) => {
  const first = openNodeDirectory(node('a', ['b', 'c']));

  t.is(openNodeDirectory(node('a', ['c', 'b'])), first);
  t.true(first.startsWith(home));
  t.is(statSync(first).mode & 0o077, 0);
});

test.serial('a different node name, port or broker gets a different directory', (t) => {
  const directories = [
    openNodeDirectory(node('a', ['b'])),
    openNodeDirectory(node('b', ['a'])),
    openNodeDirectory(node('a', ['b'], 23_312)),
    openNodeDirectory(node('a', ['b']), process.pid),
  ];

  t.is(new Set(directories).size, directories.length);
  for (const directory of directories) t.true(existsSync(directory));
});

test.serial(
  'node names that are invalid as file names or nearly identical get separate directories',
  (t) => {
    const long = 'ü'.repeat(63);
    const names = ['..', '.', '/etc', 'a/b', 'a\\b', 'a b', `${long}1`, `${long}2`, 'con'];

    const directories = names.map((name) => openNodeDirectory(node(name, names)));

    t.is(new Set(directories).size, names.length);
    t.is(new Set(directories.map((directory) => dirname(directory))).size, 1);
    for (const directory of directories) t.true(basename(directory).length <= 255);
  },
);

test.serial(
  'the directories of an exited broker are deleted, while those of running brokers are kept',
  async (t) => {
    const broker = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
    await once(broker, 'spawn');
    const theirs = openNodeDirectory(node('a', ['b'], 1), broker.pid);
    openNodeDirectory(node('a', ['b'], 2));
    t.true(existsSync(theirs));

    broker.kill('SIGKILL');
    await once(broker, 'exit');
    const ours = openNodeDirectory(node('a', ['b'], 2));

    t.false(existsSync(theirs));
    t.true(existsSync(ours));
  },
);
