/* The reader, as in src/state-machine/reader.ts. A part of get.pml. */

/*
 * A check that fails ends a try, and the next try is like a read that has waited. So a check is a
 * guard here, which waits until it holds.
 */
proctype Reader() {
  byte nodes[4], known, leader, term, present, slot, promised;
  byte firstSequence, address, value;
  byte heardBefore;

  do
  :: d_step {
      heard > 0 || hasKeys; /* Nothing is older than revision 0. */
      heardBefore = heard;
      for (slot : 0 .. 3) {
        nodes[slot] = (flaw == LIST_NOT_TAKEN -> (slot < 3 -> slot : NONE) : list[slot])
      };
      known = (nodes[3] == NONE -> 3 : 4); slot = 0
    };
    /* `begin`. It may take any node for the leader, and notes its term and its revision. */
    if
    :: d_step { memory[A].term != 0; leader = A; term = memory[leader].term }
    :: d_step { memory[B].term != 0; leader = B; term = memory[leader].term }
    :: d_step { memory[nodes[2]].term != 0; leader = nodes[2]; term = memory[leader].term }
    :: d_step { known == 4 && memory[D].term != 0; leader = D; term = memory[leader].term }
    fi;
    /* A read with a revision that is new enough cannot become stale. Only its copy can be wrong. */
    d_step {
      memory[leader].revision < heardBefore || keepsKeys(leader) || goal != 0;
      present = memory[leader].revision
    };

    /* Check 1. */
    memory[leader].term == term || flaw == TERM_NOT_READ_AGAIN;
    memory[leader].members >> known == 0 || flaw == NO_SPARE_RULES;
    do
    :: d_step {
        slot < known && memory[nodes[slot]].promise != term &&
          !(flaw == LATER_PROMISE_COUNTS && memory[nodes[slot]].promise > term);
        slot++
      }
    :: d_step {
        slot < known && (memory[nodes[slot]].promise == term ||
          (flaw == LATER_PROMISE_COUNTS && memory[nodes[slot]].promise > term));
        promised = promised | 1 << slot; slot++
      };
      /* Both lists of voters are one word. */
      if
      :: d_step {
          (flaw == FIRST_NODES_COUNTED -> isMajority(7, promised) :
            isQuorum(memory[leader].voters,
              (flaw == OUTGOING_NOT_COUNTED -> 0 : memory[leader].outgoing), promised));
          promised = 0; slot = 0
        };
        break
      :: else
      fi
    :: flaw == MAJORITY_NOT_COUNTED && slot == 0 -> break
    od;

    /* Check 2. */
    do
    :: d_step {
        slot < known && (memory[nodes[slot]].newest <= present || flaw == OTHERS_NOT_ASKED ||
          (flaw == ONLY_VOTERS_ASKED &&
            !has(memory[leader].voters | memory[leader].outgoing, slot)));
        slot++
      }
    :: slot == known -> break
    od;
    atomic {
      assert(present >= heardBefore);
      assert(!(goal == READ_AFTER_ELECTION && term > 1));
      assert(!(goal == READ_IN_JOINT_CONFIGURATION && memory[leader].outgoing != 0));
      assert(!(goal == READ_AFTER_CHANGE && leader == D && nodes[2] != C &&
        config(D) == lastConfiguration));
      for (slot : 0 .. 3) { nodes[slot] = 0 };
      slot = 0; known = 0; heardBefore = 0
    };

    /* `copy`. */
    if
    :: keepsKeys(leader) ->
      firstSequence = sequence;
      if
      :: isKeyInTable ->
        address = newestVersion;
        do
        :: versions[address].revision > present -> address = versions[address].before
        :: else -> break
        od;
        atomic { value = versions[address].value; address = 0 }
      :: else -> value = GARBAGE
      fi;

      /* Check 3. */
      (sequence == firstSequence || flaw == SEQUENCE_NOT_READ_AGAIN) &&
        (firstSequence % 2 == 0 || flaw == ODD_SEQUENCE_ACCEPTED);
      memory[leader].term == term || flaw != TERM_CHECKED_BEFORE_OLDEST;
      oldest <= present || flaw == OLDEST_NOT_CHECKED;
      memory[leader].term == term || flaw == TERM_NOT_CHECKED_AFTER_COPY ||
        flaw == TERM_CHECKED_BEFORE_OLDEST;
      d_step {
        assert(value == present);
        assert(!(goal == READ_AFTER_REUSE_OF_MEMORY && oldest > 0 && wasResized && wasDefragmented))
      }
    :: else
    fi;
    d_step { leader = 0; term = 0; present = 0; firstSequence = 0; value = 0 }
  od
}
