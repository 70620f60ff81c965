/** The build puts the code of the threads here, as strings. */
module.exports = { node: NODE_THREAD, gateway: GATEWAY_THREAD };
