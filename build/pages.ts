/** Bundles web/ to .cache/bundles/web/. */
import { readdirSync, readFileSync } from 'node:fs';
import { bundle } from './bundle.ts';
import type { Source } from './embedded.ts';

/** Users save and share pages, so these carry the licence of balsa, too. */
export async function buildPages(): Promise<Source> {
  const outdir = '.cache/bundles/web';
  const entryPoints = readdirSync('web', { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => /\/page\.\w+$/.test(path))
    .sort();
  const pages = {
    outbase: 'web',
    outdir,
    loader: { '.html': 'copy' },
    logLevel: 'warning',
  } as const;
  const small = { bundle: true, minify: true, charset: 'utf8' } as const;
  const options = { ...pages, ...small, entryPoints: entryPoints.map((path) => `web/${path}`) };
  const packages = await bundle(options, () => ['.']);
  const files = entryPoints
    .map((path) => path.replace(/\.ts$/, '.js'))
    .map((path) => [path, readFileSync(`${outdir}/${path}`, 'utf8')]);
  return { text: JSON.stringify(Object.fromEntries(files)), packages };
}
