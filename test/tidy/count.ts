/** Prints how many lines of code each module has, without blank lines, comments and tests. */

import { readSources } from './source.ts';

/** The parts of the project. A path belongs to the first part that fits. */
const parts = [
  { name: 'the laboratory', paths: /^src\/lab\// },
  { name: 'the command line', paths: /^src\/cli\// },
  { name: 'the database', paths: /^src\// },
  { name: 'beside them', paths: /^(?:benchmarks|web|workers)\// },
];

const files = readSources(new URL('../../', import.meta.url), /\.(?:ts|css|html)$/)
  .map(({ path, code }) => ({
    part: parts.find(({ paths }) => paths.test(path))?.name,
    // `src/raft/log.ts` is in `src/raft`, `src/lab/sim/world.ts` in `src/lab/sim`.
    module: /^(?:src\/(?:base|features|lab)\/[^/]+|src\/[^/]+|[^/]+)(?=\/)/.exec(path)?.[0] ?? '',
    lines: code.split('\n').filter((line) => line.trim() !== '').length,
  }))
  .filter(({ part }) => part !== undefined);

function print(label: string, counted: typeof files): void {
  const lines = counted.reduce((sum, file) => sum + file.lines, 0);
  console.log(`${label.padEnd(30)}${String(lines).padStart(7)}`);
}

for (const { name } of parts) {
  const inside = files.filter(({ part }) => part === name);
  print(name, inside);
  for (const module of [...new Set(inside.map((file) => file.module))].sort()) {
    print(
      `  ${module}`,
      inside.filter((file) => file.module === module),
    );
  }
}
print('all', files);
