/**
 * Starts and controls a temporary etcd cluster, for benchmarks that compare balsa with etcd.
 *
 * Each member is a separate process on free local ports, with its own directory. Members can be
 * killed and restarted. They are queried through etcd's JSON gateway. No member outlives this
 * process, however it exits.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import { systemClock } from '../../../src/base/time/clock.ts';
import { exitText, PeerFailure } from '../peer-failure.ts';

export interface EtcdMembersOptions {
  /** The number of members. */
  readonly size: number;
  /**
   * An empty directory for the members' files. The caller removes it after the members have exited.
   */
  readonly directory: string;
  readonly signal: AbortSignal;
  /** Additional flags for each member. Default: none. */
  readonly flags?: readonly string[];
}

export interface EtcdLeader {
  /** The leader's client port. */
  readonly port: number;
}

interface Member {
  readonly port: number;
  readonly plan: MemberPlan;
  readonly directory: string;
  process: ChildProcess;
  /** Resolves when the process has exited. */
  ended: Promise<void>;
  isKilled: boolean;
}

const startTimeoutMs = 20_000;
const pollMs = 50;
/**
 * The maximum number of start attempts. A port that was free may be taken by the time etcd binds
 * it.
 */
const attemptsMax = 3;
const portTaken = /address already in use/;
const fatalLine = / C \| |^panic: |"level":"(?:fatal|panic)"/;

/**
 * Resolves to the installed etcd version, such as `3.4.23`, or to `undefined` if etcd is not
 * installed. Rejects with a `PeerFailure` if it cannot be run.
 */
export async function etcdVersion(): Promise<string | undefined> {
  try {
    const { stdout } = await promisify(execFile)('etcd', ['--version'], {
      timeout: startTimeoutMs,
      env: environment(),
    });
    return /etcd Version: (\S+)/.exec(stdout)?.[1] ?? 'unknown';
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    const why = error instanceof Error ? error.message : String(error);
    throw new PeerFailure(`Cannot run etcd: ${oneLine(why)}`, { cause: error });
  }
}

/**
 * Returns the environment for etcd. etcd reads options from `ETCD_` variables too, so those that
 * the user has set for other purposes are removed.
 */
function environment(): NodeJS.ProcessEnv {
  const isOurs = (name: string): boolean =>
    !name.startsWith('ETCD_') || name === 'ETCD_UNSUPPORTED_ARCH';
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isOurs(name)));
}

export class EtcdMembers implements AsyncDisposable {
  readonly #members: Member[] = [];
  readonly #failure = new AbortController();
  readonly #kill = (): void => this.#killAll();
  #isStopping = false;

  private constructor() {
    // Kill the members in the first exit listener, so that none is writing to the directory while a
    // later listener removes it.
    process.prependListener('exit', this.#kill);
  }

  /**
   * Starts a cluster, and resolves once all members agree on a leader. If it rejects, no member is
   * left running.
   */
  static async start(options: EtcdMembersOptions): Promise<EtcdMembers> {
    const tried = new Set<number>();
    for (let attempt = 1; ; attempt += 1) {
      const members = new EtcdMembers();
      try {
        await members.#start(
          { ...options, directory: join(options.directory, `${attempt}`) },
          tried,
        );
        return members;
      } catch (error) {
        await members[Symbol.asyncDispose]();
        const isTaken = error instanceof PeerFailure && portTaken.test(error.message);
        if (!isTaken || attempt === attemptsMax) throw error;
      }
    }
  }

  /** Aborts with a `PeerFailure` when a member exits unexpectedly or cannot be started. */
  get signal(): AbortSignal {
    return this.#failure.signal;
  }

  /** Marks the cluster as failed, unless it is being stopped. Only the first reason is kept. */
  #fail(why: string, cause?: unknown): void {
    if (!this.#isStopping) this.#failure.abort(new PeerFailure(why, { cause }));
  }

  /** The members' client addresses, as `HOST:PORT`. */
  get addresses(): readonly string[] {
    return this.#members.map(({ port }) => `127.0.0.1:${port}`);
  }

  get processIds(): readonly number[] {
    return this.#members.flatMap(({ process: child }) => child.pid ?? []);
  }

  /** Returns the data directory of the member with this client port. */
  dataDirectoryOf(port: number): string {
    return join(this.#memberAt(port).directory, 'data');
  }

  /** Kills a member with SIGKILL, and resolves when it has exited. */
  async kill(port: number): Promise<void> {
    const member = this.#memberAt(port);
    member.isKilled = true;
    killGroup(member.process);
    await member.ended;
  }

  /**
   * Restarts a killed member with its existing data, and resolves once all members agree on a
   * leader.
   */
  async restart(port: number): Promise<void> {
    const member = this.#memberAt(port);
    Object.assign(member, this.#spawn(member.plan, member.directory), { isKilled: false });
    await this.leader();
  }

  #memberAt(port: number): Member {
    const member = this.#members.find((one) => one.port === port);
    if (member === undefined) throw new PeerFailure(`No etcd member uses port ${port}.`);
    return member;
  }

  /**
   * Waits until all running members agree on a leader, and resolves to it. Rejects with a
   * `PeerFailure` after 20 s without one.
   */
  async leader(stop?: AbortSignal): Promise<EtcdLeader> {
    const signals = stop === undefined ? [this.signal] : [stop, this.signal];
    const signal = AbortSignal.any(signals);
    const endMs = systemClock.nowMs() + startTimeoutMs;
    while (systemClock.nowMs() < endMs) {
      signal.throwIfAborted();
      const all = await Promise.all(
        this.#members.filter(({ isKilled }) => !isKilled).map(statusAt),
      );
      const leader = agreedLeader(all);
      if (leader !== undefined) return leader;
      await wait(pollMs, undefined, { signal }).catch(() => signal.throwIfAborted());
    }
    throw new PeerFailure(
      `The etcd cluster did not elect a leader within ${startTimeoutMs / 1_000} s.`,
    );
  }

  /** Resolves to a key's etcd version, which is the number of times it was written. */
  async version(key: string, signal: AbortSignal): Promise<number> {
    const { port } = await this.leader(signal);
    const { kvs } = await postToGateway(port, 'kv/range', {
      key: Buffer.from(key).toString('base64'),
    });
    return Number(kvs?.[0]?.version ?? 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    // The data is no longer needed, so there is no point in a graceful shutdown.
    this.#killAll();
    await Promise.all(this.#members.map(({ ended }) => ended));
    process.off('exit', this.#kill);
  }

  async #start(
    { size, directory, signal, flags = [] }: EtcdMembersOptions,
    tried: Set<number>,
  ): Promise<void> {
    const ports = await freePorts(2 * size, tried);
    for (const port of ports) tried.add(port);
    signal.throwIfAborted();
    const plans = Array.from({ length: size }, (_, at) => ({
      name: `m${at + 1}`,
      port: ports[at] ?? 0,
      peerUrl: `http://127.0.0.1:${ports[size + at]}`,
    }));
    const cluster = plans.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
    for (const plan of plans) {
      const folder = join(directory, plan.name);
      mkdirSync(folder, { recursive: true });
      const whole = { ...plan, cluster, flags };
      const { port } = plan;
      const spawned = this.#spawn(whole, folder);
      this.#members.push({ port, plan: whole, directory: folder, isKilled: false, ...spawned });
    }
    await this.leader(signal);
  }

  #spawn(plan: MemberPlan, directory: string): Pick<Member, 'process' | 'ended'> {
    const { name } = plan;
    const logFile = join(directory, 'log');
    const log = openSync(logFile, 'a');
    // Use a separate process group, so that Ctrl-C reaches only this process, which then kills
    // etcd.
    const child = spawn('sh', ['-c', guard, 'balsa', 'etcd', ...flagsOf(plan)], {
      cwd: directory,
      env: environment(),
      detached: true,
      stdio: ['pipe', log, log],
    });
    closeSync(log);
    // The pipe is never written to, so errors on it can be ignored.
    child.stdin?.on('error', () => {});
    const ended = new Promise<void>((resolve) => {
      child.once('error', (error) => {
        this.#fail(`Cannot run etcd: ${error.message}`, error);
        resolve();
      });
      child.once('exit', (code, signalName) => {
        killGroup(child);
        const words = exitReasonIn(logFile);
        const isKilled = this.#members.some((one) => one.process === child && one.isKilled);
        if (!isKilled) {
          this.#fail(
            `etcd member ${name} exited unexpectedly (${exitText(code, signalName)}): ${words}`,
          );
        }
        resolve();
      });
    });
    return { process: child, ended };
  }

  #killAll(): void {
    for (const { process: child } of this.#members) killGroup(child);
  }
}

interface MemberPlan {
  readonly name: string;
  readonly port: number;
  readonly peerUrl: string;
  /** The names and URLs of all members. */
  readonly cluster: string;
  readonly flags: readonly string[];
}

/**
 * A wrapper script that kills etcd when the pipe from this process closes for any reason, including
 * `kill -9`. The shell starts a background reader and then replaces itself with etcd, so etcd has
 * the shell's pid (`$$`).
 */
const guard = 'exec 3<&0; (read -r _ <&3; kill -KILL $$ 2>/dev/null) & exec "$@" </dev/null 3<&-';

/**
 * Returns a member's flags. Apart from names, URLs, the directory and the caller's flags, etcd runs
 * with its defaults.
 */
function flagsOf({ name, port, peerUrl, cluster, flags }: MemberPlan): string[] {
  const clientUrl = `http://127.0.0.1:${port}`;
  return [
    ...['--name', name, '--data-dir', 'data'],
    ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ...['--initial-cluster', cluster, '--initial-cluster-state', 'new'],
    ...flags,
  ];
}

/** Finds ports that were free a moment ago and are not in `tried`. */
async function freePorts(count: number, tried: ReadonlySet<number>): Promise<number[]> {
  const servers = await Promise.all(
    Array.from({ length: count + tried.size }, () => {
      return new Promise<Server>((resolve, reject) => {
        const server = createServer();
        server.once('error', reject);
        server.listen(0, '127.0.0.1', () => resolve(server));
      });
    }),
  );
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports.filter((port) => !tried.has(port)).slice(0, count);
}

/** The fields that are used from a response of etcd's JSON gateway. Numbers arrive as strings. */
interface GatewayResponse {
  readonly header?: { readonly member_id: string };
  readonly leader?: string;
  readonly kvs?: readonly { readonly version: string }[];
}

async function postToGateway(
  port: number,
  path: string,
  request: object,
): Promise<GatewayResponse> {
  const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(startTimeoutMs),
  });
  return (await response.json()) as GatewayResponse;
}

type MemberStatus = { readonly port: number; readonly id?: string; readonly leaderId?: string };

/** Queries a member for its id and its leader's id. Both are absent if it does not respond. */
async function statusAt({ port }: Member): Promise<MemberStatus> {
  const { header, leader } = await postToGateway(port, 'maintenance/status', {}).catch(
    (): GatewayResponse => ({}),
  );
  return { port, ...(header && { id: header.member_id }), ...(leader && { leaderId: leader }) };
}

function agreedLeader(all: readonly MemberStatus[]): EtcdLeader | undefined {
  const leaderId = all[0]?.leaderId;
  if (leaderId === undefined || all.some((one) => one.leaderId !== leaderId)) return undefined;
  return all.find(({ id }) => id === leaderId);
}

function killGroup({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

/** Extracts from a member's log why it exited: the last fatal message, or else the last line. */
function exitReasonIn(file: string): string {
  const text = existsSync(file) ? readFileSync(file, 'utf8').trim() : '';
  const lines = text === '' ? ['Its log is empty.'] : text.split('\n');
  // After a panic, the last lines are the stack trace, so search for the message before it.
  return oneLine(lines.findLast((line) => fatalLine.test(line)) ?? lines.at(-1) ?? '');
}

function oneLine(text: string): string {
  return text.trim().replace(/\s+/g, ' ').slice(0, 300);
}
