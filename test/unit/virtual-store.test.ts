/** The promises of a store, under virtual time. */
import '../store/virtual-store.test.js';
