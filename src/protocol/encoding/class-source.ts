/**
 * Inspects the source text of a class for state that reflection cannot reach. JavaScript has no
 * other way to ask whether an object has private fields.
 */

/**
 * Matches one token. A slash is a separate token, because only the context shows whether it begins
 * a regular expression.
 */
const tokenPattern =
  /\s+|\/\/.*|\/\*[\s\S]*?\*\/|'(?:[^'\\]|\\[\s\S])*'|"(?:[^"\\]|\\[\s\S])*"|#?[\p{ID_Continue}$\\]+|\+\+|--|[\s\S]/uy;
const regExpRest = /(?:[^\\/[\n]|\\.|\[(?:[^\\\]\n]|\\.)*\])+\//y;
const templateRest = /(?:[^\\`$]|\\[\s\S]|\$(?!\{))*(?:`|\$\{)/y;
/** A slash after such a token is a division. */
const operandEnd =
  /^(?!(?:return|typeof|case|in|of|else|void|throw|yield|await)$)(?:[\p{ID_Continue}$#'"`)\]]|\+\+|--)/u;

/**
 * Returns the tokens of some source text, without comments and white space. Each string, template
 * and regular expression is reduced to a quote, so that its contents are never taken for code.
 */
export function tokensOf(source: string): string[] {
  const tokens: string[] = [];
  const openBraces: ('block' | 'template')[] = [];
  let at = 0;
  const take = (pattern: RegExp): string => {
    pattern.lastIndex = at;
    const text = pattern.exec(source)?.[0] ?? '';
    at += text.length;
    return text;
  };
  while (at < source.length) {
    const token = take(tokenPattern);
    if (/^(?:\s|\/[/*])/.test(token)) continue;
    if (token === '{') openBraces.push('block');
    if (token === '`' || (token === '}' && openBraces.pop() === 'template')) {
      const opensPart = take(templateRest).endsWith('{');
      if (opensPart) openBraces.push('template');
      if (token === '}') tokens.push(')');
      tokens.push(opensPart ? '(' : '"');
    } else {
      const isRegExp = token === '/' && !operandEnd.test(tokens.at(-1) ?? '') && take(regExpRest);
      tokens.push(isRegExp || /^['"]/.test(token) ? '"' : token);
    }
  }
  return tokens;
}

/**
 * Whether a class declares a private instance field. Private methods and static fields do not
 * count, because they hold no state of an instance.
 */
export function declaresPrivateField(tokens: readonly string[]): boolean {
  let depth = 0;
  return tokens.some((token, at) => {
    depth += depthChangeOf(token);
    if (depth !== 1 || !token.startsWith('#')) return false;
    const [before = '', after = ''] = [tokens[at - 1], tokens[at + 1]];
    return !['.', 'static'].includes(before) && !['(', 'in'].includes(after);
  });
}

/**
 * Whether code keeps an instance's state in a `WeakMap`, as TypeScript, Babel, SWC and esbuild do
 * when they compile private fields for an older target. `code` is the tokens, joined by spaces.
 */
export function keepsStateInWeakMap(code: string): boolean {
  if (/private_?(?:field_?init\w*|[gs]et\d*) \( this ,/i.test(code)) return true;
  // `Reflect.set` and lodash's `set` take one argument more than the method of a `WeakMap`.
  const [, ...calls] = code.split(' . set ( this , ');
  return calls.some((rest) => isLastArgument(rest.split(' ')));
}

/** Whether the argument at the start of `tokens` is the last one of its call. */
function isLastArgument(tokens: readonly string[]): boolean {
  let depth = 0;
  for (const [at, token] of tokens.entries()) {
    depth += depthChangeOf(token);
    if (depth < 0) break;
    if (depth === 0 && token === ',') return tokens[at + 1] === ')';
  }
  return true;
}

function depthChangeOf(token: string): number {
  return Number('({['.includes(token)) - Number(')}]'.includes(token));
}
