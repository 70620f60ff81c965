/**
 * The code of the threads, as constants of the library. A program that is bundled has lost their
 * files. They are compressed, because the library is there twice, and unpacked at their first use.
 */
import { writeFileSync } from 'node:fs';
import { brotliCompressSync, constants } from 'node:zlib';
import { noticeComment } from './notices.js';

const file = 'dist/src/embedded-threads.js';
/** The best quality would add seconds to each build. */
const params = { [constants.BROTLI_PARAM_QUALITY]: 7 };

/**
 * Returns the options of esbuild that define each name as its text.
 * @param {Record<string, string>} texts
 */
export function embedThreads(texts) {
  // The threads have much code in common, so they are smaller together.
  const packed = brotliCompressSync(JSON.stringify(texts), { params }).toString('base64');
  const getters = Object.keys(texts).map((name) => {
    return `  get ${name}() { return (unpacked ??= unpack()).${name}; },`;
  });
  const lines = [
    "import { brotliDecompressSync } from 'node:zlib';",
    'let unpacked;',
    // Inside the function, the licence goes only where the texts go.
    'function unpack() {',
    noticeComment(['node_modules/comlink']),
    `  const packed = Buffer.from('${packed}', 'base64');`,
    '  return JSON.parse(brotliDecompressSync(packed).toString());',
    '}',
    'export const embeddedThreads = {',
    ...getters,
    '};',
  ];
  const code = lines.join('\n');
  // Source maps name files of the repository, so the generated code leads to this one.
  const mappings = code.split('\n').fill('AAAA').join(';');
  const map = { version: 3, sources: ['../../build/embedded-threads.js'], names: [], mappings };
  writeFileSync(`${file}.map`, JSON.stringify(map));
  writeFileSync(file, `${code}\n//# sourceMappingURL=embedded-threads.js.map\n`);
  const names = Object.keys(texts).map((name) => [name, `embeddedThreads.${name}`]);
  return { inject: [file], define: Object.fromEntries(names) };
}
