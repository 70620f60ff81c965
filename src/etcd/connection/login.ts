/**
 * The headers of the requests to one member, and the token in them that says who calls.
 *
 * Each member has a login of its own, so a hanging member delays no other.
 */
import type { Metadata } from '@grpc/grpc-js';
import { answerIn } from '../failure.js';
import type { ResolvedEtcdOptions } from '../options.js';
import type { RequestOf, ResponseOf } from '../protobuf/messages.js';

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
    // A member without a leader says so at once, instead of taking what it cannot do.
    this.#anonymous.set('hasleader', 'true');
    this.#metadata = this.#anonymous;
    this.#user = name === undefined ? undefined : { name, password };
    this.#authenticate = authenticate;
    this.#isNeeded = name !== undefined;
  }

  /** Another object after each login. */
  get metadata(): Metadata {
    return this.#metadata;
  }

  /** Whether requests have to wait for `ready`. */
  get isNeeded(): boolean {
    return this.#isNeeded;
  }

  get hasUser(): boolean {
    return this.#user !== undefined;
  }

  /** etcd has refused these headers. A later login may have replaced them already. */
  expire(used: Metadata): void {
    if (used === this.#metadata) this.#isNeeded = this.hasUser;
  }

  /** Gets a token. Requests that come meanwhile wait for the same one. */
  ready(): Promise<void> {
    if (this.#login) return this.#login;
    const login = this.#logIn().finally(() => {
      if (this.#login === login) this.#login = undefined;
    });
    this.#login = login;
    return login;
  }

  /** The next request does not wait for a login that is under way. Its token is still welcome. */
  giveUp(): void {
    this.#login = undefined;
  }

  async #logIn(): Promise<void> {
    const metadata = this.#anonymous.clone();
    try {
      metadata.set('token', (await this.#authenticate(this.#user ?? {}, this.#anonymous)).token);
    } catch (failure) {
      // Then anybody may do everything.
      if (answerIn(failure) !== 'authOff') throw failure;
    }
    this.#metadata = metadata;
    this.#isNeeded = false;
  }
}
