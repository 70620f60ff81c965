/** How the socket.io adapter limits its reports of failures. */
import test from 'ava';
import { Scope } from '../../../src/adapters/socket-io/scope.js';
import { RaftError } from '../../../src/errors.js';

test('failures with the same effect are reported once for each error code', (t) => {
  const codes: string[] = [];
  const scope = new Scope('server', { namespace: 'io', onError: ({ code }) => codes.push(code) });

  for (const code of ['RAFT_TIMEOUT', 'RAFT_OVERLOADED', 'RAFT_TIMEOUT'] as const) {
    scope.reportCause('drops messages', new RaftError(code, 'the write failed'));
  }

  t.deepEqual(codes, ['RAFT_TIMEOUT', 'RAFT_OVERLOADED']);
});
