/** Tests that the socket.io adapter does not report the same failure repeatedly. */
import test from 'ava';
import { RaftError } from '../../../../src/base/errors.ts';
import { Scope } from '../../../../src/features/adapters/socket-io/scope.ts';

test('failures with the same effect are reported once for each error code', (t) => {
  const codes: string[] = [];
  const scope = new Scope('server', { namespace: 'io', onError: ({ code }) => codes.push(code) });

  for (const code of ['RAFT_TIMEOUT', 'RAFT_OVERLOADED', 'RAFT_TIMEOUT'] as const) {
    scope.reportCause('drops messages', new RaftError(code, 'the write failed'));
  }

  t.deepEqual(codes, ['RAFT_TIMEOUT', 'RAFT_OVERLOADED']);
});
