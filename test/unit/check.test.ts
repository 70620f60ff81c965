/** The checker of histories. */
import '../lab/check/brute-force.both.test.js';
import '../lab/check/formats.test.js';
import '../lab/check/history-page.test.js';
import '../lab/check/history.test.js';
import '../lab/check/linearizability.test.js';
import '../lab/check/model.test.js';
import '../lab/check/repeats.test.js';
import '../lab/check/store-check.both.test.js';
import '../lab/text/scanning.test.js';
