/** The state machine of the store. */
import '../store/contents.test.js';
import '../store/leases/deadlines.both.test.js';
import '../store/leases/leases.both.test.js';
import '../store/leases/locks.both.test.js';
import '../store/leases/store-time.test.js';
import '../store/machine-host.test.js';
import '../store/model.both.test.js';
import '../store/partial-snapshot.test.js';
import '../store/pauses.both.test.js';
import '../store/records/history.test.js';
import '../store/records/range-read.both.test.js';
import '../store/records/records.both.test.js';
import '../store/records/slab.test.js';
import '../store/sessions/evicted-names.test.js';
import '../store/sessions/session.test.js';
import '../store/snapshot.both.test.js';
import '../store/state-machine.test.js';
