/** The errors that the models tell apart by their messages. The previous release has the same wording. */
export const messages = {
  insideTransaction: /was called inside a transaction/,
  futureRevision: /^[Rr]evision \d+ does not exist yet/,
  lockOnMachine: /^submit\(\) does not support the 'lock' option|^lock/,
  otherCommand: /already used for a different write|a different fingerprint|different arguments/,
  serialGivenUp: /settle\(\) cancelled an earlier attempt/,
  resultLost: /its result (?:is too large to return|cannot be returned|is lost)/,
  /** Captures the id of the command for which the journal machine threw. */
  machineThrew: /threw an error: refused (\d+)/,
  jobTimedOut: /^Job .* did not finish within/,
  jobLostWorker: /worker of this attempt/,
  jobInterrupted: /closed before the job finished/,
};
