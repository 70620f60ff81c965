/**
 * Tests examples/raft-over-tcp in real processes that are killed and paused, find partly written
 * logs, and receive invalid input. The example is a key-value server that runs balsa's Raft core
 * over TCP, with its own log file.
 */
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { call, type Request } from '../../../examples/raft-over-tcp/client.ts';
import { type NodeProcess, threeNodes } from '../../../examples/raft-over-tcp/processes.ts';
import { checkHistory, type HistoryEvent, operationsOf } from '../../../src/lab/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';

const eventTypes = { ok: 'ok', rejected: 'fail', unknown: 'info' } as const;

/** Starts three nodes, and records the history of all calls to them. */
async function startCluster(t: ExecutionContext) {
  const directory = directoryOf(t);
  const printed: string[] = [];
  const nodes = await threeNodes(directory, (line) => printed.push(line));
  t.teardown(() => Promise.all(nodes.map((node) => node.kill())));
  await Promise.all(nodes.map((node) => node.start()));
  const events: HistoryEvent[] = [];
  const record = (event: object) =>
    events.push({ ...event, time: Math.round(performance.now() * 1e6) } as HistoryEvent);

  /** Resolves to whether the call succeeded. Throws if a node has exited unexpectedly. */
  async function attempt(node: NodeProcess, request: Request): Promise<boolean> {
    for (const { id, child } of nodes) if (child.exitCode !== null) throw new Error(`${id} ended`);
    const operation = { ...request, process: events.length };
    record({ ...operation, type: 'invoke' });
    const response = await call(node.port, request);
    const result =
      response.outcome === 'ok' ? { value: response.value } : { error: response.reason };
    record({ ...operation, ...result, type: eventTypes[response.outcome] });
    return response.outcome === 'ok';
  }

  let turn = 0;
  /** Writes a unique value, and resolves to the leader. */
  const write = (key: string, at = nodes): Promise<NodeProcess> =>
    until(async () => {
      const node = at[turn % at.length];
      if (await attempt(node, { op: 'set', key, value: `é${events.length}` })) return node;
      if (node === at[turn % at.length]) turn += 1;
    });
  const read = (key: string, node: NodeProcess) => until(() => attempt(node, { op: 'get', key }));
  const verdict = async () => (await checkHistory(operationsOf(events))).verdict;
  return { directory, printed, nodes, attempt, write, read, verdict };
}

test.serial(
  'the TCP example stays linearizable while its processes are killed and paused',
  async (t) => {
    const { directory, printed, nodes, attempt, write, read, verdict } = await startCluster(t);
    const keys: string[] = [];
    /**
     * Runs four clients. Shared keys reveal stale reads, and keys written once reveal lost writes.
     */
    const work = (rounds: number, at = nodes) => {
      const clients = Array.from({ length: 4 }, async () => {
        for (let round = 0; round < rounds; round += 1) {
          const shared = `shared-${Math.floor(keys.length / 20)}`;
          keys.push(`own-${keys.length}`);
          await write(keys.at(-1), at);
          await write(shared, at);
          await attempt(at[round % at.length], { op: 'get', key: shared });
        }
      });
      return Promise.all(clients);
    };
    const restart = async (node: NodeProcess) => {
      await node.kill();
      appendFileSync(join(directory, `${node.id}.log`), '0123456789abcdef {"entries":[{"ind');
      await node.start();
    };
    const duringWork = (fault: (leader: NodeProcess) => Promise<unknown>) =>
      Promise.all([work(10), write(`leader-${keys.length}`).then(fault)]);
    const without = (absent: NodeProcess) => nodes.filter((node) => node !== absent);

    for (let round = 0; round < 3; round += 1) {
      await duringWork(restart);
      await duringWork(() => Promise.all(nodes.map(restart)));

      // A node misses more entries than the others keep, and gets a read as soon as it restarts.
      const lagging = nodes[round];
      await lagging.kill();
      await work(30, without(lagging));
      const before = printed.length;
      await lagging.start();
      await read(keys.at(-1), lagging);
      await until(() =>
        printed.slice(before).join().includes(`${lagging.id} installed a snapshot`),
      );

      // A paused leader resumes with a read waiting, unaware that it has been replaced.
      const deposed = await write(`paused-${round}`);
      deposed.child.kill('SIGSTOP');
      await write(`paused-${round}`, without(deposed));
      const late = attempt(deposed, { op: 'get', key: `paused-${round}` });
      deposed.child.kill('SIGCONT');
      await late;
    }
    for (let at = 0; at < keys.length; at += 10) {
      const some = keys.slice(at, at + 10);
      await Promise.all(some.flatMap((key) => nodes.map((node) => read(key, node))));
    }

    t.is(await verdict(), 'linearizable');
  },
);

test.serial("invalid input on the TCP example's sockets does not crash any node", async (t) => {
  const { nodes, write, read, verdict } = await startCluster(t);
  await write('key');
  const inputsFor = (to: string) => {
    const entries = [{ index: 7, term: 99, kind: 'command', byteLength: 0, payload: '' }];
    const append = { kind: 'append-entries', prevLogIndex: 0, prevLogTerm: 0, entries };
    const message = { ...append, from: to === 'n1' ? 'n2' : 'n1', to, term: 99 };
    const values = [
      ...[null, 1, 'text', [], {}, { op: 'get' }, { bytes: { length: 2 ** 32 } }],
      ...[{ message }, { secret: 'wrong', message }, { secret: null, message: null }],
      ...[undefined, null, {}, 'x'.repeat(65_537)].map((value) => ({
        op: 'set',
        key: 'key',
        value,
      })),
    ];
    return [
      ...values.map((value) => `${JSON.stringify(value)}\n`),
      ...['', '\n', '{"op":', 'GET / HTTP/1.1\r\n\r\n', Buffer.from([0xff, 0, 0xc3, 10])],
      `${'['.repeat(100_000)}${']'.repeat(100_000)}\n`,
      'x'.repeat(5 * 1024 * 1024),
    ];
  };

  for (const { id, port } of nodes) {
    for (const input of inputsFor(id)) {
      const socket = connect(port, '127.0.0.1').on('error', () => {});
      await new Promise((closed) => socket.end(input).resume().on('close', closed));
    }
    const impatient = connect(port, '127.0.0.1');
    impatient.write('{"op":"get","key":"key"}\n', () => impatient.resetAndDestroy());
    await once(impatient, 'close');
  }

  await write('other');
  for (const node of nodes) await read('key', node);
  t.is(await verdict(), 'linearizable');
});
