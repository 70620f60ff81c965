/**
 * After this time a process, or a step of a test, counts as hung. It is no speed limit: beside
 * other tests on a slow machine, work takes five times as long as alone. It is a little less than
 * the time limit of ava, which would end all tests at once.
 */
export const hangMs = 280_000;
