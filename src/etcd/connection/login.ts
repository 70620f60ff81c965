/**
 * Authenticates with one etcd member, and holds the gRPC metadata (request headers) that carries
 * the resulting token. A new token is requested after etcd rejects the current one.
 *
 * The etcd-backed store logs in to each member separately, so a member that hangs does not delay
 * requests to the others.
 */
import type { Metadata } from '@grpc/grpc-js';
import { etcdErrorIn } from '../failure.ts';
import type { ResolvedEtcdOptions } from '../options.ts';
import type { RequestOf, ResponseOf } from '../protobuf/messages.ts';

type Authenticate = (
  user: RequestOf<'authenticate'>,
  metadata: Metadata,
) => Promise<ResponseOf<'authenticate'>>;

export class Login {
  readonly #anonymous: Metadata;
  readonly #user: RequestOf<'authenticate'> | undefined;
  readonly #authenticate: Authenticate;
  #metadata: Metadata;
  #isNeeded: boolean;
  #login: Promise<void> | undefined;

  constructor(empty: Metadata, options: ResolvedEtcdOptions, authenticate: Authenticate) {
    const { username: name, password } = options;
    this.#anonymous = empty;
    // This header makes a member without a leader fail immediately instead of accepting a request
    // that it cannot serve.
    this.#anonymous.set('hasleader', 'true');
    this.#metadata = this.#anonymous;
    this.#user = name === undefined ? undefined : { name, password };
    this.#authenticate = authenticate;
    this.#isNeeded = name !== undefined;
  }

  /** The headers for the next request. Each login replaces the object. */
  get metadata(): Metadata {
    return this.#metadata;
  }

  /** Whether requests must wait for `ready` to obtain a token. */
  get isNeeded(): boolean {
    return this.#isNeeded;
  }

  get hasUser(): boolean {
    return this.#user !== undefined;
  }

  /**
   * Records that etcd rejected the headers `used`. Has no effect if a later login replaced them.
   */
  expire(used: Metadata): void {
    if (used === this.#metadata) this.#isNeeded = this.hasUser;
  }

  /** Obtains a token. Concurrent callers share one login request. */
  ready(): Promise<void> {
    if (this.#login) return this.#login;
    const login = this.#logIn().finally(() => {
      if (this.#login === login) this.#login = undefined;
    });
    this.#login = login;
    return login;
  }

  /**
   * Stops later requests from waiting for the login in progress. Its token is still used if it
   * arrives.
   */
  abandon(): void {
    this.#login = undefined;
  }

  async #logIn(): Promise<void> {
    const metadata = this.#anonymous.clone();
    try {
      metadata.set('token', (await this.#authenticate(this.#user ?? {}, this.#anonymous)).token);
    } catch (failure) {
      // If authentication is disabled, no token is needed.
      if (etcdErrorIn(failure) !== 'authOff') throw failure;
    }
    this.#metadata = metadata;
    this.#isNeeded = false;
  }
}
