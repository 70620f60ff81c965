/* The nodes and the supervisor: Raft, and what they publish. A part of get.pml. */

#define slotsOf(nodes) (((nodes) & 7) | (has(nodes, D) << slotOfD))
#define config(n) log[n].configuration
#define knownRevision(n) min(log[n].revision, committed[log[n].term].revision)
#define keepsKeys(n) (hasKeys && n == A)

inline copyLog(to, from) {
  to.term = from.term; to.revision = from.revision; to.configuration = from.configuration
}

inline enterTerm(n, t) {
  if
  :: t > currentTerm[n] -> currentTerm[n] = t; leads[n] = false
  :: else
  fi;
  if
  :: flaw != PROMISE_AFTER_VOTE -> memory[n].promise = t
  :: else
  fi
}

inline publishConfiguration(n) {
  if
  :: isCRemoved && has(members[config(n)], C) && flaw != NO_SPARE_RULES ->
    memory[n].voters = 0; memory[n].outgoing = 0; memory[n].members = 0
  :: else ->
    memory[n].voters = slotsOf(voters[config(n)]);
    memory[n].outgoing = slotsOf(outgoing[config(n)]);
    memory[n].members = slotsOf(members[config(n)])
  fi
}

/* Commits each log that a quorum has, if it ends with an entry of term `t` (§5.4.2). */
#define holds(m, t, n) (log[m].term == t && length(log[m]) >= length(log[n]))
inline advanceCommit(t) {
  for (other : A .. D) {
    holders = holds(A, t, other) | holds(B, t, other) << B |
      holds(C, t, other) << C | holds(D, t, other) << D;
    if
    :: log[other].term == t && isAsNew(log[other], committed[t]) &&
      isQuorum(voters[ofLeader[t].configuration], outgoing[ofLeader[t].configuration], holders) ->
      copyLog(committed[t], log[other])
    :: else
    fi
  };
  holders = 0
}

inline vote(n, t) {
  d_step {
    runs[n] && t <= lastTerm && currentTerm[n] < t && ofLeader[t].term < t &&
      has(members[ofLeader[t].configuration], n) && isAsNew(ofLeader[t], log[n]);
    enterTerm(n, t);
    votes[t] = votes[t] | 1 << n
  }
}

inline follow(n, t) {
  d_step {
    runs[n] && ofLeader[t].term == t && currentTerm[n] <= t && !isAsNew(log[n], ofLeader[t]) &&
      (has(members[ofLeader[t].configuration], n) || n == C);
    enterTerm(n, t);
    copyLog(log[n], ofLeader[t]);
    advanceCommit(t)
  }
}

inline publishRevision(n) {
  memory[n].revision = applied[n];
  memory[n].newest = max(memory[n].newest, applied[n])
}

/* Clients hear of a revision as early as they can. */
inline respond(n) {
  if
  :: flaw != REVISION_AFTER_RESPONSE -> publishRevision(n)
  :: else
  fi;
  heard = (leads[n] || divergences == 0 -> max(heard, applied[n]) : heard)
}

inline addVersion(number, previous) {
  versions[number].revision = number;
  versions[number].before = previous;
  versions[number].value = number;
  newestVersion = number
}

/* Another key gets the memory at once. */
inline freeVersion(address) {
  versions[address].revision = 0; versions[address].before = 0; versions[address].value = GARBAGE
}

/* A new table takes the memory of the old one, and is filled from a snapshot. */
inline replaceKeys(number) {
  d_step { isKeyInTable = false; sequence = 0 };
  d_step {
    for (other : 0 .. COPY) { freeVersion(other) };
    addVersion(number, number); isKeyInTable = true
  };
  oldest = number
}

inline withdrawTerm(n, exception) {
  memory[n].term = (flaw == exception -> memory[n].term : 0)
}

#define mayRestart(n) (runs[n] && restarted < restarts && applied[n] > 0)

inline beginRestart(n) {
  restarted++; leads[n] = false;
  withdrawTerm(n, TERM_KEPT_AT_RESTART)
}

inline endRestart(n) {
  applied[n] = 0; memory[n].revision = 0;
  memory[n].newest = (flaw == NEWEST_LOST_AT_RESTART -> 0 : memory[n].newest)
}

proctype Node(byte n) {
  byte address;
  do
  /* An election. */
  :: d_step {
      runs[n] && lastTerm <= elections && has(voters[config(n)] | outgoing[config(n)], n);
      lastTerm++;
      withdrawTerm(n, NO_SPARE_RULES);
      enterTerm(n, lastTerm);
      candidate[lastTerm] = n; votes[lastTerm] = 1 << n;
      copyLog(ofLeader[lastTerm], log[n])
    }
  :: vote(n, 2)
  :: vote(n, 3)
  :: d_step {
      runs[n] && candidate[currentTerm[n]] == n &&
        isQuorum(voters[config(n)], outgoing[config(n)], votes[currentTerm[n]]);
      leads[n] = true;
      log[n].term = currentTerm[n];
      copyLog(ofLeader[currentTerm[n]], log[n]);
      firstRevision[currentTerm[n]] = log[n].revision;
      votes[currentTerm[n]] = 0; candidate[currentTerm[n]] = 0
    }
  /* replica/read-gate.ts */
  :: d_step {
      runs[n] && leads[n] && memory[n].term != currentTerm[n] &&
        (flaw == TERM_BEFORE_OWN_ENTRY ||
          (committed[currentTerm[n]].term != 0 && applied[n] >= firstRevision[currentTerm[n]]));
      publishConfiguration(n);
      memory[n].term = currentTerm[n]
    }
  :: d_step { runs[n] && !leads[n] && memory[n].term != 0; withdrawTerm(n, NO_SPARE_RULES) }

  /* Replication. */
  :: d_step {
      runs[n] && leads[n] && written < writes;
      written++; log[n].revision++; ofLeader[currentTerm[n]].revision++
    }
  :: d_step {
      runs[n] && leads[n] && config(n) < lastConfiguration &&
        committed[currentTerm[n]].term != 0 &&
        committed[currentTerm[n]].configuration == config(n) &&
        (isDCreated || !has(members[config(n) + 1], D));
      config(n)++; ofLeader[currentTerm[n]].configuration++;
      if
      :: flaw != CHANGE_NOT_PUBLISHED -> publishConfiguration(n)
      :: else
      fi
    }
  :: follow(n, 1)
  :: follow(n, 2)
  :: follow(n, 3)

  /* A node applies a write. A follower that shows nothing new could only make the reader wait. */
  :: d_step {
      runs[n] && !keepsKeys(n) && leads[n] && applied[n] < knownRevision(n);
      applied[n]++; respond(n)
    }
  :: d_step {
      runs[n] && !keepsKeys(n) && !leads[n] && divergences == 0 && heard < knownRevision(n);
      applied[n] = knownRevision(n); respond(n)
    }
  :: runs[n] && keepsKeys(n) && applied[n] < knownRevision(n) ->
    address = applied[n] + 1;
    if
    :: flaw == REVISION_BEFORE_VERSION -> d_step { applied[n] = address; respond(n) }
    :: else
    fi;
    d_step { addVersion(address, newestVersion) };
    d_step { applied[n] = address; respond(n); address = 0 }

  /* What a flaw has put off. */
  :: d_step { runs[n] && flaw == PROMISE_AFTER_VOTE; memory[n].promise = currentTerm[n] }
  :: d_step { runs[n] && flaw == REVISION_AFTER_RESPONSE; publishRevision(n) }

  /* The history forgets a change, and frees the version that it has replaced. */
  :: d_step {
      runs[n] && keepsKeys(n) && oldest < applied[n];
      address = versions[oldest + 1].before;
      oldest = oldest + (flaw != OLDEST_AFTER_FREE)
    };
    d_step { freeVersion(address); address = 0 };
    oldest = oldest + (flaw == OLDEST_AFTER_FREE)
  /* state-machine/keys/key-table.ts: a part of the table gets new slots. */
  :: d_step {
      runs[n] && keepsKeys(n) && hasMoves && !wasResized;
      wasResized = true;
      sequence = sequence + (flaw != KEYS_MOVED_WHILE_EVEN)
    };
    isKeyInTable = false;
    isKeyInTable = true;
    sequence = sequence + 1 + (flaw == KEYS_MOVED_WHILE_EVEN)
  /* state-machine/keys/defragmenter.ts: a version that the history has passed moves. */
  :: d_step {
      runs[n] && keepsKeys(n) && hasMoves && !wasDefragmented && oldest == applied[n];
      wasDefragmented = true;
      address = newestVersion;
      versions[COPY].revision = address; versions[COPY].value = address;
      newestVersion = COPY
    };
    sequence = sequence + (flaw == VERSION_MOVED_IN_SILENCE -> 0 : 2);
    d_step { freeVersion(address); address = 0 }

  /* A deposed leader may get a snapshot while its term is still published. */
  :: d_step {
      runs[n] && keepsKeys(n) && !leads[n] && applied[n] < knownRevision(n);
      address = knownRevision(n);
      withdrawTerm(n, TERM_KEPT_AT_SNAPSHOT)
    };
    replaceKeys(address);
    d_step { applied[n] = address; respond(n); address = 0 }
  /* A restart keeps term and log, and loses the state, if there is one. */
  :: d_step { mayRestart(n) && !keepsKeys(n); beginRestart(n); endRestart(n) }
  :: d_step { mayRestart(n) && keepsKeys(n); beginRestart(n) };
    replaceKeys(0);
    d_step { endRestart(n) }
  /*
   * cluster/corruption-monitor.ts ends a node whose state is wrong, and withdraws its revision.
   * Check 2 then misses what it has acknowledged. Only this makes a read depend on check 1.
   */
  :: d_step {
      runs[n] && diverged < divergences && memory[n].newest > 0;
      diverged++; runs[n] = false; memory[n].term = 0; memory[n].newest = 0
    }
  od
}

/* cluster/store-memories.ts */
inline occupy(slot, heir) {
  if
  :: list[slot] != NONE ->
    memory[heir].newest = (flaw == NEWEST_NOT_INHERITED -> 0 : memory[list[slot]].newest);
    memory[heir].promise = (flaw == NO_SPARE_RULES -> 0 : memory[list[slot]].promise)
  :: else
  fi;
  list[slot] = heir
}

#define isCommitted(number) (committed[1].configuration >= number || \
  committed[2].configuration >= number || committed[3].configuration >= number)

proctype Supervisor() {
  do
  :: d_step {
      plan != 0 && !isCRemoved && isCommitted(withoutC);
      isCRemoved = true; runs[C] = false;
      leads[C] = false; applied[C] = 0; currentTerm[C] = 0;
      log[C].term = 0; log[C].revision = 0; config(C) = 0;
      occupy(C, VACANT)
    }
  :: d_step {
      !isDCreated && (plan == ADD_D || isCRemoved);
      isDCreated = true; runs[D] = true;
      if
      :: flaw != LISTED_AFTER_START -> occupy(slotOfD, D)
      :: else
      fi
    }
  :: d_step { isDCreated && list[slotOfD] != D; occupy(slotOfD, D) }
  od
}
