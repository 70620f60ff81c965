export default {
  cacheHandler: `${import.meta.dirname}/cache-handler.js`,
  // Without this, each process may keep copies in its own memory.
  cacheMaxMemorySize: 0,
};
