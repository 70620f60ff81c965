/**
 * Tests which changes count as changed code. The state machine is large and returns no results, so
 * after a crash it opens if and only if its identity is the same. Each release is in another folder.
 */

import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { bundleFile } from '../../../src/built-file.ts';
import { createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import {
  type Code,
  crash,
  deploy,
  large,
  type Release,
  refusal,
  totalOf,
} from './fixtures/till.ts';

interface Dependency {
  /** The module that exports `fee`. If that is an object, `apply` calls its `valueOf`. */
  readonly imported: string;
  readonly filesOf: (cents: number) => Record<string, string | Uint8Array>;
}

/** A WebAssembly module whose export `cents` returns a number below 64. */
function wasmOf(cents: number): Uint8Array {
  const head = Buffer.from('0061736d010000000105016000017f03020100070901', 'hex');
  return Uint8Array.of(...head, 5, ...Buffer.from('cents'), 0, 0, 10, 6, 1, 4, 0, 65, cents, 11);
}

const loader =
  "import { createRequire } from 'node:module'; const load = createRequire(import.meta.url);";
const nested = (cents: number) => ({
  'rules.cjs': "module.exports = require('./cents.cjs');",
  'cents.cjs': `module.exports = ${cents};`,
});
const dependencies: Record<string, Dependency> = {
  'a CommonJS module that is loaded with createRequire': {
    imported: `${loader} export const fee = load('./rules.cjs');`,
    filesOf: nested,
  },
  'a JSON module': {
    imported: "export { default as fee } from './cents.json' with { type: 'json' };",
    filesOf: (cents) => ({ 'cents.json': String(cents) }),
  },
  'a source-phase import': {
    imported: `import source rules from './rules.wasm';
      export const fee = new WebAssembly.Instance(rules).exports.cents();`,
    filesOf: (cents) => ({ 'rules.wasm': wasmOf(cents) }),
  },
  'the import target of a package that also has a require target': {
    imported: "export { fee } from 'rules';",
    filesOf: (cents) => ({
      'rules/package.json': '{ "exports": { "import": "./new.mjs", "require": "./old.cjs" } }',
      'rules/old.cjs': 'exports.fee = 0;',
      'rules/new.mjs': `export const fee = ${cents};`,
    }),
  },
  'a file with a computed name': {
    imported: `import { readFile } from 'node:fs/promises';
      export const fee = Number(await readFile(new URL('ce' + 'nts', import.meta.url)));`,
    filesOf: (cents) => ({ cents: String(cents) }),
  },
  'a module that apply() loads': {
    imported: `${loader} export const fee = { valueOf: () => load('./rules.cjs') };`,
    filesOf: nested,
  },
  'an ES module that apply() loads': {
    imported: `${loader} export const fee = { valueOf: () => load('./rules.mjs').cents };`,
    filesOf: (cents) => ({
      'rules.mjs': "export * from './cents.mjs';",
      'cents.mjs': `export const cents = ${cents};`,
    }),
  },
  'a file that apply() reads': {
    imported: `import { readFileSync } from 'node:fs';
      export const fee = { valueOf: () => Number(readFileSync(new URL('cents', import.meta.url))) };`,
    filesOf: (cents) => ({ cents: String(cents) }),
  },
};

function releaseOf(t: ExecutionContext, dataDir: string, uses: Dependency, cents: number): Release {
  const release = deploy(t, dataDir, { ...large, imported: uses.imported });
  const pathOf = (name: string): string => fileURLToPath(new URL(name, release.stateMachine));
  for (const name of ['rules', 'node_modules']) mkdirSync(pathOf(name));
  symlinkSync(pathOf('rules'), pathOf('node_modules/rules'), 'junction');
  for (const [name, text] of Object.entries(uses.filesOf(cents))) writeFileSync(pathOf(name), text);
  return { ...release, size: 1 };
}

for (const [title, uses] of Object.entries(dependencies)) {
  test.serial(`the code includes ${title}, but not its path or its thread @slow`, async (t) => {
    const dataDir = directoryOf(t);
    await crash({ ...releaseOf(t, dataDir, uses, 0), threads: 1 });

    await t.throwsAsync(totalOf(releaseOf(t, dataDir, uses, 5)), refusal);
    t.is(await totalOf(releaseOf(t, dataDir, uses, 0)), 300);

    // The changed code is now responsible for the log.
    await crash(releaseOf(t, dataDir, uses, 5));
    await t.throwsAsync(totalOf(releaseOf(t, dataDir, uses, 0)), refusal);
    t.is(await totalOf(releaseOf(t, dataDir, uses, 5)), 585);
  });
}

for (const title of [
  'a CommonJS module that is loaded with createRequire',
  'a module that apply() loads',
]) {
  test.serial(
    `the code includes ${title}, even if the application has loaded it @slow`,
    async (t) => {
      const dataDir = directoryOf(t);
      const loaded = async (cents: number): Promise<Release> => {
        const release = releaseOf(t, dataDir, dependencies[title] as Dependency, cents);
        createRequire(release.stateMachine)('./rules.cjs');
        await import(release.stateMachine.href);
        return release;
      };
      await crash(await loaded(0));

      await t.throwsAsync(totalOf(await loaded(5)), refusal);
      t.is(await totalOf({ ...(await loaded(0)), threads: 1 }), 300);
    },
  );
}

test.serial(
  'a thread that has imported a module keeps its code when the file changes @slow',
  async (t) => {
    const release = { ...deploy(t, directoryOf(t), large), size: 1 };
    await crash(release);
    writeFileSync(new URL('fee.mjs', release.stateMachine), 'export const fee = 5;');

    await crash(release);

    await t.throwsAsync(totalOf({ ...release, threads: 1 }), refusal);
    t.is(await totalOf(release), 600);
  },
);

test.serial(
  'a state machine is unchanged if another that shares a module changes @slow',
  async (t) => {
    const { stateMachine: till, ...options } = { ...deploy(t, directoryOf(t), large), size: 1 };
    const beside = (name: string): URL => {
      writeFileSync(new URL(name, till), `${readFileSync(till)} // ${name}`);
      return new URL(name, till);
    };
    {
      const machines = { other: beside('first.mjs'), till };
      await using cluster = await createCluster({ ...options, threads: 1, machines });
      await cluster.machine('till').submit(300);
      await cluster.crash('n1', { restart: false });
    }

    const machines = { till, other: beside('second.mjs') };
    await using cluster = await createCluster({ ...options, machines });

    t.is(await cluster.machine('till').query(null), 300);
  },
);

test.serial(
  'with the worker option, the code includes the files that it reads @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const worker = bundleFile('workers/replica-bundle.js');
    const uses = dependencies['a file with a computed name'] as Dependency;
    const withFee = (cents: number) => ({
      ...releaseOf(t, dataDir, uses, cents),
      threads: 1,
      worker,
    });
    await crash(withFee(0));

    await t.throwsAsync(totalOf(withFee(5)), refusal);
    t.is(await totalOf(withFee(0)), 300);
  },
);

test.serial(
  "the code includes the imports of a module that only the application's thread can run @slow",
  async (t) => {
    const dataDir = directoryOf(t);
    const uses: Dependency = {
      // A worker thread cannot change its directory.
      imported: "export * from './cents.mjs'; process.chdir('.');",
      filesOf: (cents) => ({ 'cents.mjs': `export const fee = ${cents};` }),
    };
    const totals = [0, 5, 0].map((cents, step) =>
      outputOf(
        releaseOf(t, dataDir, uses, cents),
        `await import(options.stateMachine);
        const cluster = await createCluster(options).catch(({ code }) => end(code));
        if (${step} === 0) await cluster.submit(300);
        end(await cluster.query(null));`,
      ),
    );

    t.deepEqual(totals, ['300', refusal.code, '300']);
  },
);

const ownFiles: Record<string, string> = {
  'appends to': "fs.appendFileSync(file, '.'); fs.readFileSync(file);",
  overwrites: 'fs.writeFileSync(file, String(process.pid)); fs.readFileSync(file);',
  'counts in':
    'fs.writeFileSync(file, String(Number(fs.existsSync(file) && fs.readFileSync(file)) + 1));',
  'creates once':
    "if (!fs.existsSync(file)) fs.writeFileSync(file, 'cache'); fs.readFileSync(file);",
};
const withFile = "import * as fs from 'node:fs'; const file = new URL('own', import.meta.url);";
for (const [title, code] of Object.entries(ownFiles)) {
  test.serial(
    `a module that ${title} a file and reads it is unchanged after a crash @slow`,
    (t) => {
      const imported = `${withFile} ${code} export const fee = 0;`;
      const release = { ...deploy(t, directoryOf(t), { ...large, imported }), threads: 3 };
      const totals = [0, 1].map((step) =>
        outputOf(
          release,
          `const cluster = await createCluster(options).catch(({ code }) => end(code));
        if (${step} === 0) await cluster.submit(300);
        await cluster.restart('followers');
        end(await cluster.query(null));`,
        ),
      );

      t.deepEqual(totals, ['300', '300']);
    },
  );
}

const rewrites: Record<string, readonly [written: string, shape: Code]> = {
  'as it was is code': ['fee', large],
  'with other contents is configuration': ["fee + ' ' + Math.random()", {}],
};
for (const [title, [written, shape]] of Object.entries(rewrites)) {
  test.serial(`a file that a module reads and writes back ${title} @slow`, async (t) => {
    const dataDir = directoryOf(t);
    const imported = `${withFile} export const fee = parseInt(fs.readFileSync(file));
      fs.writeFileSync(file, String(${written}));`;
    const withFee = (cents: number): Release => {
      const release = deploy(t, dataDir, { ...shape, imported });
      writeFileSync(new URL('own', release.stateMachine), String(cents));
      return { ...release, size: 1 };
    };
    await crash(withFee(0));

    await t.throwsAsync(totalOf(withFee(5)), refusal);
    t.is(await totalOf(withFee(0)), 300);
  });
}

test.serial('a temporary file that snapshot() reads is not part of the code @slow', async (t) => {
  const path = JSON.stringify(join(directoryOf(t), 'export'));
  const members = `snapshot() {
    const fs = process.getBuiltinModule('node:fs');
    fs.writeFileSync(${path}, total + ' ' + ${large.padding});
    try { return fs.readFileSync(${path}); } finally { fs.rmSync(${path}); }
  }`;
  const release = { ...deploy(t, directoryOf(t), { ...large, members }), size: 1 };
  await crash(release);

  t.is(await totalOf(release), 300);
});

const variables: Record<string, { readonly imported: string; readonly change: string }> = {
  'a global variable': {
    imported: 'export const fee = { valueOf: () => globalThis.till.fee };',
    change: 'globalThis.till = { fee };',
  },
  'an argument': {
    imported: 'export const fee = { valueOf: () => Number(process.argv[2]) };',
    change: 'process.argv[2] = String(fee);',
  },
  'a variable of an imported env': {
    imported: `import { env } from 'node:process';
      export const fee = { valueOf: () => Number(env.TILL_FEE) };`,
    change: 'process.env.TILL_FEE = fee;',
  },
};
for (const [title, { imported, change }] of Object.entries(variables)) {
  test.serial(`the configuration includes ${title} that only apply() reads @slow`, (t) => {
    const release = { ...deploy(t, directoryOf(t), { imported }), size: 1 };
    const totals = [0, 5, 0].map((cents, step) =>
      outputOf(
        release,
        `const fee = ${cents}; ${change}
        const cluster = await createCluster(options).catch(({ code }) => end(code));
        if (${step} === 0) await cluster.submit(300);
        end(await cluster.query(null));`,
      ),
    );

    t.deepEqual(totals, ['300', refusal.code, '300']);
  });
}

test.serial('fake timers that are active while a store opens can be removed again @slow', (t) => {
  const output = outputOf(
    { ...deploy(t, directoryOf(t), { imported: `${withFile} export const fee = 0;` }), size: 1 },
    `import { mock } from 'node:test';
    import { setTimeout } from 'node:timers/promises';
    const real = setTimeout;
    mock.timers.enable({ apis: ['setTimeout'] });
    await createCluster(options);
    const isFake = process.getBuiltinModule('node:timers/promises').setTimeout !== real;
    mock.timers.reset();
    end(isFake && setTimeout === real);`,
  );

  t.is(output, 'true');
});

/** Runs a program in a new process. Its `end` prints a value and exits without closing anything. */
function outputOf(release: Release, program: string): string {
  const script = `
    import { createCluster } from ${JSON.stringify(import.meta.resolve('../../../src/index.ts'))};
    const options = { ...${JSON.stringify(release)}, stateMachine: new URL('${release.stateMachine}') };
    const end = (value) => (process.stdout.write(String(value)), process.exit());
    ${program}`;
  const flags = ['--input-type=module', '-e', script];
  const { stdout, stderr } = spawnSync(process.execPath, flags, {
    encoding: 'utf8',
    timeout: hangMs,
  });
  return stdout || stderr;
}
