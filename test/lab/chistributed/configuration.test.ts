/**
 * Tests how the list of nodes is read from a YAML configuration file and command-line overrides by
 * `balsa chi`, which reimplements the teaching tool chistributed. Strict mode accepts only what the
 * original tool accepts.
 */
import { join } from 'node:path';
import test from 'ava';
import { readNodes } from '../../../src/lab/chistributed/configuration.ts';
import { temporaryFolder, transcribe } from './transcript.ts';

async function nodesOf(content: string, ...overrides: readonly string[]): Promise<string[]> {
  await using folder = await temporaryFolder();
  const file = await folder.write('test.conf', content);
  return await readNodes({ file, overrides });
}

test('the nodes option is split at whitespace, keeping the order and dropping duplicates', async (t) => {
  const content = 'node-executable: node dist/node.js\nnodes: node-2  node-1 node-2\tn:3,x\n';

  t.deepEqual(await nodesOf(content), ['node-2', 'node-1', 'n:3,x']);
  t.deepEqual(await nodesOf('nodes: >\n  a\n  b\n'), ['a', 'b']);
});

test('an override replaces a value from the file, and also works without a file', async (t) => {
  t.deepEqual(await nodesOf('nodes: a b', 'nodes=c d', 'other=1'), ['c', 'd']);
  t.deepEqual(await nodesOf('other: 1', 'nodes=a', 'nodes=b'), ['b']);
  t.deepEqual(await readNodes({ overrides: ['nodes=a b'] }), ['a', 'b']);
});

for (const content of [
  'nodes: a, b, c',
  'nodes: a, b,c',
  'nodes: a,b,c',
  'nodes: a , b ,c,',
  'nodes: a; b; c',
  'nodes: [a, b, c]',
  'nodes:\n\t- a\n\t- b\n\t- c\n',
  'nodes:\ta\tb\tc\r\n',
  '\ufeffnodes: “a b c”',
]) {
  test(`the configuration ${JSON.stringify(content)} has three nodes`, async (t) => {
    t.deepEqual(await nodesOf(content), ['a', 'b', 'c']);
  });
}

test('a node name such as 100:R1,R2, which has data after a colon, is not split at its commas', async (t) => {
  t.deepEqual(await nodesOf('nodes: 100:R1,R2'), ['100:R1,R2']);
});

/** The file's content, and the expected error message. F is the file's path. */
const refused: readonly (readonly [string, string])[] = [
  ['other: 1', 'Configuration file F does not include required option nodes'],
  ['nodes:', 'Option nodes must have a value'],
  ['nodes: "  "', 'Option nodes must have a value'],
  ['nodes: [a, b]', 'Option nodes must be a single string of node names separated by spaces'],
  ['nodes: 5', 'Option nodes must be a single string of node names separated by spaces'],
  ['nodes: yes', 'Option nodes must be a single string of node names separated by spaces'],
  ['- a', 'F is not valid YAML'],
  ['just text', 'F is not valid YAML'],
  ['', 'F is not valid YAML'],
  ['a: 1\na: 2', 'F is not valid YAML: line 2: Map keys must be unique'],
];

for (const [content, text] of refused) {
  test(`strict mode rejects the configuration ${JSON.stringify(content)}`, async (t) => {
    await using folder = await temporaryFolder();
    const file = await folder.write('bad.conf', content);

    await t.throwsAsync(readNodes({ file }, { isStrict: true }), {
      code: 'RAFT_INVALID_OPTION',
      message: text.replace('F', file),
    });
  });
}

test('outside strict mode, the error for a missing nodes option explains how to list the nodes', async (t) => {
  await t.throwsAsync(nodesOf('other: 1'), {
    message: /does not include required option 'nodes'\. List the nodes as "nodes: a b c"/,
  });
});

test('an override is rejected unless it has the form name=value', async (t) => {
  for (const override of ['nodes', 'nodes=', '=a', 'nodes=a=b', '=', '']) {
    await t.throwsAsync(readNodes({ overrides: [override] }), {
      code: 'RAFT_INVALID_OPTION',
      message: `Unexpected exception Invalid configuration parameter: ${override}`,
    });
  }
});

test('an invalid configuration is reported on standard output, with exit status 255', async (t) => {
  await using folder = await temporaryFolder();
  const script = await folder.write('a.chi', 'show_queue');
  const file = join(folder.path, 'none.conf');

  const run = await transcribe({ script, configuration: { file } });

  t.is(run.stdout, `ERROR: Unexpected exception Configuration file (${file}) does not exist.\n`);
  t.is(run.stderr, '');
  t.is(run.exitCode, 255);
  t.is(run.cluster, undefined);
});

test('with a configuration, the cluster has exactly the configured nodes, and starting another one fails', async (t) => {
  await using folder = await temporaryFolder();
  const script = await folder.write('a.chi', 'start -n b\nstart -n z\n');

  const run = await transcribe({ script, configuration: { overrides: ['nodes=b a'] } });

  t.is(run.stdout, 'No such node: z\n');
  t.deepEqual(run.cluster?.nodes, ['b', 'a']);
});
