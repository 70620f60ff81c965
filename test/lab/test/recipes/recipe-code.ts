/**
 * Loads the code of docs/guide/recipes.md exactly as it is printed, so that it can run in a
 * simulation.
 */
import { exampleFiles, pages } from '../../../docs/markdown.ts';

const AsyncFunction = (async () => {}).constructor;

/** Replaces a piece of a recipe, to see that its test finds the mistake. */
export type Mistake = readonly [right: string, wrong: string];

/** Faults make the recipes warn. */
const quiet = { ...console, warn() {} };

function withMistake(code: string, mistake: Mistake | undefined): string {
  if (mistake === undefined) return code;
  if (!code.includes(mistake[0])) throw new Error(`no recipe has the code ${mistake[0]}`);
  return code.replace(mistake[0], () => mistake[1]);
}

/** Returns a function that a recipe declares. That function can call the other recipes. */
export function functionOf(name: string, mistake?: Mistake) {
  const page = pages.find(({ path }) => path === 'docs/guide/recipes.md');
  const code = page.text.match(/^(?:async )?function \w+\(.*?^}/gms).join('\n');
  return new Function('console', `${withMistake(code, mistake)}\nreturn ${name}`)(quiet);
}

/**
 * Runs a recipe that is a complete file, with `scope` in place of its imports, and resolves to its
 * default export.
 */
export function runFile(name: string, scope: Record<string, unknown>, mistake?: Mistake) {
  const code = withMistake(exampleFiles[name], mistake);
  const body = code.replace(/^import .*$/gm, '').replace('export default', 'return');
  return AsyncFunction('console', ...Object.keys(scope), body)(quiet, ...Object.values(scope));
}
