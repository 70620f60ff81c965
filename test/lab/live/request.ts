/** Provides HTTP requests with arbitrary headers, because `fetch` does not allow setting `Host`. */
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';

export interface Asked {
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

export interface HttpResponse {
  readonly status: number | undefined;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
}

/** Sends a request, and resolves when the response headers have arrived. */
export function begin(
  url: string | URL,
  { body, ...options }: Asked = {},
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const asking = request(url, { agent: false, ...options }, resolve);
    asking.once('error', reject);
    asking.end(body);
  });
}

export async function ask(url: string | URL, asked?: Asked): Promise<HttpResponse> {
  const response = await begin(url, asked);
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) text += chunk;
  return { status: response.statusCode, headers: response.headers, text };
}

/** Returns the URL of another path on the same dashboard server. */
export function pathOf(page: string, path: string): URL {
  const url = new URL(page);
  url.pathname = path;
  return url;
}
