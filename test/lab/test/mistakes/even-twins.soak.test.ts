/** Every second correct twin. Another file has the others, so that two cores share the work. */
import test from 'ava';
import { isCleared, mistakes } from './catalogue.js';

for (const name of mistakes.filter((_, at) => at % 2 === 0)) {
  test.serial(`2,000 seeds do not accuse the twin of ${name}`, isCleared, name, 2000);
}
