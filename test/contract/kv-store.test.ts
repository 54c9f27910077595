import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { openRocksKv } from '../../src/io/rocksdb/rocks-kv.ts';
import { FileLog } from '../../src/io/wal/file-log.ts';
import { LogFolder } from '../../src/io/wal/log-folder.ts';
import { MemoryKvStore } from '../support/namespace/memory-kv-store.ts';
import { kvStoreContract } from './kv-store-suite.ts';

const root = await mkdtemp(join(tmpdir(), 'ringfs-kv-'));
let count = 0;
after(() => rm(root, { recursive: true, force: true }));

kvStoreContract('memory', async () => new MemoryKvStore());
kvStoreContract('rocksdb', () => openRocksKv(join(root, String(count++))));
kvStoreContract('log files', () => FileLog.create(new LogFolder(join(root, String(count++))), 16_384));
