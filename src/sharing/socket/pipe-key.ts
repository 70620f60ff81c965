/**
 * Keeps out those who may not read the directory, where sockets are named pipes.
 *
 * No folder guards a pipe. Every user can list its name, connect to it, or take the name while it
 * is free. So the gateway puts two secrets into a file of the folder. A client says one in its
 * hello, and the gateway the other in its welcome.
 *
 * Each gateway makes new secrets, and only after it has the pipe. A client reads them only after it
 * has connected. So what it tells to a stranger's pipe is the secret of a gateway that has ended.
 */
import { dirname, join } from 'node:path';
import { orNothing, RaftError } from '../../base/errors.js';
import { nodeCrypto } from '../../base/runtime/builtins.js';
import { hostName, type SocketFolder } from './socket-folder.js';

/** It goes with the drafts of the gateway's socket. */
const keyName = `${hostName}.key`;
const secretBytes = 16;

export interface PipeKey {
  readonly ofClient: string;
  readonly ofHost: string;
}

/** `undefined` where sockets are files, and if this process finds no key that it may read. */
export function readPipeKey({ system, places }: SocketFolder): PipeKey | undefined {
  for (const place of system.hasSocketFiles ? [] : places) {
    const text = orNothing(() => system.files.read(join(place, keyName)));
    const [ofClient, ofHost] = text?.split(' ') ?? [];
    if (ofClient && ofHost) return { ofClient, ofHost };
  }
  return undefined;
}

/** The side of the gateway. */
export class PipeGuard {
  readonly #folder: SocketFolder;
  readonly #key: PipeKey;

  constructor(folder: SocketFolder) {
    const { system } = folder;
    this.#folder = folder;
    this.#key = { ofClient: system.randomHex(secretBytes), ofHost: system.randomHex(secretBytes) };
  }

  /** Writes the key, unless it is there. Call it when the gateway has the pipe. */
  publish(): void {
    const folder = this.#folder;
    const { files } = folder.system;
    if (readPipeKey(folder)?.ofHost === this.#key.ofHost) return;
    folder.remove(keyName);
    files.makePrivateFolder(folder.path);
    files.create(join(folder.path, keyName), `${this.#key.ofClient} ${this.#key.ofHost}`);
  }

  /** Returns the secret for the welcome. Throws `RAFT_ACCESS_DENIED`. */
  admit(secret: unknown): string {
    if (isSecret(secret, this.#key.ofClient)) return this.#key.ofHost;
    // A cleaner may have removed the file. The client then finds it, and comes again.
    orNothing(() => this.publish());
    throw denied(
      'the process that runs the store admits only those who have read the key in its folder ' +
        '.sockets; expected a user who may read the data directory, and a release after 0.2.0',
    );
  }
}

export function isSecret(said: unknown, secret: string): boolean {
  const [one, other] = [Buffer.from(typeof said === 'string' ? said : ''), Buffer.from(secret)];
  return one.length === other.length && nodeCrypto().timingSafeEqual(one, other);
}

/** The error of a client whose host has not shown that it can read the directory. */
export function strangeHost({ path }: SocketFolder): RaftError {
  return denied(
    `the named pipe of ${dirname(path)} belongs to a process that does not have that directory; ` +
      'end that process',
  );
}

function denied(message: string): RaftError {
  return new RaftError('RAFT_ACCESS_DENIED', message, { details: { outcome: 'rejected' } });
}
