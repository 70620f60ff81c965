/** The rules of the network. */
import '../network/distribution.test.js';
import '../network/effect.test.js';
import '../network/hold.test.js';
import '../network/laws.test.js';
import '../network/network.test.js';
import '../network/partition.test.js';
import '../network/reach.test.js';
import '../network/router.test.js';
import '../network/rule.test.js';
import '../network/selector.test.js';
