/**
 * The time after which a process or a test step is considered hung. It is generous, because on a
 * slow, busy machine, work can take five times as long. It is slightly less than AVA's own timeout,
 * which would abort all tests together.
 */
export const hangMs = 280_000;
