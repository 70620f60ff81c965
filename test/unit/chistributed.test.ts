/** Scripts of chistributed, on fake nodes. */
import '../lab/chistributed/answers.test.js';
import '../lab/chistributed/commands.test.js';
import '../lab/chistributed/completion.test.js';
import '../lab/chistributed/configuration.test.js';
import '../lab/chistributed/expectation.test.js';
import '../lab/chistributed/line.test.js';
import '../lab/chistributed/message.test.js';
import '../lab/chistributed/options.test.js';
import '../lab/chistributed/people-commands.test.js';
import '../lab/chistributed/python.test.js';
import '../lab/text/line-reader.test.js';
