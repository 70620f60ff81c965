/**
 * Authenticates requests to the dashboard's HTTP server, so that only the dashboard page can use
 * it.
 *
 * Listening on localhost is not enough, because any website that the user visits can send requests
 * there. Every request must therefore pass three checks:
 *
 * - The `Host` header names this server, which defeats DNS rebinding.
 * - The `Origin` and `Sec-Fetch-*` headers do not show a request by another site.
 * - The URL contains the server's unguessable token.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';

const tokenBytes = 24;

/** The HTTP status and body with which a request is rejected. */
export interface Denial {
  readonly status: number;
  readonly text: string;
}

export class RequestGuard {
  readonly token: string = randomBytes(tokenBytes).toString('base64url');
  /** The accepted `Host` headers, such as `127.0.0.1:4000` and `localhost:4000`. */
  readonly #hosts: readonly string[];

  constructor(port: number) {
    const names = ['127.0.0.1', 'localhost'];
    // Browsers omit HTTP's default port.
    this.#hosts = [...names.map((name) => `${name}:${port}`), ...(port === 80 ? names : [])];
  }

  /** Returns why a request must be rejected, or `undefined` if it is allowed. */
  check(request: IncomingMessage, query: URLSearchParams): Denial | undefined {
    const { host = '', origin, 'sec-fetch-site': site, 'sec-fetch-mode': mode } = request.headers;
    if (!this.#hosts.includes(host)) {
      return forbidden('The Host header does not match. Open the URL that the dashboard printed');
    }
    const isOwnPage = origin === undefined || origin === `http://${host}`;
    // Browsers report where a request comes from. Another site may only navigate here, by a link.
    const isFromElsewhere = (site === 'cross-site' || site === 'same-site') && mode !== 'navigate';
    if (!isOwnPage || isFromElsewhere)
      return forbidden('The dashboard does not accept requests from other sites');
    if (this.#isToken(query.get('token') ?? '')) return undefined;
    return forbidden(
      'The token in the URL is missing or wrong. Open the URL that the dashboard printed most recently',
    );
  }

  #isToken(given: string): boolean {
    const [own, other] = [Buffer.from(this.token), Buffer.from(given)];
    return own.length === other.length && timingSafeEqual(own, other);
  }
}

function forbidden(why: string): Denial {
  return { status: 403, text: `Forbidden: ${why}.\n` };
}
