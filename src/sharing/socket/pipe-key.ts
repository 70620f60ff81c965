/**
 * Mutual authentication between a client and a store's gateway (its socket server for other
 * processes) on Windows, where sockets are named pipes. Only processes that can read the data
 * directory are admitted.
 *
 * Directory permissions do not protect a named pipe: any user can list its name, connect to it, or
 * take the name while it is free. The gateway therefore writes two secrets to a key file in the
 * socket directory. During the handshake, the client sends one secret in its `hello`, and the
 * gateway sends the other in its `welcome`.
 *
 * Each gateway generates new secrets, and writes them only after it owns the pipe. A client reads
 * them only after it has connected. A client that connects to an impostor's pipe therefore reveals
 * only the secret of a gateway that has already exited.
 */
import { dirname, join } from 'node:path';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { nodeCrypto } from '../../base/runtime/builtins.ts';
import { hostName, type SocketFolder } from './socket-folder.ts';

/**
 * The name of the key file. Because of its prefix, `removeWithDrafts` removes it along with the
 * gateway's socket.
 */
const keyName = `${hostName}.key`;
const secretBytes = 16;

export interface PipeKey {
  readonly ofClient: string;
  readonly ofHost: string;
}

/**
 * Reads the key file. Returns `undefined` on systems where sockets are files, or if there is no key
 * that this process can read.
 */
export function readPipeKey({ system, places }: SocketFolder): PipeKey | undefined {
  for (const place of system.hasSocketFiles ? [] : places) {
    const text = tryOrUndefined(() => system.files.read(join(place, keyName)));
    const [ofClient, ofHost] = text?.split(' ') ?? [];
    if (ofClient && ofHost) return { ofClient, ofHost };
  }
  return undefined;
}

/** The gateway's side of the authentication. */
export class PipeGuard {
  readonly #folder: SocketFolder;
  readonly #key: PipeKey;

  constructor(folder: SocketFolder) {
    const { system } = folder;
    this.#folder = folder;
    this.#key = { ofClient: system.randomHex(secretBytes), ofHost: system.randomHex(secretBytes) };
  }

  /** Writes the key file unless it is up to date. Call this only once the gateway owns the pipe. */
  publish(): void {
    const folder = this.#folder;
    const { files } = folder.system;
    if (readPipeKey(folder)?.ofHost === this.#key.ofHost) return;
    folder.remove(keyName);
    files.makePrivateFolder(folder.path);
    files.create(join(folder.path, keyName), `${this.#key.ofClient} ${this.#key.ofHost}`);
  }

  /**
   * Checks a client's secret, and returns the gateway's secret for the welcome. Throws
   * `RAFT_ACCESS_DENIED`.
   */
  admit(secret: unknown): string {
    if (isSecret(secret, this.#key.ofClient)) return this.#key.ofHost;
    // A cleanup job may have removed the file. Write it again, so that the client finds it and
    // retries.
    tryOrUndefined(() => this.publish());
    throw denied(
      'The process that hosts the store rejected the connection, because the client did not ' +
        "present the key from the data directory's .sockets folder. Run the client as a user who " +
        'can read the data directory.',
    );
  }
}

export function isSecret(given: unknown, secret: string): boolean {
  const [one, other] = [Buffer.from(typeof given === 'string' ? given : ''), Buffer.from(secret)];
  return one.length === other.length && nodeCrypto().timingSafeEqual(one, other);
}

/**
 * The error that a client reports if the pipe's owner has not proven that it can read the
 * directory.
 */
export function unauthenticatedHost({ path }: SocketFolder): RaftError {
  return denied(
    `The named pipe for ${dirname(path)} is owned by a process that could not prove that it has ` +
      'access to that directory. Stop that process.',
  );
}

function denied(message: string): RaftError {
  return new RaftError('RAFT_ACCESS_DENIED', message, { details: { outcome: 'rejected' } });
}
