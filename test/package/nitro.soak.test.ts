/**
 * Tests applications that bundle balsa with Nitro, or directly with Rollup, which Nitro uses. gRPC
 * is an optional dependency that only a store on etcd needs, and node-resolve is the Rollup plugin
 * that finds packages.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { application, checkTour, serve } from './application.ts';
import { apps, run } from './project.ts';

const files = {
  'routes/tour.js': `import { tour } from '../tour.js';
    export default defineEventHandler(tour);`,
  'routes/item.js': `export default defineEventHandler(async () => {
    await useStorage('data').setItem('colour', 'blue');
    return await useStorage('data').getItem('colour');
  });`,
};

for (const { title, settings, hasGrpc } of [
  { title: 'noExternals, without gRPC', settings: { noExternals: true }, hasGrpc: false },
  { title: 'externals.inline', settings: { externals: { inline: ['balsa'] } }, hasGrpc: true },
]) {
  test.serial(`a Nitro application that bundles balsa works with ${title}`, async (t) => {
    const storage = { data: { driver: 'balsa/unstorage', dataDir: 'items', namespace: 'data' } };
    const config = { compatibilityDate: '2025-01-01', sourceMap: false, storage, ...settings };
    const all = { ...files, 'nitro.config.js': `export default ${JSON.stringify(config)};` };
    const cwd = await application(t, { framework: 'nitro', files: all, hasGrpc });

    await run(cwd, process.execPath, 'node_modules/nitropack/dist/cli/index.mjs', 'build');

    t.false(existsSync(join(cwd, '.output/server/node_modules/balsa')));
    const server = await serve(t, { cwd, output: '.output/server', script: 'index.mjs' });
    await checkTour(t, server, { hasGrpc });
    t.is(await server.text('/item'), 'blue');
  });
}

for (const { options, treeshake } of [
  { options: '{}', treeshake: true },
  { options: "{ exportConditions: ['node'] }", treeshake: false },
  { options: "{ exportConditions: ['node'], mainFields: ['main'] }", treeshake: false },
]) {
  test.serial(
    `a Rollup bundle works without gRPC, using node-resolve with ${options}`,
    async (t) => {
      const config = `import { nodeResolve } from '@rollup/plugin-node-resolve';
    const plugins = [nodeResolve(${options})];
    export default { input: 'app.js', output: { dir: 'out' }, treeshake: ${treeshake}, plugins };`;
      const all = { ...apps, 'rollup.config.js': config };
      const cwd = await application(t, { framework: 'nitro', files: all, hasGrpc: false });

      await run(cwd, process.execPath, 'node_modules/rollup/dist/bin/rollup', '--config');

      t.is((await run(cwd, process.execPath, 'out/app.js')).stdout, 'served served\n');
    },
  );
}
