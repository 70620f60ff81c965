/** The storages, on simulated disks and real ones. */
import '../storage/disk-log.test.js';
import '../storage/faulty.both.test.js';
import '../storage/file.both.test.js';
import '../storage/full-disk.test.js';
import '../storage/identity.test.js';
import '../storage/memory.both.test.js';
import '../storage/power.both.test.js';
import '../storage/process-mark.test.js';
import '../storage/segments.test.js';
import '../storage/snapshot-files.both.test.js';
import '../storage/wal.test.js';
