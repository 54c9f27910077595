import { checkNamespace, type NamespaceSums } from '../../core/namespace/check/check-namespace.ts';
import type { OnFinding } from '../../core/namespace/check/finding.ts';
import { hashText } from '../../core/namespace/row-hash.ts';
import { checkLog, type LogSummary } from '../../server/meta/maintenance/check-log.ts';
import { StateStore } from '../../server/meta/raft/state-store.ts';
import { copyDump, readDumpFile } from './dump-file.ts';
import { withKv } from './scratch.ts';
import { openStoppedServer } from './stopped-server.ts';

/** Checks the metadata of a stopped server, or of a dump. */

export interface Report {
  readonly what: string;
  readonly index: number;
  readonly namespace: NamespaceSums | undefined;
  readonly log: LogSummary | undefined;
}

export async function checkServer(data: string, scratch: string, onFinding: OnFinding): Promise<Report> {
  const { storage, identity } = await openStoppedServer(data);
  const state = await StateStore.openExisting(storage);
  let log: LogSummary;
  try {
    const kv = await storage.openLog();
    try {
      // A crash during the installation of a snapshot leaves the state ahead of the log. The next
      // start completes the installation, so this is no finding.
      const ahead = state !== undefined && state.installed?.index === state.applied.index;
      log = await checkLog(kv, ahead ? undefined : state?.applied, onFinding);
    } finally {
      await kv.close();
    }
    const { identity: inLog } = log;
    if (
      inLog !== undefined &&
      (inLog.clusterId !== identity.clusterId || inLog.serverId !== identity.serverId)
    ) {
      const detail = `ringfs.json names server ${identity.serverId} of ${identity.clusterId}, the log names ${inLog.serverId} of ${inLog.clusterId}`;
      onFinding({ check: 'log-identity', detail });
    }
    if (state === undefined) {
      onFinding({ check: 'no-state', detail: 'CURRENT names no existing state' });
      return { what: storage.location, index: 0, namespace: undefined, log };
    }
    const namespace = await withKv(scratch, 'sort', (sort) => checkNamespace(state.view, sort, onFinding));
    await checkHash(state, onFinding);
    return { what: storage.location, index: state.applied.index, namespace, log };
  } finally {
    await state?.close();
  }
}

/** Repeats the check of the state hash that a running server makes. */
async function checkHash(state: StateStore, onFinding: OnFinding): Promise<void> {
  const { divergedReason } = state;
  if (divergedReason !== undefined) onFinding({ check: 'condemned', detail: divergedReason });
  const { actualHash, expectedHash } = await state.hashRows(async () => undefined);
  if (expectedHash === undefined || actualHash === expectedHash) return;
  const detail = `the hash of the rows is ${hashText(actualHash)}, but ${hashText(expectedHash)} was stored when they were written`;
  onFinding({ check: 'state-hash', detail });
}

export function checkDump(file: string, scratch: string, onFinding: OnFinding): Promise<Report> {
  return withKv(scratch, 'rows', async (rows) => {
    const { index } = await copyDump(readDumpFile(file), rows);
    const namespace = await withKv(scratch, 'sort', (sort) => checkNamespace(rows, sort, onFinding));
    return { what: file, index, namespace, log: undefined };
  });
}
