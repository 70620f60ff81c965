/**
 * The code that controls a worker thread's clock, random numbers, process identity, locale and time
 * zone, while `simulate` checks a user's state machine in that thread (`fresh-thread.ts`).
 *
 * Each of these inputs has a usual value and a varied one, and `isVaried(input)` picks between them
 * on every use. The thread's globals are replaced, because the real locale and time zone belong to
 * the whole process. The code is a string so that no compiler or bundler transforms it.
 */

/** An input that can differ between two nodes, or between two starts of the same node. */
export type ThreadInput = 'clock' | 'random' | 'process' | 'locale' | 'zone';

/**
 * Puts the varied clock after every date that has a four-digit year, and at another time of day.
 */
const clockOffsetMs = Date.UTC(10_000, 5, 20, 21, 37, 11, 389) - Date.UTC(2027, 0, 15, 8);

/** The code that replaces the clocks. Time is frozen at `clockMs`. */
const clock = `
  const offsetMs = () => (isVaried('clock') ? ${clockOffsetMs} : 0);
  const now = () => clockMs + offsetMs();
  Date.now = now;
  performance.now = offsetMs;
  process.uptime = () => offsetMs() / 1000;
  process.hrtime = ([seconds, rest] = [0, 0]) => [Math.floor(process.uptime()) - seconds, 0 - rest];
  process.hrtime.bigint = () => BigInt(offsetMs()) * 1_000_000n;
  Object.defineProperty(performance, 'timeOrigin', { get: now });
  const formats = Intl.DateTimeFormat.prototype;
  const formatOf = Object.getOwnPropertyDescriptor(formats, 'format').get;
  Object.defineProperty(formats, 'format', {
    get() {
      const format = formatOf.call(this);
      return (date = now()) => format(date);
    },
  });
  wrap(formats, 'formatToParts', (real, [date = now()]) => real(date));`;

/**
 * The code that replaces the random number generators. Where the usual number is x, the varied one
 * is 1 - x. The first numbers are close to 0 or 1, so that a rare choice such as
 * `Math.random() < 0.05` differs too.
 */
const random = `
  const { default: crypto } = await import('node:crypto');
  const sequence = (state = 1) => () => (state = (state * 48271) % 2147483647) / 2147483647;
  let next = sequence(seed);
  let extremesLeft = 16;
  const draw = () => {
    const number = caller !== 'query' && extremesLeft-- > 0 ? next() / 64 : next();
    return isVaried('random') ? 1 - number : number;
  };
  const fill = (target, start, end) => {
    const mask = isVaried('random') ? 255 : 0;
    const { buffer = target, byteOffset, byteLength } = target;
    const bytes = new Uint8Array(buffer, byteOffset, byteLength).subarray(start, end);
    for (let at = 0; at < bytes.length; at += 1) bytes[at] = (next() * 256) ^ mask;
    return target;
  };
  Math.random = draw;
  wrap(crypto.webcrypto, 'getRandomValues', (real, args) => fill(real(...args)));
  wrap(crypto, 'randomBytes', (real, args) => (args[1] ? real(...args) : fill(real(...args))));
  wrap(crypto, 'randomFillSync', (real, [target, start = 0, size]) => {
    const unit = target.BYTES_PER_ELEMENT ?? 1;
    return fill(real(target, start, size), start * unit, size && (start + size) * unit);
  });
  wrap(crypto, 'randomInt', (real, args) => {
    if (real(...args) === undefined) return undefined;
    const [min, max] = args[1] === undefined ? [0, args[0]] : args;
    return min + Math.floor(draw() * (max - min));
  });
  crypto.randomUUID = crypto.webcrypto.randomUUID = () =>
    fill(Buffer.alloc(15)).toString('hex').replace(/(.{8})(.{4})(...)(...)/, '$1-$2-4$3-8$4-');
  crypto.randomUUIDv7 = () =>
    now().toString(16).padStart(12, '0').replace(/(.{8})(.{4})/, '$1-$2-7') + crypto.randomUUID().slice(15);`;

/** The varied process id is higher than any real one, so a signal to it reaches no process. */
const identity = `
  const { pid } = process;
  Object.defineProperty(process, 'pid', { get: () => (isVaried('process') ? pid + 2 ** 30 + 1 : pid) });
  wrap((await import('node:os')).default, 'hostname', (real) =>
    isVaried('process') ? 'other-' + real() : real());`;

/**
 * The default locale is appended to the requested ones, so it applies only if none of those is
 * supported. Each kind of operation gets a real locale that differs most from English: Danish for
 * sorting, Turkish for upper and lower case, and Egyptian Arabic for formatting.
 */
const locale = `
  const withLocale = (args, at, other) => {
    const given = Intl.getCanonicalLocales(args[at]);
    const isStated = Intl.NumberFormat.supportedLocalesOf(given).length > 0;
    const filled = [...args];
    filled[at] = isStated ? given : [...given, isVaried('locale') ? other : 'en-US'];
    return filled;
  };
  const localize = (owner, name, at, other) =>
    wrap(owner, name, (real, args) => real(...withLocale(args, at, other)));
  for (const name of Object.getOwnPropertyNames(Intl)) {
    if (Intl[name].supportedLocalesOf) localize(Intl, name, 0, name === 'Collator' ? 'da' : 'ar-EG');
  }
  const collators = {};
  wrap(String.prototype, 'localeCompare', (real, args, text) => {
    if (args.length > 1) return real(...withLocale(args, 1, 'da'));
    // Sorting makes many calls, and the general case is too slow for them.
    const locale = isVaried('locale') ? 'da' : 'en-US';
    return (collators[locale] ??= new Intl.Collator(locale)).compare(text, args[0]);
  });
  for (const name of ['Lower', 'Upper']) localize(String.prototype, 'toLocale' + name + 'Case', 0, 'tr');
  for (const { prototype } of [Number, BigInt]) localize(prototype, 'toLocaleString', 0, 'ar-EG');
  const dateTexts = ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'];
  for (const name of dateTexts) localize(Date.prototype, name, 0, 'ar-EG');
  const language = () => (isVaried('locale') ? 'ar-EG' : 'en-US');
  Object.defineProperties(globalThis.navigator ?? {}, {
    language: { get: language },
    languages: { get: () => [language()] },
  });`;

/**
 * The usual time zone is west of UTC and has daylight saving time. The varied one is east of UTC,
 * by a fractional number of hours. A "wall" time is a date whose UTC fields are the local ones.
 */
const zone = String.raw`
  const [RealDate, RealFormat, dates] = [Date, Intl.DateTimeFormat, Date.prototype];
  const { getTime, getTimezoneOffset } = dates;
  const zoneOf = () => (isVaried('zone') ? 'Asia/Kathmandu' : 'America/Los_Angeles');
  const offsetFormats = {};
  const offsetText = (timeZone, ms) => {
    offsetFormats[timeZone] ??= new RealFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
    return offsetFormats[timeZone].format(ms).split('GMT')[1];
  };
  const offsetAt = (timeZone, ms) => {
    if (!(Math.abs(ms) <= 864e13)) return NaN;
    const text = offsetText(timeZone, ms);
    const [hours, minutes, seconds = 0] = text.slice(1).split(':').map(Number);
    return (text[0] === '+' ? 1000 : -1000) * (hours * 3600 + minutes * 60 + seconds);
  };
  const wallOf = (timeZone, date) =>
    new RealDate(getTime.call(date) + offsetAt(timeZone, getTime.call(date)));
  // A time that is skipped or repeated has the offset from before the change.
  const fromWall = (timeZone, ms) => {
    const offsets = [ms - 864e5, ms + 864e5].map((one) => offsetAt(timeZone, one));
    return ms - (offsets.find((one) => offsetAt(timeZone, ms - one) === one) ?? offsets[0]);
  };
  for (const field of ['FullYear', 'Month', 'Date', 'Day', 'Hours', 'Minutes', 'Seconds']) {
    wrap(dates, 'get' + field, (_, args, date) => wallOf(zoneOf(), date)['getUTC' + field]());
    if (field === 'Day') continue;
    wrap(dates, 'set' + field, (_, args, date) => {
      const timeZone = zoneOf();
      return date.setTime(fromWall(timeZone, wallOf(timeZone, date)['setUTC' + field](...args)));
    });
  }
  wrap(dates, 'getTimezoneOffset', (_, args, date) => -offsetAt(zoneOf(), getTime.call(date)) / 6e4);
  for (const [name, start, end] of [['toString'], ['toDateString', 0, 4], ['toTimeString', 4]]) {
    wrap(dates, name, (real, args, date) => {
      if (Number.isNaN(getTime.call(date))) return real();
      const timeZone = zoneOf();
      const [weekday, day, month, year, time] = wallOf(timeZone, date).toUTCString().split(/,? /);
      const offset = 'GMT' + offsetText(timeZone, date).replace(':', '').slice(0, 5);
      return [weekday, month, day, year, time, offset, '(' + timeZone + ')'].slice(start, end).join(' ');
    });
  }
  const withZone = (real, [locales, options = {}]) => {
    if (options.timeZone !== undefined) return real(locales, options);
    return real(locales, Object.create(Object(options), { timeZone: { value: zoneOf() } }));
  };
  for (const name of dateTexts) wrap(dates, name, withZone);
  wrap(Intl, 'DateTimeFormat', withZone);
  // An ISO date without a time is in UTC. Any other text is local unless it names a zone.
  const hasZone =
    /^([+-]\d\d)?\d{4}(-\d\d){0,2}$|(?<![a-z])(z|utc?|gmt|[ecmp][sd]t)(?![a-z])|:[\d.]+\s*([ap]m\s*)?[+-]\d/i;
  wrap(Date, 'parse', (real, [text]) => {
    const ms = real(text);
    if (hasZone.test(String(text).replace(/\(.*\)/, ''))) return ms;
    return fromWall(zoneOf(), ms - getTimezoneOffset.call(new RealDate(ms)) * 6e4);
  });
  globalThis.Date = dates.constructor = new Proxy(Date, {
    apply: () => new Date().toString(),
    construct(_, args, target) {
      let [value] = args;
      if (args.length === 0) value = now();
      else if (args.length > 1) value = fromWall(zoneOf(), Date.UTC(...args));
      else if (typeof value === 'string') value = Date.parse(value);
      return Reflect.construct(RealDate, [value], target);
    },
  });`;

/**
 * The code that gives `Temporal` the same clock, locale and time zone as `Date`. Of its classes, only
 * `Instant` is formatted in the local time zone. Node.js can be built without `Temporal`.
 */
const temporal = `
  if (globalThis.Temporal) {
    const instant = () => Temporal.Instant.fromEpochMilliseconds(now());
    const zoned = (timeZone = zoneOf()) => instant().toZonedDateTimeISO(timeZone);
    Object.assign(Temporal.Now, {
      instant,
      timeZoneId: zoneOf,
      zonedDateTimeISO: zoned,
      plainDateTimeISO: (timeZone) => zoned(timeZone).toPlainDateTime(),
      plainDateISO: (timeZone) => zoned(timeZone).toPlainDate(),
      plainTimeISO: (timeZone) => zoned(timeZone).toPlainTime(),
    });
    for (const name of Object.getOwnPropertyNames(Temporal)) {
      if (name !== 'Now') localize(Temporal[name].prototype, 'toLocaleString', 0, 'ar-EG');
    }
    wrap(Temporal.Instant.prototype, 'toLocaleString', withZone);
  }`;

/**
 * The statements that install all replacements. They need the variables `isVaried`, `caller`,
 * `clockMs` and `seed`, and define `next`, the source of random numbers, and `sequence`.
 */
export const inputsProgram: string = `
  const wrap = (owner, name, call) => {
    owner[name] = new Proxy(owner[name], {
      apply: (real, self, args) => call((...given) => Reflect.apply(real, self, given), args, self),
      construct: (real, args, target) =>
        call((...given) => Reflect.construct(real, given, target), args),
    });
  };
  ${clock}${random}${identity}${locale}${zone}${temporal}
  (await import('node:module')).syncBuiltinESMExports();`;
