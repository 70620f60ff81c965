/**
 * Tests that socket.io's `fetchSockets()` returns the complete handshakes of other servers'
 * clients, and never writes one to the store unencrypted. A handshake can contain secrets such as
 * cookies and tokens, and servers exchange their requests and responses through the store.
 */
import test, { type ExecutionContext } from 'ava';
import { MessageType } from '../../../../src/features/adapters/socket-io/base.ts';
import { Member } from '../../../../src/features/adapters/socket-io/member.ts';
import { until } from '../../../support/until.ts';
import { siteOf, storeOf } from './sites.ts';

/** Starts two servers, where `b` has a client with secrets, and records all stored values. */
async function stage(t: ExecutionContext) {
  const store = await storeOf(t, { codec: 'bytes' });
  const written: string[] = [];
  const watch = store.watch({ prefix: 'socket.io/' });
  t.teardown(() => watch.return());
  void (async () => {
    for await (const { changes } of watch) {
      for (const { value = [] } of changes) written.push(Buffer.from(value).toString('latin1'));
    }
  })().catch(() => undefined);
  const [a, b] = await Promise.all([siteOf(t, store), siteOf(t, store)]);
  b.socket.handshake.auth = { token: 'SECRET' };
  b.socket.data = { key: 'SECRET' };
  b.socket.join('red');
  /** Resolves to everything that has been written so far. */
  const stored = async (): Promise<string> => {
    b.io.to('nobody').emit('the end');
    await until(() => written.some((text) => text.includes('the end')));
    return written.join();
  };
  return { a, b, stored };
}

/** Changes the fields of the messages of one type, as if another release had sent them. */
function rewrite(t: ExecutionContext, type: MessageType, change: (fields) => object): void {
  const { send } = Member.prototype;
  Member.prototype.send = function (head, fields) {
    return send.call(this, head, head.type === type ? change(fields) : fields);
  };
  t.teardown(() => {
    Member.prototype.send = send;
  });
}

test.serial('fetchSockets returns secrets that the store never contains', async (t) => {
  const { a, b, stored } = await stage(t);

  const [{ handshake, data, rooms }] = await a.io.in('red').fetchSockets();

  t.deepEqual(handshake, JSON.parse(JSON.stringify(b.socket.handshake)));
  t.deepEqual([data, rooms], [b.socket.data, b.socket.rooms]);
  t.notRegex(await stored(), /SECRET/);
});

test.serial(
  'a request without an encryption key, as 0.7.0 sends, gets no handshake and times out',
  async (t) => {
    const { a, b, stored } = await stage(t);
    rewrite(t, MessageType.FETCH_SOCKETS, ({ opts }) => ({ opts }));

    t.deepEqual(await a.io.in('blue').fetchSockets(), []);
    await t.throwsAsync(a.io.in('red').timeout(20).fetchSockets(), { code: 'RAFT_TIMEOUT' });

    await until(() => b.errors.length > 0);
    t.regex(b.errors[0].message, /fetchSockets.*Upgrade balsa/);
    t.notRegex(await stored(), /SECRET/);
  },
);

test.serial(
  'a corrupted response makes fetchSockets() fail with RAFT_VALUE_UNREADABLE',
  async (t) => {
    const { a } = await stage(t);
    rewrite(t, MessageType.FETCH_SOCKETS_RESPONSE, ({ sealed }) => ({
      sealed: { ...sealed, text: sealed.text.slice(4) },
    }));

    await t.throwsAsync(a.io.fetchSockets(), { code: 'RAFT_VALUE_UNREADABLE' });
  },
);
