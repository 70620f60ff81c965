/**
 * Tests the server-sent events recipe from the documentation under simulated faults, with a
 * simulated browser. The recipe sends a `reset` event with the full state when it cannot resume
 * from the browser's last event id.
 */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Sim } from '../../../../src/lab/test/index.ts';
import { soak } from '../../../support/soak.ts';
import { byHand } from '../programs.ts';
import { holds, isFound, restarting } from './crashes.ts';
import { eventOf, type SentEvent } from './event-stream.ts';
import { type Mistake, runFile } from './recipe-code.ts';

/** A fake HTTP response whose client is sometimes slow, and disconnects after some events. */
class Response extends EventEmitter {
  destroyed = false;
  readonly #read: (event: SentEvent) => void;
  #isFull = false;

  constructor(read: (event: SentEvent) => void) {
    super();
    this.#read = read;
  }

  writeHead(): void {}
  flushHeaders(): void {}

  write(text: string): boolean {
    if (this.destroyed) return false;
    // The recipe catches what is thrown here.
    const check = (): void => {
      assert.ok(!wasFull, 'a full connection is written to');
      this.#read(eventOf(text.slice(0, -2)));
    };
    const wasFull = this.#isFull;
    process.nextTick(() => this.destroyed || check());
    this.#isFull = Math.random() < 0.3;
    if (this.#isFull) setTimeout(() => this.#drain(), 100);
    return !this.#isFull;
  }

  end(): void {
    this.destroyed = true;
    this.emit('close');
  }

  #drain(): void {
    this.#isFull = false;
    if (!this.destroyed) this.emit('drain');
  }
}

const commits = 8;

/** The keys under the prefix after `count` commits. Each commit deletes one and sets two. */
function stateAfter(count: number): Map<string, unknown> {
  const text = `line\n\ndata: ${count}\r`;
  return new Map(
    count === 0
      ? []
      : [
          ['feed/count', count],
          [`feed/${count}`, text],
        ],
  );
}

/** A browser follows a writer through two servers in turn. It must see each state, in order. */
function browsing(mistake?: Mistake) {
  return async (sim: Sim) => {
    const streamEvents = await runFile('events.mjs', { once }, mistake);
    const write = async (store) => {
      for (let count = 1; count <= commits; count += 1) {
        const commit = store.atomic().delete(`feed/${count - 1}`);
        for (const [key, value] of stateAfter(count)) commit.set(key, value);
        await commit.commit({ once: `commit/${count}` });
        await sleep(Math.random() * 40);
      }
    };
    const state = new Map<string, unknown>();
    const headers = { 'last-event-id': [undefined, 'x', '1000000'][sim.seed % 3] };
    let seen = -1;
    const read = ({ type, id, entries }: SentEvent): void => {
      if (type === 'reset') state.clear();
      for (const { key, value } of entries) {
        if (value === undefined) state.delete(key);
        else state.set(key, value);
      }
      const count = Number(state.get('feed/count') ?? 0);
      assert.ok(type === 'reset' ? count >= seen : count === seen + 1, 'lost or doubled');
      assert.deepEqual(state, stateAfter(count), 'lost or doubled');
      [seen, headers['last-event-id']] = [count, id];
    };
    const serve = (store) => {
      const response = new Response((event) => {
        read(event);
        if (seen === commits || Math.random() < 0.3) response.end();
      });
      return streamEvents(store, 'feed/', { headers }, response);
    };
    const browse = async () => {
      for (let turn = 0; seen < commits; turn += 1) {
        await restarting(sim, `server ${turn % 2}`, async (store) => {
          if (seen < commits) await serve(store);
        });
        await sleep(50);
      }
    };

    await Promise.all([restarting(sim, 'writer', write), browse()]);
  };
}

holds('a browser receives each change exactly once, or a reset event', browsing());

isFound(
  'a stream that ignores the last event id',
  // If the stream misses the last change, the browser waits forever.
  /lost or doubled|is waiting for watch/,
  browsing(['follow(Number(id))', 'follow(undefined)']),
);
isFound(
  'a reset event whose data is read at a later revision than its id',
  /lost or doubled/,
  browsing(['{ revision, signal }', '{ signal }']),
);
isFound(
  'a stream without backpressure',
  /a full connection is written to/,
  browsing(['if (!hasRoom)', 'if (false)']),
);

soak(
  'a stream resumes from an event id that is still in the history, and sends a reset for any other id',
  async (t) => {
    const streamEvents = await runFile('events.mjs', { once });
    await byHand(async (sim) => {
      const firstEvent = async (id: string | undefined) => {
        let type: string;
        const response = new Response((event) => {
          type = event.type;
          response.end();
        });
        await streamEvents(sim.cluster, 'feed/', { headers: { 'last-event-id': id } }, response);
        return type;
      };
      t.is(await firstEvent(undefined), 'reset', 'of an empty store');
      const old = await sim.cluster.set('feed/a', 1);
      await sim.cluster.set('feed/a', 2);
      const { revision } = await sim.cluster.set('feed/a', 3);
      await sim.compact();
      await sim.cluster.set('feed/a', 4);

      t.is(await firstEvent(`${revision}`), 'change');
      const ahead = [`${revision + 2}`, '9'.repeat(400)];
      for (const id of [`${old.revision}`, '0', ...ahead, '', 'x', '-1', '1.5', '0x4', '4, 4']) {
        t.is(await firstEvent(id), 'reset', id);
      }
    });
  },
);
