/**
 * Rewords an error for the user of the dashboard or `balsa top`. balsa's errors are written for
 * programmers, so their advice names methods and arguments. This file replaces such advice with the
 * name of the equivalent button or command. Options of the store, such as `storeBytesMax`, stay in
 * the text, because an operator can change them.
 */

const rewordings: readonly (readonly [RegExp, string])[] = [
  [/Promote it with promoteNode\(\) first\./, 'Promote it to a voter first.'],
  [/Fix the cause and call restart\(\),.*?restart the nodes\./, 'Fix the cause and restart them.'],
  [/because the call's 'node' option selects this one/, 'because you selected only this one'],
  [/ If you use the 'once' option, .*?store\.delete\(onceRange\)\./, ''],
  [/store\.delete\(onceRange\) or /, ''],
];

export function errorText(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return rewordings.reduce((text, [advice, forPage]) => text.replace(advice, forPage), message);
}
