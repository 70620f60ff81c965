/** Tests which reads count as the inputs of a state machine if the application has preloads. */
import { realpathSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { probeMachine } from '../../src/replica/node/machine-probe.ts';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';

const files = {
  'preload.cjs': `
    const read = (name) => require('node:fs').readFileSync(__dirname + '/' + name, 'utf8');
    globalThis.readSetting = read;
    require.extensions['.rules'] = (module) => {
      read('loader-cache');
      module._compile(read('fee.rules') + process.env.OF_LOADER, module.filename);
    };
    let onTick;
    globalThis.nextTick = () => new Promise((resolve) => (onTick = resolve));
    setInterval(() => onTick?.(read('metrics')), 1);`,
  'fee.rules': "require('node:fs').readFileSync(__dirname + '/cents'); process.env.OF_RULES;",
  'machine.mjs': `
    import { createRequire } from 'node:module';
    createRequire(import.meta.url)('./fee.rules');
    await nextTick();
    readSetting('setting');
    export const createStateMachine = () => readSetting('initial');`,
  ...{ 'loader-cache': '1', metrics: '1', cents: '1', setting: '1', initial: '1' },
};

test("a read through a preloaded helper counts, but not those of a loader or of a preload's timer", async (t) => {
  const folder = realpathSync(directoryOf(t));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const inheritance = { execArgv: ['--require', join(folder, 'preload.cjs')] };

  const url = pathToFileURL(join(folder, 'machine.mjs')).href;
  const inputs = await probeMachine(url, { inheritance, timeoutMs: hangMs });

  t.false(inputs.isPartial);
  t.deepEqual(
    inputs.files.map((path) => basename(path)),
    ['cents', 'setting', 'initial'],
  );
  t.deepEqual(
    inputs.variables.filter((name) => name.startsWith('env:OF_')),
    ['env:OF_RULES'],
  );
});
