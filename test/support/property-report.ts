/** Parameters for `fc.assert` that put a failure's own error into the message, not in `cause`. */
import * as fc from 'fast-check';

export const withErrorInReport: fc.Parameters<unknown> = {
  noDefaultPlugins: true,
  plugins: [fc.defaultReporter({ includeErrorInReport: true })],
};
