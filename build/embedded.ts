/**
 * The files that the library carries in its code, because a bundled program has no others: the
 * threads and the pages. `embeddedText` of `src/built-file.ts` reads them.
 *
 * They are compressed, in Base64. Bundlers replace words such as `import.meta`, `typeof window` or
 * `process.env.DEBUG` even inside a string, and would damage plain code.
 */
import { gzipSync } from 'node:zlib';

export interface Source {
  readonly text: string;
  /** The folders of the packages that have code in it. */
  readonly packages: readonly string[];
}

export interface Embedded {
  /** For the option of esbuild. */
  readonly define: Record<string, string>;
  /** The packages that a script has through these files. */
  packagesIn(script: string): string[];
}

/** @param sources By the name of the constant that stands for each. */
export function embed(sources: Record<string, Source>): Embedded {
  const files = Object.entries(sources).map(([name, { text, packages }]) => {
    return { name, packages, base64: gzipSync(text, { level: 9 }).toString('base64') };
  });
  return {
    define: Object.fromEntries(files.map(({ name, base64 }) => [name, JSON.stringify(base64)])),
    packagesIn(script) {
      const joined = script.replaceAll('\\\n', '');
      return files.flatMap(({ base64, packages }) => (joined.includes(base64) ? packages : []));
    },
  };
}
