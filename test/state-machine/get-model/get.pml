/*
 * A model for Spin of the proof in docs/internals/read-path.md. It checks that proof, not the code:
 * whoever changes src/state-machine/reader.ts, or what a node publishes, has to change the model, too.
 *
 * The reader loads one shared word in each step, in the order of `begin` and `copy`. Between any
 * two steps, the nodes may do anything. A read is stale if its revision is older than one that a
 * client had heard of when it began. It is wrong if its value is not that of its revision.
 *
 * Bounds. A, B and C begin in term 1, and D joins in a change of members. There is one key, and one
 * reader. The environment has the other bounds, so that one verifier serves all searches.
 * searches.soak.test.ts says which of them are searched together. The default of each is 0.
 *
 *     WRITES        up to 2
 *     ELECTIONS     up to 2, with one candidate each
 *     RESTARTS      of any node
 *     DIVERGENCES   nodes that are ended for a wrong state
 *     PLAN          the changes of members, see below
 *     KEYS          1: A has a table and versions, frees them, and may get a snapshot. A read of
 *                   any other memory ends with `begin`, as that of a range does
 *     MOVES         1: A also resizes its table once, and moves one version
 *
 * Left out:
 * - Raft's messages. At any later time, a node may vote for the candidate of a term, or take the
 *   whole log that the leader of a term has by then.
 * - The order in which a processor sees the stores of another. Memory is sequentially consistent,
 *   and a node publishes a configuration, or a revision, in one step.
 * - Numbers that wrap around, reads of the past, deadlines, and a directory that passes to another
 *   process.
 *
 * In a copy of this folder, these commands find a stale read and show its steps:
 *
 *     spin -a get.pml && cc -O1 -DSAFETY -DNOREDUCE -o pan pan.c
 *     export WRITES=1 FLAW=5; ./pan -E; ./pan -E -r get.pml.trail
 */

/* FLAW: a check that the reader leaves out, or makes wrongly. */
#define TERM_NOT_READ_AGAIN 1
#define MAJORITY_NOT_COUNTED 2
#define LATER_PROMISE_COUNTS 3
#define OUTGOING_NOT_COUNTED 4
#define OTHERS_NOT_ASKED 5
#define ONLY_VOTERS_ASKED 6
#define FIRST_NODES_COUNTED 7
#define LIST_NOT_TAKEN 8
#define OLDEST_NOT_CHECKED 9
#define TERM_NOT_CHECKED_AFTER_COPY 10
#define ODD_SEQUENCE_ACCEPTED 11
#define SEQUENCE_NOT_READ_AGAIN 12
#define TERM_CHECKED_BEFORE_OLDEST 13

/* FLAW: a rule that the nodes or the supervisor break. */
#define TERM_BEFORE_OWN_ENTRY 14
#define PROMISE_AFTER_VOTE 15
#define CHANGE_NOT_PUBLISHED 16
#define REVISION_AFTER_RESPONSE 17
#define REVISION_BEFORE_VERSION 18
#define NEWEST_LOST_AT_RESTART 19
#define OLDEST_AFTER_FREE 20
#define KEYS_MOVED_WHILE_EVEN 21
#define VERSION_MOVED_IN_SILENCE 22
#define TERM_KEPT_AT_RESTART 23
#define TERM_KEPT_AT_SNAPSHOT 24
#define LISTED_AFTER_START 25
#define NEWEST_NOT_INHERITED 26

/*
 * FLAW: all of these at once. No search needs them, because other checks cover them:
 * - The reader has the memory of each member of the leader.
 * - A node withdraws its term when it stops leading.
 * - A slot keeps its promised term.
 * - A leader that names a voter without a slot publishes no voters.
 */
#define NO_SPARE_RULES 27

/* GOAL: a read that succeeds in this case fails an assertion, which shows that there is one. */
#define READ_AFTER_ELECTION 1
#define READ_IN_JOINT_CONFIGURATION 2
#define READ_AFTER_CHANGE 3
#define READ_AFTER_REUSE_OF_MEMORY 4

/* PLAN: the changes of members. */
#define ADD_D 1 /* ABC, with the learner D in slot 3, joint, ABCD */
#define REPLACE_C 2 /* ABC with the learner D in slot 3, joint, ABD; then C ends */
#define REUSE_SLOT 3 /* ABC, joint, AB; C ends; with the learner D in its slot, joint, ABD */

#define A 0
#define B 1
#define C 2
#define D 3
/* The memory that a slot has after its node was removed. */
#define VACANT 4
#define NONE 7

#define has(set, n) (((set) >> (n)) & 1)
#define count(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3))
#define isMajority(all, some) (2 * count((all) & (some)) > count(all))
#define isQuorum(new, old, some) (isMajority(new, some) && ((old) == 0 || isMajority(old, some)))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define min(a, b) ((a) < (b) -> (a) : (b))

/* ---- The constants of a search ---- */

hidden byte flaw, goal, plan, elections, writes, restarts, divergences, hasKeys, hasMoves;
/* The configurations of the plan, a bit for each node. A log names one by its number. */
hidden byte voters[6], outgoing[6], members[6], lastConfiguration, withoutC, slotOfD;
hidden byte other, holders;

/* ---- Raft ---- */

/* The term of its last entry and the numbers of its entries identify a log (§5.3). */
typedef Log { byte term; byte revision; byte configuration };
#define length(log) (log.revision + log.configuration)
#define isAsNew(a, b) (a.term > b.term || (a.term == b.term && length(a) >= length(b)))

/* By node. */
Log log[4];
byte currentTerm[4], applied[4];
bool leads[4], runs[4];

/* By term. `committed.term` is 0 until an entry of that term is committed. */
Log ofLeader[4], committed[4];
byte candidate[4], votes[4], firstRevision[4];

byte lastTerm = 1, written, restarted, diverged;
bool isCRemoved, isDCreated;

/* ---- Shared memory ---- */

/* state-machine/memory/published.ts */
typedef Published {
  byte term; byte promise; byte revision; byte newest;
  byte voters; byte outgoing; byte members
};
Published memory[5];

/* cluster/store-memories.ts: the memory of each slot. */
byte list[4];

/* The keys of A. The write of a revision has that number as its value and as its address. */
#define COPY 3
#define GARBAGE 9
typedef Version { byte revision; byte before; byte value };
Version versions[4];
byte newestVersion, oldest, sequence;
bool isKeyInTable = true, wasResized, wasDefragmented;

/* ---- What clients know ---- */

/*
 * The newest revision that a client has heard of. In a search with a diverged node, only leaders
 * tell of one: what a follower with a wrong state has shown does not bind a later read.
 */
byte heard;

#include "nodes.pml"
#include "reader.pml"

/* ---- The start ---- */

#define ABC 7
#define AB 3
#define ABD 11
#define ABCD 15

inline addConfiguration(new, old, learners) {
  lastConfiguration++;
  voters[lastConfiguration] = new; outgoing[lastConfiguration] = old;
  members[lastConfiguration] = new | old | learners
}

c_decl {
  \#define setting(name) (getenv(name) ? atoi(getenv(name)) : 0)
}

init {
  byte first;
  d_step {
    c_code {
      flaw = setting("FLAW"); goal = setting("GOAL"); plan = setting("PLAN");
      elections = setting("ELECTIONS"); writes = setting("WRITES"); hasKeys = setting("KEYS");
      restarts = setting("RESTARTS"); divergences = setting("DIVERGENCES");
      hasMoves = setting("MOVES");
    };
    assert(elections <= 2 && writes <= 2);
    voters[0] = ABC; members[0] = ABC;
    if
    :: plan == ADD_D ->
      slotOfD = 3; withoutC = NONE;
      addConfiguration(ABC, 0, 1 << D); addConfiguration(ABCD, ABC, 0); addConfiguration(ABCD, 0, 0)
    :: plan == REPLACE_C ->
      slotOfD = 3; withoutC = 2; members[0] = ABCD; isDCreated = true;
      addConfiguration(ABD, ABC, 0); addConfiguration(ABD, 0, 0)
    :: plan == REUSE_SLOT ->
      slotOfD = 2; withoutC = 2;
      addConfiguration(AB, ABC, 0); addConfiguration(AB, 0, 0);
      addConfiguration(AB, 0, 1 << D); addConfiguration(ABD, AB, 0); addConfiguration(ABD, 0, 0)
    :: else
    fi;
    list[3] = NONE;
    for (other : A .. C + isDCreated) {
      list[other] = other; runs[other] = true; log[other].term = 1;
      currentTerm[other] = 1; memory[other].promise = 1
    };
    candidate[0] = NONE; candidate[1] = NONE;
    ofLeader[1].term = 1; committed[1].term = 1
  };
  /* Unless C leaves, the nodes are alike. */
  if
  :: first = A
  :: plan == REPLACE_C || plan == REUSE_SLOT -> first = C
  fi;
  atomic {
    leads[first] = true;
    publishConfiguration(first);
    memory[first].term = 1;
    run Node(A); run Node(B); run Node(C); run Node(D); run Supervisor(); run Reader()
  }
}
