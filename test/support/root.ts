/** The folder of the checkout. */
export const root: URL = new URL('../../', import.meta.url);
