/**
 * The web dashboard's connection to the server of a live cluster. It receives recorded events as
 * server-sent events, reconnects when the stream fails, and sends commands (`order`) and store
 * queries (`query`) as POST requests. `src/lab/recording/live.ts` defines the protocol.
 */

import type { Order, OrderResult } from '../../src/lab/recording/live.ts';
import type { RecordedEvent } from '../../src/lab/recording/recording.ts';
import type { Part, QueryResponse, StoreQueries } from '../../src/lab/recording/store-view.ts';

export interface ConnectionListeners {
  /**
   * Receives a batch of events. `isNew` marks the first batch of a connection, which has all the
   * events that the server has retained and replaces any received earlier.
   */
  readonly onEvents: (events: readonly RecordedEvent[], isNew: boolean) => void;
  /** Called when the connection opens or is lost. */
  readonly onConnectionChange: (isConnected: boolean) => void;
}

const retryMs = 1_000;

export class ServerConnection {
  #source: EventSource | undefined;
  readonly #listeners: ConnectionListeners;

  constructor(listeners: ConnectionListeners) {
    this.#listeners = listeners;
    this.#connect();
  }

  order(order: Order): Promise<OrderResult> {
    return post<OrderResult>('order', order);
  }

  query<Name extends Part>(
    part: Name,
    parameters: StoreQueries[Name],
  ): Promise<QueryResponse<Name>> {
    return post<QueryResponse<Name>>('store', { part, ...parameters });
  }

  close(): void {
    this.#source?.close();
    this.#source = undefined;
  }

  #connect(): void {
    const source = new EventSource(`events${location.search}`);
    this.#source = source;
    let isNew = true;
    source.addEventListener('open', () => {
      isNew = true;
      this.#listeners.onConnectionChange(true);
    });
    source.addEventListener('message', ({ data }: MessageEvent<string>) => {
      this.#listeners.onEvents(JSON.parse(data) as readonly RecordedEvent[], isNew);
      isNew = false;
    });
    source.addEventListener('error', () => {
      this.#listeners.onConnectionChange(false);
      // The browser reconnects automatically after a lost connection, but not after an error
      // response.
      if (source.readyState !== EventSource.CLOSED || source !== this.#source) return;
      setTimeout(() => {
        if (source === this.#source) this.#connect();
      }, retryMs);
    });
  }
}

async function post<Result>(
  path: string,
  json: object,
): Promise<Result | { readonly isDone: false; readonly text: string }> {
  try {
    const response = await fetch(`${path}${location.search}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(json),
    });
    if (!response.ok) return { isDone: false, text: (await response.text()).trim() };
    return (await response.json()) as Result;
  } catch {
    return { isDone: false, text: 'The dashboard server is not responding.' };
  }
}
