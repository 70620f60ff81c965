/** The path of Debian's Chromium, which the browser tests and the screenshots use. */
export const executablePath = '/usr/bin/chromium';
