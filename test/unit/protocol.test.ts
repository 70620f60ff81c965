/** Commands, answers and values as bytes. */
import '../legacy/v8-value.both.test.js';
import '../protocol/answer.test.js';
import '../protocol/batch-check.test.js';
import '../protocol/bytes.test.js';
import '../protocol/command.test.js';
import '../protocol/expected-value.test.js';
import '../protocol/ordered-channel.test.js';
import '../protocol/snapshot-format.both.test.js';
import '../protocol/value-bytes.both.test.js';
import '../protocol/value-clone.both.test.js';
import '../protocol/value.test.js';
import '../socket/frames.test.js';
import '../protocol/value-limit.test.js';
