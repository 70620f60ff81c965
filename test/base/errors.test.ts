/**
 * Tests that the error codes match docs/errors.md and the source, and that errors survive being
 * serialized and sent to another thread.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import {
  type ErrorRecord,
  errorCodes,
  isRaftError,
  packError,
  RaftError,
  unpackError,
} from '../../src/base/errors.ts';

const root = new URL('../../', import.meta.url);

/** Maps each error code in docs/errors.md to the text of its section. */
function documentedCodes(markdown: string): Map<string, string> {
  const [, ...sections] = markdown.split(/^## (?=RAFT_)/m);
  return new Map(
    sections.map((section) => {
      const [code = '', ...text] = section.split('\n');
      return [code.trim(), text.join('\n')];
    }),
  );
}

function sourceOf(folder: string): string {
  const texts: string[] = [];
  for (const entry of readdirSync(new URL(folder, root), { withFileTypes: true })) {
    if (entry.isDirectory()) texts.push(sourceOf(`${folder}${entry.name}/`));
    else if (`${folder}${entry.name}` !== 'src/base/errors.ts' && entry.name.endsWith('.ts')) {
      texts.push(readFileSync(new URL(folder + entry.name, root), 'utf8'));
    }
  }
  return texts.join('\n');
}

const documented = documentedCodes(readFileSync(new URL('docs/errors.md', root), 'utf8'));

test('every error code has a heading in docs/errors.md, and every RAFT_ heading there is an error code', (t) => {
  t.deepEqual([...documented.keys()].sort(), [...errorCodes].sort());
  t.is(new Set(errorCodes).size, errorCodes.length);
});

test('the documentation of every error code has the sections Meaning, Outcome and What to do', (t) => {
  for (const [code, text] of documented) {
    for (const part of ['Meaning', 'Outcome', 'What to do']) {
      const [, sentence = ''] = text.split(`- **${part}.** `);
      t.true(sentence.trim().length > 0, `${code} lacks '- **${part}.** …'`);
    }
  }
});

test('every declared error code is used somewhere in src/', (t) => {
  const source = sourceOf('src/');
  const unused = errorCodes.filter((code) => !source.includes(`'${code}'`));

  t.deepEqual(unused, [], 'remove it from src/base/errors.ts and docs/errors.md');
});

test('every error code that is mentioned in src/ is declared', (t) => {
  const named = new Set(sourceOf('src/').match(/\bRAFT_[A-Z_]+/g));
  const known: ReadonlySet<string> = new Set(errorCodes);

  t.deepEqual(
    [...named].filter((code) => !known.has(code)),
    [],
  );
});

test('a RaftError keeps its code, details, cause and stack when it is sent to another thread', (t) => {
  const cause = new RaftError('RAFT_NO_QUORUM', 'n2 did not answer', { details: { nodeId: 'n2' } });
  const error = new RaftError('RAFT_TIMEOUT', 'no answer within 5 ms', {
    cause,
    details: { outcome: 'unknown', timeoutMs: 5 },
  });

  const received = RaftError.fromJSON(structuredClone(error.toJSON()));

  t.true(isRaftError(received, 'RAFT_TIMEOUT'));
  t.is(received.message, error.message);
  t.is(received.stack, error.stack);
  t.deepEqual(received.details, { outcome: 'unknown', timeoutMs: 5 });
  t.true(isRaftError(received.cause, 'RAFT_NO_QUORUM'));
  t.like(received.cause, { details: { nodeId: 'n2' }, stack: cause.stack });
});

test('JSON.stringify() of a RaftError includes its code, message and details', (t) => {
  const error = new RaftError('RAFT_NOT_LEADER', 'n1 leads', { details: { leaderId: 'n1' } });

  t.like(JSON.parse(JSON.stringify({ error })), {
    error: { code: 'RAFT_NOT_LEADER', message: 'n1 leads', details: { leaderId: 'n1' } },
  });
});

test('an error that is not a RaftError keeps its name and code when it is sent to another thread', (t) => {
  const foreign = Object.assign(new TypeError('no memory'), { code: 'ERR_WORKER_OUT_OF_MEMORY' });

  const received = unpackError(structuredClone(packError(foreign)));

  t.like(received, { name: 'TypeError', message: 'no memory', code: 'ERR_WORKER_OUT_OF_MEMORY' });
  t.false(received instanceof RaftError);
  t.false(isRaftError(received));
  t.throws(() => RaftError.fromJSON(packError(foreign)), { code: 'RAFT_BROKEN_INVARIANT' });
});

test('packError() turns a thrown value that is not an Error into a readable message', (t) => {
  t.is(unpackError(packError('just text')).message, 'just text');
  t.is(unpackError(packError(undefined)).message, 'a thrown undefined: undefined');
  t.is(unpackError(packError(Symbol('s'))).message, 'a thrown symbol: Symbol(s)');
  t.is(unpackError(packError(Object.create(null))).message, 'a thrown object');
});

test('toJSON() keeps the message and stack of a cause that comes from another VM context or is a plain object', (t) => {
  const copy = { __proto__: null, name: 'TypeError', message: 'no', stack: 'TypeError: no' };

  for (const cause of [copy, runInNewContext('new TypeError("no")')]) {
    const record = new RaftError('RAFT_TIMEOUT', 'late', { cause }).toJSON();

    t.deepEqual(record.cause, { name: 'TypeError', message: 'no', stack: cause.stack });
  }
});

test('packError() truncates a circular chain of causes instead of looping forever', (t) => {
  const error = new Error('outer');
  error.cause = new Error('inner', { cause: error });

  let depth = 0;
  let record: ErrorRecord | undefined = packError(error);
  for (; record; record = record.cause) depth++;

  t.is(depth, 9);
});

test('isRaftError() recognizes an Error by its code, even if it is not an instance of RaftError', (t) => {
  const copy = Object.assign(new Error('from another thread'), { code: 'RAFT_LOG_FULL' });

  t.true(isRaftError(copy));
  t.true(isRaftError(copy, 'RAFT_LOG_FULL'));
  t.false(isRaftError(copy, 'RAFT_TIMEOUT'));
  t.false(isRaftError({ code: 'RAFT_LOG_FULL' }));
  t.false(isRaftError(new Error('no code')));
});

test('an error from another loaded copy of balsa passes instanceof RaftError', async (t) => {
  const { href } = new URL('../../src/base/errors.ts?copy', import.meta.url);
  const copy = await import(href);

  t.true(new copy.RaftError('RAFT_TIMEOUT', 'late') instanceof RaftError);
  t.false(Object.assign(new Error('late'), { code: 'RAFT_TIMEOUT' }) instanceof RaftError);
});

test('instanceof with a subclass of RaftError matches only instances of that subclass', (t) => {
  class OwnError extends RaftError {}

  t.true(new OwnError('RAFT_TIMEOUT', 'late') instanceof OwnError);
  t.false(new RaftError('RAFT_TIMEOUT', 'late') instanceof OwnError);
});
