/**
 * Tests that the error for an invalid etcd option or URL never reveals a password or a private key,
 * because errors end up in logs.
 */
import { createServer } from 'node:net';
import { inspect } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import type { RaftError } from '../../src/base/errors.ts';
import { type EtcdOptions, resolveEtcdOptions } from '../../src/etcd/options.ts';
import { openStore } from '../../src/index.ts';
import { listen } from './relay.ts';

/** Digits, so that the same secret can be passed as a number. */
const secret = '918273645546';
const certChain = '-----BEGIN CERTIFICATE-----\nMIIB';
const privateKey = `-----BEGIN PRIVATE KEY-----\n${secret}`;

function assertHidden(t: ExecutionContext, error: RaftError, option: string, message: string) {
  t.like(error, { code: 'RAFT_INVALID_OPTION', message, details: { outcome: 'rejected', option } });
  // This is what a logger prints: the stack, the details and the cause.
  t.false(inspect(error, { depth: null, showHidden: true }).includes(secret));
}

const together = (one: string, other: string): string =>
  `The options '${one}' and '${other}' must be used together. Set both or neither.`;

const mistakes: readonly (readonly [option: string, message: string, given: unknown[]])[] = [
  ['password', together('username', 'password'), [{ password: secret }, { username: 'ann' }]],
  [
    'password',
    "'password' must be a non-empty string.",
    [Number(secret), [secret], { secret }, Buffer.from(secret), ''].map((password) => ({
      username: 'ann',
      password,
    })),
  ],
  [
    'credentials.privateKey',
    together('certChain', 'credentials.privateKey'),
    [{ credentials: { privateKey } }, { credentials: { certChain } }],
  ],
  [
    'credentials.privateKey',
    "'credentials.privateKey' must be the contents of a PEM file.",
    [secret, Buffer.from(secret), [privateKey], { pem: privateKey }].map((privateKey) => ({
      credentials: { certChain, privateKey },
    })),
  ],
  [
    'credentials',
    "'credentials' must be an options object.",
    [privateKey, [certChain, privateKey], `ann:${secret}`].map((credentials) => ({ credentials })),
  ],
  [
    'options',
    "'options' must be an options object.",
    [JSON.stringify({ username: 'ann', password: secret }), ['ann', secret]],
  ],
  ['pasword', "Unknown option 'pasword'. Did you mean 'password'?", [{ pasword: secret }]],
];

for (const [option, message, given] of mistakes) {
  test(`an option error does not show the secret: ${message}`, (t) => {
    for (const options of given) {
      const error = t.throws<RaftError>(() => resolveEtcdOptions(options as EtcdOptions));

      assertHidden(t, error, option, message);
    }
  });
}

test('valid secrets are passed on unchanged', (t) => {
  const user = { username: 'ann', password: secret };

  const resolved = resolveEtcdOptions({ ...user, credentials: { certChain, privateKey } });

  t.like(resolved, user);
  t.is(String(resolved.credentials?.privateKey), privateKey);
});

test('a URL with credentials is rejected without connecting, and the error does not show them', async (t) => {
  const server = createServer(() => t.fail('the store has connected'));
  const host = await listen(t, server);
  const message =
    'An etcd URL cannot contain credentials. ' +
    "Pass them as the 'username' and 'password' options instead. " +
    'If you meant a directory, start its path with "./".';

  for (const url of [
    `etcd://ann:${secret}@${host}`,
    `etcd://${secret}@${host}`,
    `etcd://ann:a/${secret}@${host}/`,
    `etcd://${host},ann:${secret}@${host}`,
    `https://ann:${secret}@${host}`,
    `ann:${secret}@${host}`,
  ]) {
    assertHidden(t, await t.throwsAsync<RaftError>(openStore(url)), 'target', message);
  }
});
