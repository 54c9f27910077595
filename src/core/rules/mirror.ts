import { BLOCK_ID_BYTES } from '../../base/limits.ts';
import type { ChangeMirror, MirrorPeer, MirrorRequest } from '../../gen/ringfs/v1/mirror.ts';
import { logIndex } from './fields.ts';
import { bytesUpTo, free, message, oneOf, optional, type Rule, required, textUpTo, upTo } from './rule.ts';

export const MIRROR_NAME_LENGTH_MAX = 256;
/** The last time that a Date can have. */
const TIME_MS_MAX = 8.64e15;

const text = textUpTo(MIRROR_NAME_LENGTH_MAX);

const peer: Rule<MirrorPeer> = message({
  identity: text,
  epoch: text,
  name: text,
  moment: logIndex,
  timeMs: upTo(TIME_MS_MAX),
  everySeconds: free,
  promoted: free,
});

const change: Rule<ChangeMirror> = message({
  change: required(
    oneOf<NonNullable<ChangeMirror['change']>>({
      freeze: message({ ifEmpty: free, force: free }),
      thaw: free,
      follow: message({ source: required(peer), ownMoment: logIndex, related: free }),
      begin: message({ after: logIndex, takesOver: free, promoting: free }),
      finish: message({ source: optional(peer), promotes: free }),
      noteStandby: peer,
      forgetStandby: text,
      noteDamage: message({
        ino: free,
        path: bytesUpTo(MIRROR_NAME_LENGTH_MAX),
        blockId: bytesUpTo(BLOCK_ID_BYTES),
      }),
    }),
  ),
  // The leader replaces these.
  session: free,
  timeMs: free,
  nextIno: free,
});

export const mirrorRequest: Rule<MirrorRequest> = message({
  change: optional(change),
  momentBefore: logIndex,
});
