/**
 * The errors that the models tell apart by their messages. A program may run processes of earlier
 * releases, so each pattern has the current wording first, and then theirs.
 */
export const messages = {
  insideTransaction: /was called inside a transaction/,
  futureRevision: /^[Rr]evision \d+ does not exist yet/,
  lockOnMachine: /^submit\(\) does not support the 'lock' option|^lock/,
  otherCommand:
    /already used for a different write|a different fingerprint|different arguments|another fingerprint/,
  serialGivenUp: /settle\(\) cancelled an earlier attempt|given this write up/,
  resultLost: /its result (?:is too large to return|cannot be returned|is lost)/,
  /** Captures the id of the command for which the journal machine threw. */
  machineThrew: /threw(?: an error)?: refused (\d+)/,
  jobTimedOut: /^Job .* did not finish within|has not ended within/,
  jobLostWorker: /worker of this attempt/,
  jobInterrupted: /closed before the job (?:finished|had ended)/,
};
