/** Rings, mailboxes, formats and the small modules. */
import '../actor/control.test.js';
import '../actor/link.test.js';
import '../actor/mailbox.test.js';
import '../actor/restart.test.js';
import '../actor/ring.both.test.js';
import '../cli/store/values.test.js';
import '../due-heap.test.js';
import '../errors.test.js';
import '../format/figures.test.js';
import '../format/plot.test.js';
import '../member-table.test.js';
import '../options.test.js';
import '../prng.test.js';
import '../shared-copy.test.js';
import '../integer.test.js';
