/** The licences of the packages that a bundle contains, from the metafile of esbuild. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Metafile } from 'esbuild';

/** What esbuild reports about one file that it has made. */
export type Output = Metafile['outputs'][string];

/** The folders of the packages that have code in some files of a build. */
export function packagesIn(outputs: readonly Output[]): string[] {
  const paths = outputs
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .map(([path]) => path);
  // The last node_modules of a path counts: a package may lie inside another.
  const folders = paths.flatMap((path) => path.match(/^.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []);
  return [...new Set(folders)].sort();
}

/** The name, the version and all licence files of a package. Throws if it has no such file. */
export function noticeOf(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  const { name, version, license } = JSON.parse(read('package.json'));
  const files = readdirSync(folder).filter((file) => /^(?:licen[cs]e|copying|notice)/i.test(file));
  if (files.length === 0) throw new Error(`${name} has no licence file, so it cannot be bundled`);
  const texts = files.sort().map((file) => read(file).replaceAll('\r\n', '\n').trimEnd());
  return [`== ${name} ${version} (${license}) ==`, ...texts].join('\n\n');
}

/**
 * The notices as a comment of JavaScript or CSS, for a file that is copied without the package.
 * Minifiers keep a comment that begins with `/*!`.
 */
export function noticeComment(folders: string[]): string {
  const text = folders.map(noticeOf).join('\n\n');
  const [end] = text.match(/\*\/|<\/?(?:script|style)|<!--/i) ?? [];
  if (end) throw new Error(`a licence has the text ${end}, which would end its comment in a page`);
  return `/*! This file contains code under these licences.\n\n${text}\n*/\n`;
}

/** The text of the file that lists all bundled packages. */
export function noticeFile(folders: string[]): string {
  const head = 'The files in this folder contain code of other packages, under these licences.';
  return `${[head, ...folders.map(noticeOf)].join('\n\n')}\n`;
}
