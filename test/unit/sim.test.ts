/** The parts of the simulator and of the nemesis. */
import '../lab/faults/nemesis.test.js';
import '../lab/faults/sentence.test.js';
import '../lab/recording/buffer.test.js';
import '../lab/recording/members.test.js';
import '../lab/recording/scene.test.js';
import '../lab/sim/disk.both.test.js';
import '../lab/sim/file-disk.both.test.js';
import '../lab/sim/ledger.test.js';
import '../lab/sim/verdict.test.js';
import '../lab/sim/wire.test.js';
