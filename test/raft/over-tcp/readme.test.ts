/**
 * Tests the requests in the README of examples/raft-over-tcp by running them against real
 * processes.
 */
import { execFile } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { threeNodes } from '../../../examples/raft-over-tcp/processes.ts';
import { directoryOf } from '../../support/directory.ts';
import { needing } from '../../support/slow.ts';

const readme = new URL('../../../examples/raft-over-tcp/README.md', import.meta.url);
const timeoutMs = 60_000;
const attemptsMax = 20;
const testWithShell = needing(process.platform !== 'win32');

testWithShell(
  "the requests in the TCP example's README print the output that the README shows",
  async (t) => {
    t.timeout(timeoutMs);
    const script = /^```sh\n(request\(\).*?)^```$/ms.exec(readFileSync(readme, 'utf8'))?.[1];
    t.truthy(script, 'the README has a command that sends a request');
    const output = new EventEmitter();
    let leaderId: string;
    const nodes = await threeNodes(directoryOf(t), (line) => {
      if (!line.includes('is the leader of term')) return;
      [leaderId] = line.split(' ');
      output.emit('elected');
    });
    t.teardown(() => Promise.all(nodes.map((node) => node.kill())));
    await Promise.all([once(output, 'elected'), ...nodes.map((node) => node.start())]);

    // A busy machine can cause another election, so failed requests are retried.
    let stdout: string;
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const { port } = nodes.find(({ id }) => id === leaderId);
      const command = script.replaceAll(/^request \d+/gm, `request ${port}`);
      ({ stdout } = await promisify(execFile)('sh', ['-ec', command], { timeout: timeoutMs }));
      if (!stdout.includes('"reason"')) break;
    }

    t.deepEqual(stdout.trimEnd().split('\n'), script.match(/(?<=# ).*/g));
  },
);
