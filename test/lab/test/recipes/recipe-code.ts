/** The code of docs/guide/recipes.md, as it stands there, for a simulation. */
import { exampleFiles, pages } from '../../../markdown.js';

const AsyncFunction = (async () => {}).constructor;

/** A function that a recipe declares. */
export function functionOf(name: string) {
  const page = pages.find(({ path }) => path === 'docs/guide/recipes.md');
  const [text] = new RegExp(`^async function ${name}\\(.*?^}`, 'ms').exec(page?.text) ?? [];
  if (text === undefined) throw new Error(`no recipe has the function ${name}`);
  return new Function(`return ${text}`)();
}

/** Runs a recipe that is a file. `scope` stands for its imports. Resolves to its default export. */
export function runFile(name: string, scope: Record<string, unknown>) {
  const body = exampleFiles[name].replace(/^import .*$/gm, '').replace('export default', 'return');
  return AsyncFunction(...Object.keys(scope), body)(...Object.values(scope));
}
