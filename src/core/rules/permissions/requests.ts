import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import type { MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { R_OK, X_OK } from '../../access/permission.ts';
import { inodesRead } from '../subtree.ts';
import { denied, type KeyRights } from './key-rights.ts';

type RequestBody = NonNullable<MetaRequest['body']>;

type Test = (key: KeyRights, attr: Attr) => Promise<boolean>;

const reaches: Test = (key, attr) => key.reaches(attr);
/** What du(1) needs of a directory. */
export const maySum: Test = (key, attr) => key.may(attr, R_OK | X_OK);

/**
 * How each kind of request is judged. A test must hold for each inode that the request names. A new
 * kind does not compile until it is here.
 *
 * - `answer`: reads.ts screens its answer.
 * - `handler`: its handler leaves out, or refuses, what the key may not have.
 * - `free`: it tells nothing of an inode, or no client may send it.
 */
export const JUDGED_BY: Readonly<Record<RequestBody['$case'], Test | 'answer' | 'handler' | 'free'>> = {
  lookup: 'answer',
  getAttr: 'answer',
  readDir: 'answer',
  getChunks: 'answer',
  getXattr: 'answer',
  getXattrs: 'answer',
  listXattr: 'answer',
  getLock: (key, attr) => key.mayOpen(attr),
  listUsage: maySum,
  listQuotas: reaches,
  wantCredit: reaches,
  statFs: reaches,
  pathSettings: reaches,
  commit: 'handler',
  wantDelegation: 'handler',
  noteReads: 'handler',
  getUsage: 'handler',
  readAt: 'handler',
  getGuard: 'handler',
  listSnapshots: 'handler',
  readVersions: 'handler',
  purgeOwn: 'handler',
  readChanges: 'handler',
  // Each read of the snapshot is checked.
  holdTree: 'free',
  // These concern only what the session has already.
  lockWait: 'free',
  looked: 'free',
  reclaim: 'free',
  paused: 'free',
  releasesFinished: 'free',
  recallAck: 'free',
  openInodesReply: 'free',
  returnCredit: 'free',
  hello: 'free',
  ping: 'free',
  goodbye: 'free',
  topology: 'free',
  knownBlocks: 'free',
  changeSnapshots: 'free',
  changeQuota: 'free',
  blockNodeReport: 'free',
  reconcileBlocks: 'free',
  readPoint: 'free',
  forms: 'free',
  tiers: 'free',
  mirror: 'free',
};

/** Throws FsError EACCES or EPERM if the key may not send the request. */
export async function checkRequest(key: KeyRights, body: RequestBody): Promise<void> {
  const test = JUDGED_BY[body.$case];
  if (typeof test === 'string') return;
  const question = body.$case === 'pathSettings' ? body.value.question : undefined;
  const replaces = question?.$case === 'handOver' && question.value.aside !== undefined;
  for (const ino of inodesRead(body)) {
    // The handler has its own answer for an inode that does not exist.
    const attr = await key.tree.find(ino);
    if (attr === undefined) continue;
    if (!(await test(key, attr))) throw denied();
    // Settings pass only between two directories that the key could exchange.
    if (replaces && attr.nlink > 0) await requireRemovable(key, attr);
  }
}

async function requireRemovable(key: KeyRights, attr: Attr): Promise<void> {
  const parent = await key.tree.find(attr.parent);
  if (parent === undefined) throw denied();
  const checks = key.checks(
    () => Promise.resolve(parent),
    () => Promise.resolve(attr),
  );
  await checks.remove({ parent: parent.ino as Ino, name: EMPTY_BYTES });
}
