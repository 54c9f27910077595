import { mkdtempSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { openRocksKv } from '../../io/rocksdb/rocks-kv.ts';
import type { KvStore } from '../../ports/kv-store.ts';
import { SIGNALS } from '../../text/until-signal.ts';

/** The threads of an open store may add files during the removal. */
const REMOVE_RETRIES_MAX = 5;

/** Runs `work` with a temporary folder in `parent`. A signal removes it too. */
export async function withScratch<T>(parent: string, work: (folder: string) => Promise<T>): Promise<T> {
  let folder: string | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    try {
      if (folder !== undefined) {
        rmSync(folder, { recursive: true, force: true, maxRetries: REMOVE_RETRIES_MAX });
      }
    } finally {
      process.kill(process.pid, signal);
    }
  };
  for (const name of SIGNALS) process.once(name, onSignal);
  try {
    folder = mkdtempSync(path.join(parent, 'ringfs-check-'));
    return await work(folder);
  } finally {
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
    for (const name of SIGNALS) process.off(name, onSignal);
  }
}

export async function withKv<T>(folder: string, name: string, work: (kv: KvStore) => Promise<T>): Promise<T> {
  const kv = await openRocksKv(path.join(folder, name));
  try {
    return await work(kv);
  } finally {
    await kv.close();
  }
}
