/** The client, with fake and simulated nodes. */
import '../client/client.test.js';
import '../client/codec.test.js';
import '../client/failure.test.js';
import '../client/reads/holds.test.js';
import '../client/reads/long-reads.both.test.js';
import '../client/reads/reads.test.js';
import '../client/reads/short-cuts.test.js';
import '../client/reads/watches.both.test.js';
import '../client/routing.test.js';
import '../client/writes/batch.test.js';
import '../client/writes/lock-waits.test.js';
import '../client/writes/many-sets.test.js';
import '../client/writes/outcomes.test.js';
import '../client/writes/repeats.test.js';
import '../client/writes/serials.test.js';
import '../client/writes/set-options.test.js';
import '../client/writes/true-outcomes.test.js';
