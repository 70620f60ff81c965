/** Starts and kills the processes of a cluster on this machine. */
import { type ChildProcess, fork } from 'node:child_process';
import { randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

export interface NodeProcess {
  readonly id: string;
  readonly port: number;
  child?: ChildProcess;
  /** Resolves when the node listens. */
  start(): Promise<void>;
  /** Sends SIGKILL, and resolves when the process is gone. */
  kill(): Promise<void>;
}

/** Three nodes that are not started yet. `print` gets each line of their output. */
export async function threeNodes(
  directory: string,
  print: (line: string) => void,
): Promise<NodeProcess[]> {
  const ports = await freePorts(3);
  const env = { ...process.env, RAFT_SECRET: randomUUID() };
  return ports.map<NodeProcess>((port, at) => ({
    id: `n${at + 1}`,
    port,
    async start() {
      const words = [this.id, directory, ...ports.map(String)];
      const child = fork(new URL('./server.js', import.meta.url), words, { env, silent: true });
      this.child = child;
      child.stderr?.on('data', (text) => process.stderr.write(text));
      if (child.stdout) createInterface(child.stdout).on('line', print);
      const [first] = await Promise.race([once(child, 'message'), once(child, 'close')]);
      if (first !== 'ready') throw new Error(`${this.id} failed to start.`);
    },
    async kill() {
      if (this.child?.kill('SIGKILL')) await once(this.child, 'exit');
    },
  }));
}

/** They lie below the ephemeral ports, which the system could give away while a node is down. */
async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(20_000, 32_000);
    const server = createServer().listen(port, '127.0.0.1');
    try {
      await once(server, 'listening');
      await once(server.close(), 'close');
      ports.add(port);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
  return [...ports];
}
